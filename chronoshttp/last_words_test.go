package chronoshttp

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// story lists the folded changes without the deployment, oldest first.
func (r *rig) story() string {
	var listed []string
	for _, c := range slices.Backward(decode[apijson.NotableChanges](r.get(base + "/changes:notable?fold=true").want(http.StatusOK)).Items) {
		if c.Kind != chronos.ChangeDeployed {
			listed = append(listed, strings.TrimSuffix(fmt.Sprintf("%s %s %s+%d", c.Actor, c.Kind, strings.Join(c.Jobs, ","), c.Folded), "+0"))
		}
	}
	return strings.Join(listed, "; ")
}

func TestNewestChangeHasThePresentState(t *testing.T) {
	var ann, bob context.Context
	errorOf := func(_ any, err error) error { return err }
	for want, play := range map[string]func(s *chronos.Scheduler) error{
		"ann jobs.paused a; ann jobs.resumed a; ann jobs.paused a,b": func(s *chronos.Scheduler) error {
			return errors.Join(s.Pause(ann, "a", ""), s.Resume(ann, "a"), s.Pause(ann, "a", ""), s.Pause(ann, "b", ""))
		},
		"ann jobs.paused a; bob jobs.resumed a; ann jobs.paused b": func(s *chronos.Scheduler) error {
			return errors.Join(s.Pause(ann, "a", ""), errorOf(s.ResumeAll(bob, nil)), s.Pause(ann, "b", ""))
		},
		"ann jobs.paused a; chronos jobs.resumed a": func(s *chronos.Scheduler) error {
			defer time.Sleep(time.Hour)
			return s.PauseWith(ann, "a", chronos.PauseOptions{Until: time.Now().Add(time.Minute)})
		},
		"ann group.scheduled a; ann group.unscheduled a; ann group.scheduled a": func(s *chronos.Scheduler) error {
			daily := chronos.Cron("@daily")
			return errors.Join(errorOf(s.Schedule(ann, "a", "g", daily, nil)), s.Unschedule(ann, "a", "g"), errorOf(s.Schedule(ann, "a", "g", daily, nil)))
		},
		"ann jobs.edited a; bob jobs.edited a; ann jobs.edited a": func(s *chronos.Scheduler) error {
			job := func(text string) chronos.Job { return chronos.Job{ID: "a", Handler: "fails", Description: text} }
			return errors.Join(errorOf(s.Put(ann, job("1"))), errorOf(s.Put(bob, job("2"))), errorOf(s.Put(ann, job("3"))))
		},
		"ann jobs.skipped a; bob jobs.paused a; bob jobs.unskipped a; bob jobs.resumed a": func(s *chronos.Scheduler) error {
			j, err := s.Get(ann, "a")
			defer time.Sleep(time.Second)
			return errors.Join(err, s.SkipRun(ann, "a", j.State.NextDue), s.Pause(bob, "a", ""), s.Resume(bob, "a"))
		},
	} {
		open(t, func(t *testing.T, r *rig) {
			r.put(chronos.Job{ID: "a", Handler: "fails", Schedule: chronos.Cron("@daily")})
			r.put(chronos.Job{ID: "b", Handler: "fails"})
			ann, bob = chronos.WithActor(t.Context(), "ann"), chronos.WithActor(t.Context(), "bob")
			if err := play(r.s); err != nil {
				t.Fatal(err)
			}
			got := strings.Replace(r.story(), "bob jobs.resumed a; bob jobs.unskipped a", "bob jobs.unskipped a; bob jobs.resumed a", 1) // one call
			equal(t, "the changes", got, want)
		})
	}
}

func TestRoutineHidesNoLastWord(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		ann, shop := chronos.WithActor(t.Context(), "ann"), chronos.WithActor(t.Context(), "shop")
		for i := range 12 {
			job := fmt.Sprint("job-", i)
			r.put(chronos.Job{ID: job, Handler: "fails"})
			err := r.s.Pause(shop, job, "")
			if i == 3 {
				err = errors.Join(err, r.s.Resume(ann, job), r.s.Pause(shop, job, ""))
			}
			if err != nil {
				t.Fatal(err)
			}
			r.pass(2 * time.Minute)
		}
		equal(t, "the changes", r.story(), "ann jobs.resumed job-3; shop jobs.paused job-3; shop jobs.paused job-11+11")
	})
}

func TestOnlyTriggersByHandAreChanges(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		for _, job := range []string{"item", "keyed", "list", "bare", "marked"} {
			r.put(chronos.Job{ID: job, Handler: "fails"})
		}
		r.call("POST", base+"/jobs/item:trigger", `{"payload": "1"}`).want(http.StatusAccepted)
		r.call("POST", base+"/jobs/keyed:trigger", `{"key": "1"}`).want(http.StatusAccepted)
		r.call("POST", base+"/jobs/list:trigger-all", `{"triggers": [{}]}`).want(http.StatusAccepted)
		r.call("POST", base+"/jobs/bare:trigger", nil).want(http.StatusAccepted)
		for range 2 { // the repeat has no effect
			r.pass(time.Hour)
			r.call("POST", base+"/jobs/marked:trigger", `{"payload": "1", "key": "1"}`, headerByHand.name, "true").want(http.StatusAccepted)
		}
		equal(t, "the changes", r.story(), "ann jobs.triggered marked")
	})
}
