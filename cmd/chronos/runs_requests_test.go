package main

import (
	"net/http"
	"strings"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A search that finds nothing reads the whole history, so the command must not repeat it needlessly.
func TestRunsSearchesFewTimes(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		for line, want := range map[string]int{"runs --node gone": 1, "runs --error-part refused": 1, "runs --error refused": 2} {
			searches := 0
			terminalOf(r.T, r.Scheduler).through(func(req *http.Request) error {
				if strings.Contains(req.URL.Path, "/executions") {
					searches++
				}
				return nil
			}).says(exitDone, line, "no run")
			if searches != want {
				t.Errorf("%s searches %d times, want %d", line, searches, want)
			}
		}
	})
}
