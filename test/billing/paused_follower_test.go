package billing

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// With results of this size, a record takes two, and 8 MiB are reached with keptAtMost.
const (
	resultSize = 60_000
	keptAtMost = 140
)

// withPausedFollower runs a test in which the job is paused, and follows each result of the job "source".
func withPausedFollower(t *testing.T, ofAll, ofJob chronos.Retention, test func(s shop)) {
	t.Helper()
	letPausesSkip(t)
	rig.InMemory(t, chronos.Options{Node: "a", Retention: ofAll}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "source", Handler: "echo"})
		r.MustPut(chronos.Job{Follow: chronos.Follow{Job: "source", Each: true}, Retention: ofJob})
		r.Must(r.Pause(r.Ctx, "job", ""))
		startWithEcho(r)
		test(shop{Node: r})
	})
}

func startWithEcho(r *rig.Node) {
	r.MustHandle(rig.Succeed)
	r.Must(r.Handle("echo", func(ctx context.Context, x chronos.Execution) error {
		chronos.SetOutput(ctx, x.Payload)
		return nil
	}))
	r.Start()
}

func (s shop) produce(results, size int, every time.Duration) {
	for range results {
		s.MustTrigger("source", chronos.TriggerRequest{Payload: make([]byte, size)})
		pass(every)
	}
}

// wantKept follows the repairs of the finding, and pauses the job again.
func (s shop) wantKept(kept, all int) {
	s.T.Helper()
	const text = "%d results during a pause, and has not kept %d"
	s.Must(s.Resume(s.Ctx, "job"))
	if kept < all {
		s.wantOwed(fmt.Sprintf(text, all, all-kept))
	}
	s.wantRedriveAdvised(kept > 0)
	s.wantRedriven(neverRan, kept)
	pass(time.Second)
	if kept < all {
		s.wantOwed(fmt.Sprintf(text, all-kept, all-kept))
		s.wantRedriveAdvised(false)
		for x := range s.Executions(s.Ctx, neverRan) {
			if _, err := s.Redrive(s.Ctx, x.ID); !errors.Is(err, chronos.ErrConflict) {
				s.T.Errorf("Redrive of dropped results: %v", err)
			}
			if n, err := bridge.Of(s.Scheduler).CountLateRuns(x.ID, time.Time{}, time.Time{}); n != 0 || err != nil {
				s.T.Errorf("a dry run counts %d of them (%v)", n, err)
			}
		}
		s.must(s.DismissAll(s.Ctx, neverRan))
	}
	s.wantOwed("")
	if got := len(s.Calls()); got != kept {
		s.T.Errorf("%d runs, want %d", got, kept)
	}
	s.ForgetCalls()
	s.Must(s.Pause(s.Ctx, "job", ""))
}

func (s shop) wantRedriveAdvised(want bool) {
	s.T.Helper()
	found, err := s.Findings(s.Ctx)
	if err != nil || len(found) != 1 || strings.Contains(found[0].Repair, "chronos redrive") != want {
		s.T.Errorf("the findings are %+v (%v)", found, err)
	}
}

func TestPausedFollowerKeepsALimitedAmount(t *testing.T) {
	type limits = chronos.Retention
	for name, c := range map[string]struct {
		ofAll, ofJob limits
		kept, all    int
	}{
		"by default":          {limits{}, limits{}, keptAtMost, keptAtMost + 3},
		"without a limit":     {limits{}, limits{Count: -1}, keptAtMost + 3, keptAtMost + 3},
		"its count":           {limits{}, limits{Count: 2}, 4, 10},
		"the program's count": {limits{Count: 3}, limits{}, 6, 10},
		"its age":             {limits{}, limits{Age: time.Minute}, 0, 10},
		"the program's age":   {limits{Age: time.Minute}, limits{}, 0, 10},
		"a longer age":        {limits{Age: time.Minute}, limits{Age: time.Hour}, 10, 10},
	} {
		t.Run(name, func(t *testing.T) {
			withPausedFollower(t, c.ofAll, c.ofJob, func(s shop) {
				for range 2 { // the repair makes room again
					s.produce(c.all, resultSize, 10*time.Millisecond)
					pass(3 * time.Minute)
					s.wantKept(c.kept, c.all)
				}
			})
		})
	}
}

func TestKeptAndDroppedResultsSurviveARestore(t *testing.T) {
	rig.PassesDays(t)
	withPausedFollower(t, chronos.Retention{}, chronos.Retention{}, func(s shop) {
		s.produce(keptAtMost+1, resultSize, time.Millisecond)
		var backup bytes.Buffer
		s.Must(s.Backup(s.Ctx, &backup))
		s.Stop()
		s.Open()
		s.Must(s.Restore(s.Ctx, &backup))
		startWithEcho(s.Node)
		s.produce(1, resultSize, 2*day) // the finding about the restore ends
		s.wantKept(keptAtMost, keptAtMost+2)
	})
}

func TestTrickleDoesNotKeepOldResults(t *testing.T) {
	withPausedFollower(t, chronos.Retention{}, chronos.Retention{Age: 3 * time.Minute}, func(s shop) {
		pass(30 * time.Second)
		s.produce(12, 1, time.Minute)
		s.wantKept(4, 12)
	})
}

func TestFormerFollowerObeysRetention(t *testing.T) {
	withPausedFollower(t, chronos.Retention{Age: time.Minute}, chronos.Retention{}, func(s shop) {
		s.produce(2, 1, time.Second)
		s.MustPut(chronos.Job{})
		pass(3 * time.Minute)
		s.wantKept(0, 2)
	})
}

func TestResultsOutlastTheDefaultAge(t *testing.T) {
	rig.PassesDays(t)
	withPausedFollower(t, chronos.Retention{Count: 5}, chronos.Retention{}, func(s shop) {
		s.produce(2, 1, time.Second)
		pass(32 * day)
		s.wantKept(2, 2)
	})
}

func TestDismissalDoesNotCoverLaterResults(t *testing.T) {
	withPausedFollower(t, chronos.Retention{}, chronos.Retention{}, func(s shop) {
		for range 2 {
			s.produce(1, 1, time.Second)
			if n, err := s.DismissAll(s.Ctx, neverRan); n != 1 || err != nil {
				s.T.Errorf("DismissAll = %d, %v", n, err)
			}
		}
	})
}
