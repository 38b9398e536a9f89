package main

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

// logins is a service whose job "codes" sends login codes, which expire after an hour. Its gateway is down.
type logins struct {
	*terminal
	s *troubles.Service

	mu   sync.Mutex
	down bool
	sent []string // the payloads
}

func inLogins(t *testing.T, job chronos.Job, test func(l *logins)) {
	t.Helper()
	troubles.Play(t, chronos.Options{Logger: quiet}, func(s *troubles.Service) {
		l := &logins{terminal: terminalOf(s.T, s.Scheduler), s: s, down: true}
		l.width = 0
		job.ID = "codes"
		job.Expires = time.Hour
		s.MustHandle(l.send)
		s.MustPut(job)
		test(l)
	})
}

func (l *logins) send(_ context.Context, x chronos.Execution) error {
	time.Sleep(time.Second)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.down {
		return troubles.ErrRefused
	}
	l.sent = append(l.sent, string(x.Payload))
	return nil
}

func (l *logins) mend() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.down = false
}

// request triggers n codes with a payload, each in its own group. It returns the ID of the last.
func (l *logins) request(n int, payload string) (id string) {
	for i := range n {
		id = l.s.MustTrigger("codes", chronos.TriggerRequest{Group: fmt.Sprint(payload, i), Payload: []byte(payload)}).ID
	}
	l.s.Pass(time.Minute)
	return id
}

// failOldAndNew leaves three failed codes that have expired and two that have not, and mends the gateway.
func (l *logins) failOldAndNew() (oldID, newID string) {
	oldID = l.request(3, "old")
	l.s.Pass(2 * time.Hour)
	newID = l.request(2, "new")
	l.mend()
	return oldID, newID
}

func (l *logins) hasSent(want ...string) {
	l.t.Helper()
	l.s.Pass(time.Minute)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Equal(slices.Sorted(slices.Values(l.sent)), want) {
		l.t.Errorf("it has sent %q, want %q", l.sent, want)
	}
}

func TestSelectionByExpiry(t *testing.T) {
	inLogins(t, chronos.Job{}, func(l *logins) {
		oldID, _ := l.failOldAndNew()
		for _, name := range []string{"runs codes", "redrive codes --all", "dismiss codes --all"} {
			l.says(exitUsage, name+" --expired --unexpired", "not both")
			l.says(exitUsage, name+" --unexpired=false", "leave it out")
		}
		for _, line := range []string{"redrive codes --expired", "redrive codes --kept-steps", "dismiss " + oldID + " --unexpired"} {
			l.says(exitUsage, line, "needs --all")
		}
		l.says(exitUsage, "redrive codes --unexpired=false", "leave it out")
		l.says(exitDone, "runs codes --expired", "old0", "old2", "!new")
		l.says(exitDone, "runs --status failed --status lost --unexpired", "new0", "new1", "!old")
		l.says(exitDone, "redrive codes --all --owed --unexpired --dry-run", "2 runs are selected", "3 runs are left out, because that work has expired")
		l.says(exitDone, "redrive codes --all --unexpired --dry-run --json", `"matched":2`, `"expired_left_out":3`, `!"expired"`)
		l.says(exitDone, "dismiss codes --all --owed --expired --dry-run", "3 runs are selected")
		l.says(exitDone, "redrive codes --all --owed --unexpired --wait", "2 runs are redriven", "2 runs succeeded")
		l.says(exitDone, "dismiss codes --all --owed --expired", "3 runs are dismissed")
		l.hasSent("new", "new")
	})
}

func TestRedriveLeavesWhatHasExpired(t *testing.T) {
	inLogins(t, chronos.Job{}, func(l *logins) {
		l.request(1, "new")
		l.says(exitDone, "redrive codes --all --dry-run", "!expired")
		l.says(exitDone, "redrive codes --all --dry-run --json", "!expired")
		l.says(exitDone, "redrive codes --all --unexpired --dry-run", "!expired")
		l.says(exitDone, "dismiss codes --all")
		l.failOldAndNew()
		l.says(exitDone, "redrive codes --all --dry-run", "2 runs are selected", "3 runs are left out, because that work has expired")
		l.says(exitDone, "redrive codes --all --dry-run --json", `"matched":2`, `"expired_left_out":3`)
		l.says(exitDone, "redrive codes --all", "2 runs are redriven", "3 runs are left out")
		l.hasSent("new", "new")
		l.says(exitDone, "redrive codes --all --expired --group old0 --json", `"changed":1`, `"expired":1`)
		l.says(exitDone, "redrive codes --all --expired", "2 runs are redriven", "2 of the selected runs have expired")
		l.hasSent("new", "new", "old", "old", "old")
	})
}

func TestRedriveCountsExpiredDueTimes(t *testing.T) {
	inLogins(t, chronos.Job{Schedule: chronos.Cron("30 * * * *")}, func(l *logins) {
		l.says(exitDone, "pause codes")
		l.s.Pass(5 * time.Hour)
		l.says(exitDone, "resume codes")
		l.says(exitDone, "redrive codes --all --never-ran --dry-run", "0 runs are selected", "5 runs are left out")
		l.says(exitDone, "redrive codes --all --never-ran --expired --dry-run", "5 runs are selected")
		l.says(exitDone, "dismiss codes --all --never-ran --dry-run", "5 runs are selected")
	})
}

// A redriven run is not expired while it waits, so the wait must find it without that filter.
func TestWaitForExpiredRuns(t *testing.T) {
	inLogins(t, chronos.Job{}, func(l *logins) {
		l.request(3, "old")
		l.s.Pass(2 * time.Hour)
		l.says(exitBad, "redrive codes --all --expired --wait", "3 of 3 did not succeed")
		l.request(2, "new")
		l.s.Pass(59*time.Minute - time.Second/2) // they expire while they run
		l.says(exitBad, "redrive codes --all --unexpired --wait", "2 of 2 did not succeed")
	})
}

func TestRedriveOfOneExpiredRun(t *testing.T) {
	inLogins(t, chronos.Job{}, func(l *logins) {
		oldID, newID := l.failOldAndNew()
		for _, flags := range []string{"", " --dry-run", " --wait", " --json"} {
			l.says(exitFailed, "redrive "+oldID+" --unexpired"+flags, "has expired", "nothing was redriven", "chronos dismiss "+oldID)
		}
		l.says(exitDone, "redrive "+newID+" --dry-run", "!expired")
		l.says(exitDone, "redrive "+newID+" --unexpired --wait", "succeeded", "!expired")
		l.says(exitDone, "redrive codes --wait", "succeeded", "chronos redrive codes --all --dry-run")
		l.says(exitFailed, "redrive codes", "only by its ID", "chronos dismiss "+oldID)
		l.hasSent("new", "new")
		l.says(exitDone, "redrive "+oldID+" --dry-run", "This run has expired", "--unexpired")
		l.says(exitDone, "redrive "+oldID+" --dry-run --json", `"expired":true`)
		l.says(exitDone, "redrive "+oldID, "runs again", "This run has expired", "--unexpired")
		l.s.Pass(time.Minute)
		var other string
		for x, err := range l.s.Executions(l.s.Ctx, chronos.Query{Stage: chronos.StageFailed, Limit: 1}) {
			l.s.Must(err)
			other = x.ID
		}
		l.says(exitDone, "redrive "+other+" --wait --json", `"status":"succeeded"`, `"expired":true`)
		l.hasSent("new", "new", "old", "old")
	})
}

func TestRedriveTakesOnlyWhatItHasCounted(t *testing.T) {
	inLogins(t, chronos.Job{}, func(l *logins) {
		l.request(2, "counted")
		next := l.transport
		l.transport = roundTripper(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodPost {
				l.request(1, "later")
			}
			return next.RoundTrip(r)
		})
		l.says(exitDone, "redrive codes --all", "2 runs are redriven")
	})
}
