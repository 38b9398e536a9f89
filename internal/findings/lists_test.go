package findings

import (
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos/store"
)

// troubledJobs adds two jobs, so that each list has several entries.
func troubledJobs(s *state) {
	for _, id := range []string{"a", "b"} {
		j := s.job(id, &def{Schedule: "@hourly"})
		j.pauseForAMonth(0)
		for _, c := range j.customers(2) {
			j.pauseGroup("paused "+c.group, 0, "support")
			c.run(0).start()
			j.item(0).retry(1, hour)
			j.item(0).fail(0)
			j.item(-2 * day).fail(0)
			c.run(-hour).skip().owe()
		}
	}
}

// read calls fn with a look that has applied no rule yet.
func (s *state) read(fn func(*look)) {
	s.must(s.view(func(r *store.Reader) error {
		l := newLook(s.finder, s.node)
		l.r = r
		fn(l)
		return l.err
	}))
}

func (s *state) keys(of list, from string, most int) (all []string) {
	s.must(of.each(from, func(key string, _ bool) bool {
		all = append(all, key)
		return len(all) < most
	}))
	return all
}

func TestListContinuesAfterAJobThatHasLeftIt(t *testing.T) {
	for name, open := range map[string]func(*look) list{"paused groups": (*look).pausedGroups, "owed work": (*look).owedWork} {
		rule(t, name, func(s *state) {
			troubledJobs(s)
			var before []string
			s.read(func(l *look) { before = s.keys(open(l), "", 99) })
			s.change(func() { s.jobs = s.jobs[1:] })
			s.read(func(l *look) {
				if rest := s.keys(open(l), before[1], 99); !slices.Equal(rest, before[2:]) {
					s.t.Errorf("the rest is %q, want %q", rest, before[2:])
				}
			})
		})
	}
}

// A bookmark may lead to an entry that is gone.
func TestRememberedEntryMayBeGone(t *testing.T) {
	for name, remove := range map[string]func(*state){
		"its job": func(s *state) { s.jobs = nil },
		"its record": func(s *state) {
			for _, j := range s.jobs {
				j.executions, j.pauses = nil, nil
			}
		},
	} {
		rule(t, name, func(s *state) {
			troubledJobs(s)
			keys := map[string][]string{}
			s.read(func(l *look) {
				for _, one := range l.lists() {
					keys[one.name] = s.keys(one, "", 99)
				}
			})
			s.change(func() { remove(s) })
			s.now = 2 * day
			s.read(func(l *look) {
				for _, one := range append(l.lists(), l.groups()) {
					for _, key := range keys[one.name] {
						one.check(key)
					}
				}
				if len(l.leads) > 0 {
					s.t.Errorf("the look has troubles of %v", l.leads)
				}
			})
		})
	}
}

// The parts of a list that a look reads may overlap.
func TestEntryThatALookMeetsTwiceCountsOnce(t *testing.T) {
	s := newState(t)
	s.queue().items(30, -2*day).fail(0)
	s.read(func(l *look) {
		for _, one := range slices.Concat(l.lists(), l.lists()) {
			l.walk(one)
		}
		if n := l.jobs["job"].failed.count; n != 30 {
			t.Errorf("%d failures count", n)
		}
	})
}

func TestEachListContinuesAtAnyKey(t *testing.T) {
	for name, unindexed := range map[string]bool{"with the query index": false, "without it": true} {
		rule(t, name, func(s *state) {
			s.unindexed = unindexed
			troubledJobs(s)
			s.now = minute
			s.read(func(l *look) {
				entries := 0
				for _, one := range l.lists() {
					keys := func(from string, most int) []string { return s.keys(one, from, most) }
					all := keys("", 99)
					entries += len(all)
					for i, key := range all {
						if rest := keys(key, 99); !slices.Equal(rest, all[i:]) {
							s.t.Errorf("%s: from %q on, it has %q, want %q", one.name, key, rest, all[i:])
						}
						if first := keys(key, 1); len(first) != 1 {
							s.t.Errorf("%s: it goes on after a stop, with %q", one.name, first)
						}
					}
				}
				if entries < 30 {
					s.t.Errorf("the lists have only %d entries", entries)
				}
			})
		})
	}
}

func TestRulesWorkWithoutTheQueryIndex(t *testing.T) {
	s := newState(t)
	s.unindexed = true
	s.job("failed", &def{}).item(0).fail(0)
	s.job("hangs", &def{}).item(0).start()
	s.job("waits", &def{}).item(0).in("ann")
	s.job("rests", &def{}).pause(-day)
	s.job("customers", &def{}).pauseGroup("ann", -day, "support")
	s.want(hour, "paused rests (warning), groups-paused customers ann (warning), hung hangs, failing failed, capacity waits")
}

// A look must not pay for entries that the index alone clears.
func TestHarmlessEntriesAreNotRead(t *testing.T) {
	const n = 200
	for name, add := range map[string]func(j *jobState, i int){
		"canceled items": func(j *jobState, _ int) { j.item(0).end(store.Status_STATUS_CANCELED, 0) },
		"skipped runs":   func(j *jobState, i int) { j.run(-2*day - seconds(i)).skip() },
		"old missed runs": func(j *jobState, i int) {
			j.run(-2*day - seconds(i)).miss(store.Reason_REASON_WINDOW)
		},
		"earlier failed runs": func(j *jobState, i int) { j.run(-9*day - seconds(i)).fail(0) },
		"holidays":            func(j *jobState, i int) { j.pauseGroup(seconds(i).String(), 0, "") },
		"a deleted job":       func(j *jobState, i int) { j.item(0).fail(0); j.run(-seconds(i + 1)).skip(); j.record.Deleted = true },
	} {
		rule(t, name, func(s *state) {
			j := s.scheduled()
			for i := range n {
				add(j, i)
			}
			j.ran(minute, ".....")
			if cost := s.lookAt(minute).cost; cost > n*recordCost {
				s.t.Errorf("the look costs %d", cost)
			}
		})
	}
}

func seconds(n int) time.Duration { return time.Duration(n) * second }
