package jobfile_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/jobfile"
)

// fileOf returns a job file with n items.
func fileOf(n int, item func(i int) string) string {
	var b strings.Builder
	b.WriteString(`{"jobs": [`)
	for i := range n {
		b.WriteString(item(i) + ",\n")
	}
	return strings.TrimSuffix(b.String(), ",\n") + "]}"
}

func ordinaryJob(i int) string {
	return fmt.Sprintf(`{"id": "customer-%07d", "schedule": "CRON_TZ=Europe/Berlin %d %d * * *", "handler": "send-report"}`, i, i%60, i%24)
}

// parseAndCount reads a file, and returns how many bytes that has allocated, which bounds the peak.
func parseAndCount(text string) (jobs int, allocated uint64, err error) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	list, err := jobfile.Parse(strings.NewReader(text))
	runtime.ReadMemStats(&after)
	return len(list), after.TotalAlloc - before.TotalAlloc, err
}

func TestRefusalComesBeforeTheMemoryIsSpent(t *testing.T) {
	numbers := "[" + strings.Repeat("0,", 1<<20) + "0]"
	for _, c := range []struct{ name, text, want string }{
		{"a long payload", `{"jobs": [{"id": "a", "payload_json": ` + numbers + `}]}`, "line 1: has more than 150000 values in one job"},
		{"another list", `{"data": ` + numbers + `}`, "has more than 150000 values"},
		{"a list", numbers, "the file is a list"},
		{"a million jobs", `{"jobs": ` + numbers + `}`, "more jobs than can be read with 1 GB"},
		{"deep", strings.Repeat("[", 1<<20), "nested more than 100 deep"},
	} {
		if _, allocated, err := parseAndCount(c.text); err == nil || !strings.Contains(err.Error(), c.want) || allocated > 100<<20 {
			t.Errorf("%s: %d MiB, %.200v", c.name, allocated>>20, err)
		}
	}
	largest := `{"jobs": [{"id": "a", "payload_json": [` + strings.Repeat("0,", 128<<10-2) + `0]}]}`
	if _, _, err := parseAndCount(largest); err != nil {
		t.Errorf("the largest payload: %v", err)
	}
}

func TestJobsTakeLittleMoreThanTheyAre(t *testing.T) {
	const n = 10_000
	if jobs, allocated, err := parseAndCount(fileOf(n, ordinaryJob)); err != nil || jobs != n || allocated > n*2_000 {
		t.Errorf("%d jobs, %d bytes for each, %v", jobs, allocated/n, err)
	}
}

// The package documentation promises this number.
func TestLargestFile(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	const n = 600_000
	if jobs, allocated, err := parseAndCount(fileOf(n, ordinaryJob)); err != nil || jobs != n || allocated > 1e9 {
		t.Errorf("%d jobs, %d MB, %v", jobs, allocated/1e6, err)
	}
}
