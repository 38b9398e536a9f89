package findings

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/store"
)

func TestGroupThatWasFailingProvesNoStop(t *testing.T) {
	// evening has the last success, of bob, at the time 0. Then ten items of ann fail.
	evening := func(s *state) *jobState {
		j := busy(s.queue())
		j.item(0).in("bob").succeed(0)
		j.items(10, minute).in("ann").fail(0)
		return j
	}
	const alarm = 16 * minute
	for name, c := range map[string]stop{
		"nothing is known of the group":   {func(s *state) { evening(s) }, "failing job ann", alarm},
		"its last item had failed":        {func(s *state) { evening(s).item(-hour).in("ann").fail(0) }, "failing job ann", noAlarm},
		"that failure is dismissed":       {func(s *state) { evening(s).item(-hour).in("ann").fail(0).dismiss() }, "failing job ann", noAlarm},
		"an item was being retried":       {func(s *state) { evening(s).item(-hour).in("ann").retry(1, hour).fail(0) }, "failing job ann", noAlarm},
		"an item waited, and failed then": {func(s *state) { evening(s).item(-hour).in("ann").after(hour + minute).fail(0) }, "failing job ann", alarm},
		"it had succeeded since": {func(s *state) {
			j := evening(s)
			j.item(-2 * hour).in("ann").fail(0)
			j.item(-hour).in("ann").succeed(0)
		}, "failing job ann", alarm},
		"retention may have removed such a success": {func(s *state) {
			j := evening(s)
			j.item(-2 * hour).in("ann").fail(0)[0].isKept = true
			j.state.Pruned = &store.Pruned{Any: nanos(-hour)}
		}, "failing job ann", alarm},
		"it had failed in another job": {func(s *state) {
			evening(s)
			s.job("other", &def{Handler: "other"}).item(-hour).in("ann").fail(0).dismiss()
		}, "failing job ann", alarm},
		"it has had many items in another job since": {func(s *state) {
			evening(s).item(-hour).in("ann").fail(0)
			s.job("other", &def{Handler: "other"}).items(recordsWeighed, -minute).in("ann").succeed(0)
		}, "failing job ann", noAlarm},
		"it has had more there than a look passes": {func(s *state) {
			evening(s).item(-hour).in("ann").fail(0)
			s.job("other", &def{Handler: "other"}).items(recordsWeighed*recordCost, -minute).in("ann").succeed(0)
		}, "failing job ann", alarm},
		"more items have been canceled since than a look reads": {func(s *state) {
			j := evening(s)
			j.item(-hour).in("ann").fail(0)
			j.items(recordsWeighed, -minute).in("ann").end(store.Status_STATUS_CANCELED, 0)
		}, "failing job ann", alarm},
		"an item that was being retried needs no such reads": {func(s *state) {
			j := evening(s)
			j.item(-hour).in("ann").retry(1, 2*hour).fail(0)
			j.items(recordsWeighed, -minute).in("ann").end(store.Status_STATUS_CANCELED, 0)
		}, "failing job ann", noAlarm},
		"it had failed in an earlier job with that ID": {func(s *state) {
			evening(s).item(-hour).in("ann").fail(0)[0].Generation = 0
		}, "failing job ann", alarm},
		"the last success was its own": {func(s *state) {
			j := evening(s)
			j.item(-hour).in("ann").retry(1, 2*hour).fail(0)
			j.item(second).in("ann").succeed(0)
		}, "failing job ann", alarm},
		"one item of another group fails, too": {func(s *state) {
			j := evening(s)
			j.item(-hour).in("ann").fail(0)
			j.item(minute).in("bob").fail(0)
		}, "failing job", noAlarm},
		"ten items of another group fail, too": {func(s *state) {
			j := evening(s)
			j.item(-hour).in("ann").fail(0)
			j.items(10, 2*minute).in("bob").fail(0)
			j.items(100, -minute).succeed(0)
		}, "failing job", alarm + minute},
	} {
		rule(t, name, c.check)
	}
	for earlier, alarm := range map[string]stop{"fails": {found: "blocked job ann, failing job ann"}, "succeeds": {found: "blocked job ann", alarm: 2*hour + minute}} {
		rule(t, fmt.Sprintf("a line waits behind a retry, and the item before %s", earlier), func(s *state) {
			alarm.build = func(s *state) {
				j := s.queue()
				if before := j.item(-hour).in("ann"); earlier == "fails" {
					before.fail(0)
				} else {
					before.succeed(0)
				}
				j.item(0).in("bob").succeed(0)
				j.item(minute).in("ann").retry(1, day)
				j.items(3, minute).in("ann").queueUp()
			}
			alarm.check(s)
		})
	}
}

// A long item may have passed the broken stage before the outage. So its success speaks only for the time of its start.
func TestLongSuccessHidesNoOutage(t *testing.T) {
	// outage lets the items of ann fail from -4 minutes on. The last success of each case ends at the time 0.
	outage := func(s *state) *jobState {
		j := s.queue()
		j.items(100, -10*minute).succeed(0)
		j.item(-4 * minute).in("ann").fail(0)
		j.items(10, minute).in("ann").fail(0)
		return j
	}
	const found, alarm = "failing job ann", 16 * minute
	for name, c := range map[string]stop{
		"it began before the failures": {func(s *state) { outage(s).item(-5 * minute).in("bob").succeed(5 * minute) }, found, alarm},
		"it began after the first":     {func(s *state) { outage(s).item(-3 * minute).in("bob").succeed(3 * minute) }, found, noAlarm},
		"it has slept":                 {func(s *state) { outage(s).item(-5*minute).in("bob").sleep(0, 5*minute).succeed(0) }, found, alarm},
		"its retry began after the first": {func(s *state) {
			outage(s).item(-5*minute).in("bob").retry(1, 5*minute).succeed(0)
		}, found, noAlarm},
		"the first failure is retried across its end": {func(s *state) {
			j := s.queue()
			j.items(100, -10*minute).succeed(0)
			j.item(-5 * minute).in("bob").succeed(5 * minute)
			j.item(-4*minute).in("ann").retry(1, 4*minute).fail(0)
			j.items(10, minute).in("ann").fail(0)
		}, found, alarm},
		"a short item has succeeded after the first": {func(s *state) {
			j := outage(s)
			j.item(-5 * minute).in("bob").succeed(5 * minute)
			j.item(-3 * minute).in("bob").succeed(0)
		}, found, noAlarm},
		"a later item has succeeded before the first": {func(s *state) {
			j := outage(s)
			j.item(-6*minute).in("bob").sleep(0, 6*minute).succeed(0)
			j.item(-5 * minute).in("bob").succeed(0)
		}, found, alarm},
		"an earlier item has waited until after the first": {func(s *state) {
			j := outage(s)
			j.item(-6 * minute).in("bob").after(6 * minute).succeed(0)
			j.item(-5 * minute).in("bob").succeed(0)
		}, found, noAlarm},
		"it lies behind more items than a look reads": {func(s *state) {
			j := outage(s)
			j.item(-6 * minute).in("bob").succeed(6 * minute)
			j.items(recordsWeighed, -5*minute).succeed(0)
		}, found, alarm},
		"so does an item that has waited": {func(s *state) {
			j := outage(s)
			j.item(-6 * minute).in("bob").after(6 * minute).succeed(0)
			j.items(recordsWeighed, -5*minute).succeed(0)
		}, found, noAlarm},
	} {
		rule(t, name, c.check)
	}
}

func TestSchedulesOfAllGroupsFail(t *testing.T) {
	build := func(s *state) (dead, other series) {
		all := s.queue().customers(2)
		all[0].run(-hour).fail(0)
		all[1].run(-hour).succeed(minute)
		all[0].run(0).fail(0)
		return all[0], all[1]
	}
	rule(t, "one had failed before", stop{func(s *state) {
		_, other := build(s)
		other.run(0).fail(0)
	}, "failing job", 2 * hour}.check)
	rule(t, "all had failed before an item succeeded", stop{func(s *state) {
		j := s.queue()
		for _, c := range j.customers(2) {
			c.ran(day, "FF")
		}
		j.item(-hour).succeed(0)
	}, "failing job", 2 * hour}.check)
	rule(t, "the only one had failed before an item of another group succeeded", stop{func(s *state) {
		j := s.queue()
		j.customer("ann").ran(hour, "FF")
		j.item(-minute).in("bob").succeed(0)
	}, "failing job ann", noAlarm}.check)
}

func TestGroupThatWasFailingTurnsYellow(t *testing.T) {
	s := newState(t)
	j := s.queue()
	j.item(-hour).in("ann").fail(0)
	j.item(0).in("bob").succeed(0)
	j.item(hour).in("ann").fail(0)
	s.wantChange(day+hour, "failing job ann", "failing job ann (warning)")
}
