package chronoshttp

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// The jobs share a kind, so each is counted by its own records.
func TestHoldsAddUpToTheBacklog(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		must(nil, r.s.Handle("rests", func(ctx context.Context, x chronos.Execution) error {
			switch x.Note {
			case "retry":
				return chronos.RetryAfter(time.Minute, errors.New("no"))
			case "wakes":
				return chronos.Sleep(ctx, "rest", time.Minute)
			}
			return chronos.Sleep(ctx, "rest", 24*time.Hour)
		}))
		ann := chronos.WithActor(t.Context(), "ann")
		trigger := func(job, note, group string, at time.Time) {
			must(r.s.Trigger(t.Context(), job, chronos.TriggerRequest{Note: note, Group: group, At: at, Payload: []byte("1")}))
			r.pass(time.Second)
		}
		for job, parallel := range map[string]int{"serial": 0, "parallel": 2, "grouped": 0, "customers": 0, "asleep": 0} {
			r.put(chronos.Job{ID: job, Handler: "rests", Parallel: parallel, Retry: chronos.Retry{MaxAttempts: 5}})
			group := func(name string) string { return map[string]string{"grouped": name, "customers": name}[job] }
			trigger(job, "sleeps", group("c"), time.Time{})
			if job == "asleep" {
				must(nil, r.s.Pause(ann, job, ""))
				continue
			}
			trigger(job, "wakes", group("a"), time.Time{})
			trigger(job, "retry", group("b"), time.Time{})
			if job == "customers" {
				must(nil, errors.Join(r.s.PauseGroup(ann, job, "a", ""), r.s.PauseGroup(ann, job, "b", "why")))
			} else {
				must(nil, r.s.Pause(ann, job, ""))
			}
			for _, at := range []time.Time{{}, time.Now().Add(time.Minute), time.Now().Add(time.Hour)} {
				trigger(job, "", group("b"), at)
			}
		}
		r.pass(2 * time.Minute)
		holds := decode[apijson.Holds](r.get(base + "/jobs:held").want(http.StatusOK))
		var got []string
		for _, h := range holds.Items {
			got = append(got, fmt.Sprintf("%s %d %s %d%s%s", h.Job, h.Count, h.PausedBy, h.Groups, h.Group, h.PauseNote))
		}
		equal(t, "the holds", fmt.Sprint(got), "[customers 4 ann 2bwhy grouped 4 ann 0 parallel 4 ann 0 serial 4 ann 0]")
		equal(t, "the backlog", decode[apijson.Kinds](r.get(base + "/kinds")).Items[0].Backlog, holds.Kinds["rests"])
		equal(t, "of another kind", decode[apijson.Holds](r.get(base+"/jobs:held?kind=other")).Count, 0)
		equal(t, "beyond the limit", decode[apijson.Holds](r.get(base+"/jobs:held?limit=1")).Jobs, 4)
	})
}

func TestIdlePausesHideNoHold(t *testing.T) {
	const holdsBudget = 5000 // records that the scheduler reads of each list of pauses
	open(t, func(t *testing.T, r *rig) {
		jobs := []chronos.Job{{ID: "mail", Handler: "fails", Parallel: 1}}
		for i := range holdsBudget {
			jobs = append(jobs, chronos.Job{ID: fmt.Sprint("idle/", i), Handler: "fails"})
		}
		_, putErr := r.s.PutAll(t.Context(), jobs)
		_, pauseErr := r.s.PauseAll(t.Context(), nil, "")
		_, err := r.s.Trigger(t.Context(), "mail", chronos.TriggerRequest{})
		if err := errors.Join(putErr, pauseErr, err); err != nil {
			t.Fatal(err)
		}
		holds := decode[apijson.Holds](r.get(base + "/jobs:held").want(http.StatusOK))
		equal(t, "what is held", fmt.Sprint(holds.Count, holds.IsFloor), "1 true")
	})
}
