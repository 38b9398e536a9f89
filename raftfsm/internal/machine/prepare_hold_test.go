package machine

import (
	"errors"
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// TestRestoreHolds: whatever a random log has left, a restore with Hold pauses every job without an end, and no
// node gets an attempt, however many steps the planner asks for.
func TestRestoreHolds(t *testing.T) {
	t.Parallel()
	for seed := uint64(1); seed <= max(*carryOnSeeds, 4); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			backup, now := busyBackup(t, seed)
			missed := func(_ string, _ *store.Job, st *store.Schedule) (*command.Span, int64, error) {
				return &command.Span{From: st.NextDue, To: now, Count: 1, Status: store.Status_STATUS_MISSED, Reason: store.Reason_REASON_RESTORE}, now + second, nil
			}
			p := Preparation{Now: now, DueSinceBackup: missed, CarryOn: seed%4 > 0, IsMember: func(node string) bool { return node == "a" }, Hold: true, TimeText: func(at int64) string { return fmt.Sprint(at) }}
			if _, err := PrepareRestore(t.Context(), backup, p); err != nil {
				t.Fatal(err)
			}
			wantOnlyExistingJobsPaused(t, backup)
			s := newScenario(t, seed)
			s.entry(&command.Command{Now: now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
			commit := func(c *command.Command) {
				t.Helper()
				s.entry(c)
				if len(s.last.Assigned) > 0 {
					t.Fatalf("%v starts %v", c, s.last.Assigned[0])
				}
			}
			open := func(incarnation uint64, capacity int64) {
				body := &command.Open{Node: "a", Incarnation: incarnation, Capacity: capacity, Features: command.Level, Handlers: []string{"h", "k"}}
				commit(&command.Command{Now: now, Body: &command.Command_Open{Open: body}})
			}
			open(1, 0)
			for _, c := range loadsOf(t, backup, "restore", now, true) {
				c.GetLoad().CarryOn = p.CarryOn
				commit(c)
			}
			open(2, 100)
			var steps []*command.Command
			err := s.f.st.View(func(r *store.Reader) error {
				return r.Due(0, func(d store.DueEntry) (bool, error) {
					if d.Kind == store.DueTick || d.Kind == store.DueResume || d.Kind == store.DueTrigger {
						return false, fmt.Errorf("still due: %+v", d)
					}
					if d.Kind == store.DueReady {
						steps = append(steps, &command.Command{Now: max(now, d.At), Body: &command.Command_Ready{Ready: &command.Ready{Job: d.Job, Execution: d.Exec, ReadyAt: d.At}}})
					}
					return true, nil
				})
			})
			for _, c := range steps {
				commit(c)
			}
			if err := errors.Join(err, s.audit()); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func wantOnlyExistingJobsPaused(t *testing.T, backup *store.Store) {
	t.Helper()
	err := backup.View(func(r *store.Reader) error {
		return r.Jobs("", func(id string, decode func() (*store.Job, error)) (bool, error) {
			job, jobErr := decode()
			st, err := r.Schedule(id)
			if st.GetPaused() == job.GetDeleted() {
				t.Errorf("job %s: deleted %v, paused %v", id, job.GetDeleted(), st.GetPaused())
			}
			return true, errors.Join(jobErr, err)
		})
	})
	if err != nil {
		t.Fatal(err)
	}
}
