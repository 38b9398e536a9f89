package findings

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/store"
)

// selects checks the filters of the selection that concern the risks of a redrive.
func (f shown) selects(wanted string) shown {
	f.t.Helper()
	got := "all"
	if expired := f.Selection.Expired; expired != nil {
		got = fmt.Sprint("expired=", *expired)
	}
	if f.Selection.KeptSteps {
		got += " with kept steps"
	}
	return f.check(got == wanted, "the selection", wanted)
}

func TestAdviceRunsNoExpiredWork(t *testing.T) {
	rule(t, "items", func(s *state) {
		j := expiring(s)
		j.item(0).fail(0)
		j.item(hour).fail(0)
		s.want(hour, "failing job").selects("expired=false").
			advises("fix the cause, then: chronos redrive job --all; or accept it: chronos dismiss job --all --owed").omits("--expired")
		s.want(hour+1, "failing job").selects("expired=false").omits("or accept").
			advises("chronos redrive job --all; then accept what is past Job.Expires: chronos dismiss job --all --owed --expired")
		s.want(3*hour, "failing job").selects("expired=true").omits("redrive").
			advises("fix the cause; the work is past Job.Expires, so accept its loss: chronos dismiss job --all --owed --expired")
	})
	rule(t, "a paused job", func(s *state) {
		j := expiring(s)
		j.item(0).fail(0)
		j.pauseForAMonth(0)
		s.want(hour, "failing job").advises("fix the cause, and end the pause, then: chronos redrive")
		s.want(hour+1, "failing job").omits("pause")
	})
	rule(t, "a look counts as many failures as without Expires", func(s *state) {
		j := s.queue()
		j.items(1_800, 0).fail(0)
		s.want(minute, "failing job (alarm)").says("1800 executions").omits("At least")
		s.change(func() { j.record.Definition.Expires = int64(hour) })
		s.want(minute, "failing job (alarm)").says("1800 executions").omits("At least")
	})
	rule(t, "a job without Expires", func(s *state) {
		s.queue().items(2, 0).fail(0)
		s.want(3*hour, "failing job").selects("all").omits("xpire")
	})
	rule(t, "an item that a redrive has not repaired", func(s *state) {
		expiring(s).item(0).fail(0).redrive().fail(0)
		s.want(2*hour, "failing job").omits("redrive")
	})
	rule(t, "a job that has removed itself", func(s *state) {
		j := expiring(s)
		j.item(0).fail(0)
		j.record.Deleted = true
		j.state.RemovedByItself = true
		s.want(2*hour, "failing job").omits("redrive")
	})
	rule(t, "old items, of which a look reads only the newest", func(s *state) {
		j := s.job("job", &def{Expires: int64(3 * day)})
		j.items(neighborsRead, 0).fail(0)
		j.items(neighborsRead, day).fail(0)
		j.items(100, day+hour).succeed(0)
		j.items(100, 2*day).succeed(0)
		s.want(3*day, "failing job").omits("--expired")
		s.want(3*day+1, "failing job").advises("chronos redrive").advises("--expired")
		s.want(5*day, "failing job").omits("redrive")
	})
	rule(t, "the last run", func(s *state) {
		x := s.job("job", &def{Schedule: "@daily", Expires: int64(hour)}).run(0).fail(0)
		s.want(hour, "failing job").advises("chronos redrive " + x.id() + " --unexpired;")
		s.want(hour+1, "failing job").advises("chronos dismiss " + x.id()).omits("redrive").omits("--expired")
	})
	rule(t, "the last run, whose record is gone", func(s *state) {
		j := s.job("job", &def{Schedule: "@daily", Expires: int64(hour)})
		j.run(0).fail(0)
		prune(j, 0)
		s.want(hour, "failing job").advises("chronos dismiss").omits("trigger")
	})
	rule(t, "a failure that has come back", func(s *state) {
		s.job("job", &def{Schedule: "@hourly", Expires: int64(hour)}).ran(hour, "F.F.")
		s.want(minute, "failing job").says("coming back").advises("chronos dismiss").omits("redrive")
	})
	rule(t, "an owed run is wanted at any time", func(s *state) {
		s.job("job", &def{Schedule: "@daily", Expires: int64(hour), Misfire: store.Misfire_MISFIRE_ALL}).run(0).fail(0).owe()
		s.want(90*minute, "failing job").advises("chronos redrive")
	})
	rule(t, "so is an owed due time", func(s *state) {
		s.job("job", &def{Schedule: "@daily", Expires: int64(hour), Misfire: store.Misfire_MISFIRE_ALL}).run(0).expire().owe()
		s.want(90*minute, "dropped job (warning)").advises("chronos redrive job --all --never-ran --owed;")
	})
	rule(t, "a due time that is not owed", func(s *state) {
		j := s.job("job", &def{Schedule: "@daily", Expires: int64(hour)})
		j.run(0).miss(store.Reason_REASON_DEADLINE)
		j.pauseForAMonth(0)
		s.want(hour, "dropped job (warning)").advises("after the pause: chronos redrive job --all --never-ran --owed;")
		s.want(hour+1, "dropped job (warning)").selects("expired=true").omits("redrive").omits("pause")
	})
	rule(t, "a skipped item", func(s *state) {
		expiring(s).item(0).skip()
		s.want(hour, "dropped job (warning)").advises("chronos redrive")
		s.want(hour+1, "dropped job (warning)").advises("the work is past").omits("redrive")
	})
	rule(t, "a failure that has paused its group", func(s *state) {
		x := expiring(s).item(0).in("ann").failAndPause()
		s.want(hour, "blocked job ann").advises("chronos redrive " + x.id() + " --unexpired; or go on")
		s.want(hour+1, "blocked job ann").advises("chronos resume job --group ann; then: chronos dismiss " + x.id()).omits("redrive")
	})
	rule(t, "a half-done run", func(s *state) {
		x := s.job("job", &def{Schedule: "@daily", Expires: int64(hour)}).run(0).save(s.steps(&store.Step{Name: "charge"})).endByUntil()
		s.want(hour, "dropped job (warning)").advises("chronos redrive " + x.id() + " --unexpired;")
		s.want(hour+1, "dropped job (warning)").advises("by hand").omits("redrive")
	})
	rule(t, "what a restore has left out", func(s *state) {
		s.job("first", &def{}).item(0).miss(store.Reason_REASON_RESTORE).owe()
		s.want(hour, "restore-left-out first (warning)").advises("chronos runs").omits("xpired")
		s.change(func() { expiring(s).item(minute).miss(store.Reason_REASON_RESTORE).owe() })
		s.want(hour, "restore-left-out first (warning)").advises("--status lost --expired; then").advises("--status lost --unexpired")
	})
	rule(t, "a whole kind", func(s *state) {
		for i := range separateMax + 1 {
			s.job(fmt.Sprint("job", i), &def{}).item(0).fail(0)
		}
		s.want(2*hour, "failing job0").selects("all")
		s.change(func() { expiring(s) }) // it may fail before somebody follows the advice
		s.want(minute, "failing job0").selects("expired=false")
		s.change(func() { s.jobs[separateMax].record.Definition.Expires = int64(second) })
		s.want(minute, "failing job0").advises("; then accept what is past Job.Expires: chronos dismiss --kind h")
	})
}

// redrive lets ended executions begin anew.
func (b batch) redrive() batch {
	return b.set(func(x *store.Execution) { x.AttemptsBeforeRedrive, x.FirstStart = x.Attempts, 0 })
}

func TestAdviceAboutFailedSteps(t *testing.T) {
	failedStep := func(s *state, attempt int32, isHandled bool) *store.Checkpoint {
		data, err := store.EncodeSteps(&store.Steps{List: []*store.Step{store.FailedStep("reserve", 1, &store.StepError{Attempt: attempt, Handled: isHandled})}})
		s.must(err)
		return &store.Checkpoint{Format: store.FormatSteps, Data: data}
	}
	failTwice := func(s *state, b batch) batch { return b.fail(0).redrive().fail(0).save(failedStep(s, 1, true)) }
	for name, build := range map[string]func(*state, batch){
		"before a redrive":                 func(s *state, b batch) { b.fail(0).save(failedStep(s, 1, true)) },
		"the redrive has repeated a step":  func(s *state, b batch) { failTwice(s, b).save(failedStep(s, 1, false)) },
		"a step has failed in the redrive": func(s *state, b batch) { failTwice(s, b).save(failedStep(s, 2, true)) },
		"the redrive had FailedSteps":      func(s *state, b batch) { failTwice(s, b)[0].RepeatsFailedSteps = true },
		"no step has failed":               func(s *state, b batch) { failTwice(s, b).save(s.steps(&store.Step{Name: "charge"})) },
		"the steps cannot be read":         func(s *state, b batch) { failTwice(s, b).save(&store.Checkpoint{Format: 99}) },
		"the redrive has made no attempt":  func(s *state, b batch) { failTwice(s, b).redrive() },
	} {
		rule(t, name, func(s *state) {
			build(s, s.queue().item(0))
			s.want(minute, "failing job").selects("all").omits("--failed-steps")
		})
	}
	rule(t, "a redrive has kept a step", func(s *state) {
		failTwice(s, s.queue().items(2, 0))
		s.want(minute, "failing job").selects("all with kept steps").omits("others").
			advises("even if a fallback has done their work: chronos redrive job --all --kept-steps --failed-steps; or accept it")
	})
	rule(t, "other failures get a plain redrive", func(s *state) {
		j := s.queue()
		failTwice(s, j.item(0))
		j.item(0).fail(0)
		s.want(minute, "failing job").selects("all").advises("--kept-steps --failed-steps; for the others: chronos redrive job --all;")
	})
	rule(t, "one run", func(s *state) {
		x := failTwice(s, s.scheduled().run(0))
		s.want(minute, "failing job").advises("fix the cause; a redrive has").advises("chronos redrive " + x.id() + " --failed-steps;")
	})
	rule(t, "work that expires", func(s *state) {
		failTwice(s, expiring(s).item(0))
		s.want(hour, "failing job").selects("expired=false with kept steps").advises("--all --kept-steps --failed-steps")
		s.want(hour+1, "failing job").selects("expired=true").omits("redrive")
	})
}

func TestWhatHasExpired(t *testing.T) {
	daily := func(s *state, misfire store.Misfire) *jobState {
		return s.job("job", &def{Schedule: "@daily", Expires: int64(hour), Misfire: misfire})
	}
	for name, c := range map[string]struct {
		build      func(*state) batch
		hasExpired bool // after two hours
	}{
		"a failure":         {func(s *state) batch { return expiring(s).item(0).fail(0) }, true},
		"a success":         {func(s *state) batch { return expiring(s).item(0).succeed(0) }, false},
		"an unfinished":     {func(s *state) batch { return expiring(s).item(0).start() }, false},
		"a canceled one":    {func(s *state) batch { return expiring(s).item(0).end(store.Status_STATUS_CANCELED, 0) }, true},
		"a failed backfill": {func(s *state) batch { return expiring(s).add(store.Origin_ORIGIN_BACKFILL, 0).fail(0) }, false},
		"an item that a later call has replaced": {func(s *state) batch {
			return expiring(s).item(0).fail(0).set(func(x *store.Execution) { x.ReplacedAt = nanos(hour) })
		}, false},
		"a missed item, after an edit has removed the limit": {func(s *state) batch { return s.queue().item(0).expire() }, true},
		"a failed item, after such an edit": {func(s *state) batch {
			return s.queue().item(0).retry(1, 0).end(store.Status_STATUS_FAILED, store.Reason_REASON_EXPIRED)
		}, false},
		"a run":                                {func(s *state) batch { return daily(s, 0).run(0).fail(0) }, true},
		"a run that was owed before an edit":   {func(s *state) batch { return daily(s, 0).run(0).fail(0).owe() }, false},
		"an owed run from below format 8":      {func(s *state) batch { return daily(s, store.Misfire_MISFIRE_ALL).run(0).fail(0) }, false},
		"an item of a job whose runs are owed": {func(s *state) batch { return daily(s, store.Misfire_MISFIRE_ALL).item(0).fail(0) }, true},
		"a due time from before MisfireAll":    {func(s *state) batch { return daily(s, store.Misfire_MISFIRE_ALL).run(0).skip() }, true},
	} {
		rule(t, name, func(s *state) {
			x := c.build(s)[0]
			s.must(s.view(func(r *store.Reader) error {
				got, err := new(ledger.Obligations).HasExpired(r, "job", x.Execution, nanos(2*hour))
				if got != c.hasExpired {
					s.t.Errorf("HasExpired is %v", got)
				}
				return err
			}))
		})
	}
}
