package logging

import (
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestWarnOnceNamesEachJobOnceWithinTheLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		l := New(Config{Logger: slog.New(slog.NewTextHandler(&out, nil)), Leads: func() bool { return false }})
		l.Start()
		defer l.Stop()
		const jobs = linesPerMinuteMax + 10
		for _, want := range []int{linesPerMinuteMax, jobs, jobs} {
			for job := range jobs {
				l.WarnOnce(strconv.Itoa(job), "trap")
			}
			synctest.Wait()
			if got := strings.Count(out.String(), "msg=trap"); got != want {
				t.Errorf("the log has %d lines, want %d", got, want)
			}
			time.Sleep(2 * time.Minute)
		}
		l.WarnOnce("0", "other")
		synctest.Wait()
		if !strings.Contains(out.String(), "msg=other job=0") {
			t.Error("one warning hides another")
		}
	})
}

func TestTablesStaySmallAndTakeLateJobs(t *testing.T) {
	table := map[int]bool{}
	for job := range 3 * rememberedMax {
		remember(table, job, true)
		if !table[job] || len(table) > rememberedMax {
			t.Fatalf("after job %d, the table has %d entries", job, len(table))
		}
	}
}
