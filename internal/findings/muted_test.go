package findings

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/store"
)

func label(j *jobState, value string) *jobState {
	j.record.Definition.Labels = []*store.Label{{Key: "chronos.alarm", Value: value}}
	return j
}

func mute(j *jobState) *jobState { return label(j, "off") }

func TestMutedJobStaysOnTheList(t *testing.T) {
	for name, c := range map[string]struct {
		build  func(*state) *jobState
		found  string
		advice string
	}{
		"it has stopped": {func(s *state) *jobState { return s.scheduled().run(0).fail(0)[0].job }, "failing job", "chronos redrive"},
		"it loses much": {func(s *state) *jobState {
			j := s.queue()
			j.items(10, 0).fail(0)
			return j.item(minute).succeed(0)[0].job
		}, "failing job", "chronos redrive"},
		"it leaves out much": {func(s *state) *jobState { return s.queue().items(10, 0).skip()[0].job }, "dropped job", "chronos redrive"},
		"much expires":       {func(s *state) *jobState { return expiring(s).items(10, 0).expire()[0].job }, "dropped job", "chronos dismiss"},
		"its work waits":     {func(s *state) *jobState { return s.queue().items(10, 0)[0].job }, "capacity job", "Options.Concurrency"},
		"it has removed itself": {func(s *state) *jobState {
			j := s.queue().items(10, 0).fail(0)[0].job
			j.record.Deleted = true
			j.state.RemovedByItself = true
			return j
		}, "failing job", "chronos redrive"},
	} {
		rule(t, name, func(s *state) {
			j := c.build(s)
			s.want(3*hour, c.found+" (alarm)").advises("; if this is normal, give the job the label chronos.alarm=off, and a SucceedWithin")
			s.change(func() { label(j, "OFF") })
			s.want(3*hour, c.found+" (alarm)")
			s.change(func() { mute(j) })
			s.want(3*hour, c.found).advises(c.advice).omits("chronos.alarm")
			s.want(3*day, c.found)
		})
	}
	rule(t, "another label with that value has no effect", func(s *state) {
		s.job("job", &def{Labels: []*store.Label{{Key: "alarm", Value: "off"}}}).items(10, 0).fail(0)
		s.want(hour, "failing job (alarm)")
	})
	rule(t, "a heavy loss is found although the job shares its kind", func(s *state) {
		mute(expiring(s)).items(10, 0).expire()
		s.job("other", &def{}).items(100, 0).succeed(0)
		s.want(hour, "dropped job")
	})
}

func TestMutedJobPagesForWhatIsDeclared(t *testing.T) {
	overdue := func(s *state) *jobState {
		j := s.job("job", &def{SucceedWithin: int64(5 * hour)})
		j.item(-hour).succeed(0)
		j.item(0).fail(0)
		j.state.SucceedFrom = nanos(-day)
		s.suspects = Suspects{Overdue: 1, OverdueJobs: []string{"job"}}
		return j
	}
	rule(t, "without the label, the cause is the alarm, and does not name it", func(s *state) {
		overdue(s)
		s.want(5*hour, "failing job (alarm)").omits("chronos.alarm")
	})
	rule(t, "SucceedWithin", func(s *state) {
		mute(overdue(s))
		s.want(3*hour, "failing job")
		s.want(5*hour, "overdue job (alarm), failing job").omits("chronos.alarm")
	})
	rule(t, "a handler that no node has", func(s *state) {
		mute(s.job("job", &def{Handler: unknownHandler})).items(10, 0)
		s.want(3*hour, "nobody job (alarm)").omits("chronos.alarm")
	})
}

func TestMutedJobDoesNotCountTowardItsKind(t *testing.T) {
	rule(t, "its failures", func(s *state) {
		few := s.job("few", &def{})
		few.items(5, 0).fail(0)
		few.item(minute).succeed(0)
		j := s.queue()
		j.items(9, 0).fail(0)
		s.want(5*minute, "failing few (alarm), failing job (alarm)")
		s.change(func() { mute(j) })
		s.want(5*minute, "failing few, failing job")
	})
	// withLostRecords adds a job of whose failures only the kind's activity has the older ones.
	withLostRecords := func(s *state, id string, older int) *jobState {
		j := s.job(id, &def{})
		j.item(-minute).fail(0)[0].likewise = uint64(older - 1)
		j.item(0).fail(0)
		j.item(minute).succeed(0)
		prune(j, -minute)
		return j
	}
	for name, build := range map[string]func(*state) *jobState{
		"its failures in the kind's activity":   func(s *state) *jobState { return s.queue().items(9, -minute).fail(0)[0].job },
		"those that retention has removed, too": func(s *state) *jobState { return withLostRecords(s, "job", 9) },
	} {
		rule(t, name, func(s *state) {
			withLostRecords(s, "few", 1)
			j := build(s)
			s.now = 5 * minute
			s.wantFor(only("few"), "failing few (alarm)")
			s.change(func() { mute(j) })
			s.wantFor(only("few"), "failing few")
		})
	}
	rule(t, "its failure does not hide those in the activity of another", func(s *state) {
		withLostRecords(s, "other", 9)
		mute(s.queue()).item(-minute).fail(0)
		s.want(5*minute, "failing other (alarm), failing job")
	})
	rule(t, "where the failures of both are gone, the successes do not count either", func(s *state) {
		other := withLostRecords(s, "other", 100)
		other.items(8, 0).fail(0)
		s.job("third", &def{}).item(0).fail(0)
		other.item(-2 * minute).succeed(0)[0].likewise = 100
		mute(withLostRecords(s, "job", 1))
		s.now = 5 * minute
		s.wantFor(only("other"), "failing other (alarm)")
	})
	for name, c := range map[string]struct{ jobs, items int }{"the retries of many jobs": {10, 1}, "many retries of one": {1, 100}} {
		rule(t, name, func(s *state) {
			for i := range c.jobs {
				s.job(fmt.Sprint("m", i), &def{}).items(c.items, 3*hour-2*minute).retry(1, day)
			}
			j := s.queue()
			j.item(-minute).succeed(0)
			j.items(3, 0).retry(1, day)
			for i := range 9 * (c.items / 100) { // with these, a tenth job is retried, though not half of the kind's
				s.job(fmt.Sprint("r", i), &def{}).item(0).retry(1, day)
				s.job(fmt.Sprint("idle", i), &def{})
				s.job(fmt.Sprint("rest", i), &def{})
			}
			s.now = 3 * hour
			s.wantFor(only("job"), "attempts-failing job (alarm)")
			s.change(func() {
				for _, j := range s.jobs[:c.jobs] {
					mute(j)
				}
			})
			s.wantFor(only("job"), "")
			s.wantFor(only("m0"), "attempts-failing m0")
		})
	}
	rule(t, "its expired items, if they are more than a look reads", func(s *state) {
		other := s.job("other", &def{Expires: int64(hour)})
		other.items(resultsWeighed, 0).expire()
		other.items(6*resultsWeighed, 0).succeed(0)
		mute(expiring(s)).items(listBudget/recordCost, -minute).expire()[0].likewise = 100_000
		s.want(minute, "dropped job")
	})
	rule(t, "its backlog, beside a steady one", func(s *state) {
		j := s.queue()
		for at := -4 * hour; at < 0; at += 2 * minute {
			if x := j.item(at); at+70*minute < 0 {
				x.after(70 * minute).succeed(0)
			}
		}
		mute(s.job("other", &def{})).items(50, -30*minute)
		s.want(0, "capacity job")
	})
	rule(t, "another job of the kind still pages for its own", func(s *state) {
		mute(s.queue()).items(50, 0).fail(0)
		other := s.job("other", &def{})
		other.items(10, 0).fail(0)
		other.item(minute).succeed(0)
		s.want(5*minute, "failing other (alarm), failing job")
	})
	for arrivals, wanted := range map[int]string{9: "capacity other", 10: "capacity other (alarm)"} {
		rule(t, fmt.Sprintf("its backlog, beside one that has grown by %d", arrivals), func(s *state) {
			j := mute(s.queue())
			j.item(0)
			j.items(50, 30*minute)
			other := s.job("other", &def{})
			other.items(20, -minute)
			other.items(arrivals, 30*minute)
			other.item(55 * minute).succeed(0)
			s.want(hour, wanted)
		})
	}
	rule(t, "its backlog, beside one that is too long to read", func(s *state) {
		mute(s.queue()).item(0)
		other := s.job("other", &def{})
		other.item(-minute)
		other.items(10, 30*minute)
		other.items(recordsWeighed, 55*minute).succeed(0)
		s.want(hour, "capacity other (alarm)")
	})
}

func TestMutedJobDoesNotSilenceAnother(t *testing.T) {
	build := func(s *state) (holder, waiter *jobState) {
		holder = s.job("holder", &def{ConcurrencyKey: "key"})
		holder.item(0).start()
		waiter = s.job("waiter", &def{Handler: "other", ConcurrencyKey: "key"})
		waiter.item(hour).wait(store.Wait_WAIT_KEY)
		return holder, waiter
	}
	rule(t, "the alarm names the job whose label ends it", func(s *state) {
		_, waiter := build(s)
		s.want(4*hour, "hung holder (alarm)").advises("give the job that waits the label")
		s.change(func() { mute(waiter) })
		s.want(4*hour, "hung holder")
	})
	rule(t, "a job that waits for a muted one has its own alarm", func(s *state) {
		holder, _ := build(s)
		mute(holder)
		s.want(2*hour, "hung holder")
		s.want(4*hour, "concurrency-key waiter (alarm), hung holder").advises("give the job the label")
	})
	rule(t, "an alarm of several jobs", func(s *state) {
		s.queue().items(10, 0)
		s.job("other", &def{}).items(10, 0)
		s.want(hour, "capacity job (alarm)").advises("give these jobs the label")
	})
}

func TestFloodTellsNothingOfHiddenJobs(t *testing.T) {
	s := newState(t)
	s.job("holder", &def{ConcurrencyKey: "key"}).item(0).start()
	s.job("waiter", &def{Handler: "other", ConcurrencyKey: "key"}).item(hour).wait(store.Wait_WAIT_KEY)
	s.suspects.Overdue = 2 * rememberedMax
	s.now = 4 * hour
	s.wantFor(only("holder"), "incomplete (warning), hung holder")
}

func TestAlarmThatCountsOthersNamesTheLabel(t *testing.T) {
	s := newState(t)
	for i := range shownMax + 2 {
		s.job(fmt.Sprint("job", i), &def{}).items(10, 0).skip()
	}
	s.now = minute
	found, err := s.finder.Find(nil)
	s.must(err)
	shown{t, found[len(found)-1]}.says("2 more findings").advises("give these jobs the label")
}
