package jobs

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// changes lists the changes that a query selects, as text.
func changes(r *rig.Node, q chronos.ChangeQuery) (out []string, last string) {
	for c, err := range r.Changes(r.Ctx, q) {
		r.Must(err)
		out = append(out, fmt.Sprintf("%s %s %s v%d by %q", rig.ClockText(c.At), c.Job, c.Kind, c.Version, c.Actor))
		last = c.ID
	}
	return out, last
}

// Each change of a job names who made it, and stays for Retention.Age, also after the job was deleted.
func TestChanges(t *testing.T) {
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Age: 2 * time.Hour}}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.Start()
		ann := chronos.WithActor(r.Ctx, "ann")
		_, err := r.Put(ann, chronos.Job{ID: "a", Handler: "h", PauseAfterFailures: 1})
		r.Must(err)
		r.AdvanceTo("00:05:00")
		r.MustPut(chronos.Job{ID: "b"})
		r.AdvanceTo("00:10:00")
		r.MustTrigger("a", chronos.TriggerRequest{})
		r.AdvanceTo("00:20:00")
		r.Must(r.Resume(chronos.WithActor(r.Ctx, "bob"), "a"))
		r.AdvanceTo("00:30:00")
		r.Must(r.Delete(ann, "a"))
		want := []string{
			`00:30:00 a job.deleted v2 by "ann"`,
			`00:20:00 a job.resumed v1 by "bob"`,
			`00:10:00 a job.paused v1 by "chronos"`,
			`00:05:00 b job.put v1 by ""`,
			`00:00:00 a job.put v1 by "ann"`,
		}
		all, _ := changes(r, chronos.ChangeQuery{})
		if !slices.Equal(all, want) {
			t.Errorf("all: %q", all)
		}
		some, last := changes(r, chronos.ChangeQuery{Limit: 2})
		rest, _ := changes(r, chronos.ChangeQuery{After: last})
		if got := slices.Concat(some, rest); len(some) != 2 || !slices.Equal(got, want) {
			t.Errorf("in pages: %q", got)
		}
		ofA := slices.DeleteFunc(slices.Clone(want), func(s string) bool { return s == want[3] })
		some, last = changes(r, chronos.ChangeQuery{Job: "a", Limit: 3})
		rest, _ = changes(r, chronos.ChangeQuery{Job: "a", After: last})
		if got := slices.Concat(some, rest); len(some) != 3 || !slices.Equal(got, ofA) {
			t.Errorf("of one job: %q", got)
		}
		r.AdvanceTo("02:25:00")
		if left, _ := changes(r, chronos.ChangeQuery{}); !slices.Equal(left, want[:1]) {
			t.Errorf("after two hours: %q", left)
		}
		r.AdvanceTo("02:35:00")
		if left, _ := changes(r, chronos.ChangeQuery{}); len(left) > 0 {
			t.Errorf("in the end: %q", left)
		}
		for _, bad := range []chronos.ChangeQuery{{Job: "a\n"}, {Limit: -1}, {After: "a"}, {After: last, Job: "b"}} {
			for _, err := range r.Changes(r.Ctx, bad) {
				if !errors.Is(err, chronos.ErrInvalid) {
					t.Errorf("%+v: %v", bad, err)
				}
			}
		}
	})
}
