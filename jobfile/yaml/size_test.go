package yaml

import (
	"runtime"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/jobfile"
)

func TestLargeFileIsRefusedBeforeItsTreeIsBuilt(t *testing.T) {
	for name, text := range map[string]string{
		"a list":   "jobs: [" + strings.Repeat("0,", maxParts/2) + "]",
		"names":    "jobs: {" + strings.Repeat("a,", maxParts/2) + "}",
		"jobs":     "jobs:\n" + strings.Repeat("- a: b\n", maxParts/3+1),
		"comments": strings.Repeat("#\n", maxParts+1),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := Parse(strings.NewReader(text), jobfile.Options{})
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; err == nil || !strings.Contains(err.Error(), "write it as JSON") || allocated > 50<<20 {
			t.Errorf("%s: %d MiB, %.200v", name, allocated>>20, err)
		}
	}
}

// The package documentation promises this number.
func TestOrdinaryJobsFit(t *testing.T) {
	const job = "- id: customer-1\n  schedule: CRON_TZ=Europe/Berlin 0 9 * * MON-FRI\n  handler: report\n  payload: https://example.com:8080/\n  timeout: 5m\n  priority: -1\n  overlap: skip\n"
	if err := checkSize([]byte("jobs:\n" + strings.Repeat(job, 160_000))); err != nil {
		t.Error(err)
	}
}
