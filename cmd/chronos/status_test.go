package main

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestStatusOfAClusterThatLosesVoters(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = func(o *chronos.Options) { o.Dir, o.InMemory, o.Cluster.Ephemeral = "", true, true }
		f.Start("a", "b", "c")
		w := terminalOf(t, f.Nodes["a"])
		w.says(0, "status", "Nothing needs attention", "0 of 10000", "!As of", "!unknown")
		f.Crash("c")
		time.Sleep(45 * time.Second)
		w.says(0, "status", "Only 2 of at least 3 voters are left", "loses one more. start another node", "!Nothing needs attention")
		w.says(0, "status --json", `"code":"no-spare-voter"`, `"kind":"no_spare_voter"`)
		f.Crash("b")
		time.Sleep(10 * time.Second)
		w.says(0, "status", "knows no leader", "chronos recover", "!voters are left", "As of 2000-01-01", "unknown -", "!0 of 10000")
	})
}

func TestStatusSaysThatFailuresWereCut(t *testing.T) {
	inBank(t, chronos.Job{}, func(_ *testing.T, b *bank) {
		b.says(exitDone, "status", "!more may be failing")
		cut := b.answering("/jobs:summary", func() *http.Response { return success(`{"failing": 1, "failures_cut": true}`) })
		cut.says(exitDone, "status", "more may be failing")
	})
}

func TestJobsSaysThatFailuresWereCut(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		w := terminalOf(r.T, r.Scheduler)
		w.says(exitDone, "jobs --failing", "!more jobs may be failing")
		w.transport = inProcess{http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, `{"items": [], "failures_cut": true}`)
		})}
		w.says(exitDone, "jobs --failing", "more jobs may be failing")
		w.says(exitDone, "jobs --failing --json", "more jobs may be failing")
	})
}

func TestWhyNamesAShortageOfMemory(t *testing.T) {
	for hasUnfinished, want := range map[bool]int{false: 0, true: 1} {
		e := &explanation{}
		e.aboutMemory(status{ShortOfMemory: 1}, hasUnfinished)
		if len(e.findings) != want {
			t.Errorf("with unfinished runs: %v; %+v", hasUnfinished, e.findings)
		}
	}
}
