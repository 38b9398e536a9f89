package findings

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

// damage makes the decoding of a record fail, because no record has a field 1 of that type.
func damage[M store.Message](m M) M {
	m.ProtoReflect().SetUnknown(protowire.AppendFixed32(protowire.AppendTag(nil, 1, protowire.Fixed32Type), 0))
	return m
}

func (b batch) damage() batch { return b.set(func(x *store.Execution) { damage(x) }) }

// manyTroubles adds a job for most ways in which a rule reads the state.
func manyTroubles(s *state) {
	job := func(id string, d *def) *jobState {
		d.Handler = id
		return s.job(id, d)
	}
	hung := job("hung", &def{})
	hung.customer("ann").run(-day).succeed(15 * minute)
	hung.customer("ann").run(0).start().save(&store.Checkpoint{At: nanos(minute)})
	hung.item(0).in("ann").queueUp()

	resumed := job("resumed", &def{ConcurrencyKey: "key", RateLimit: 9, RatePeriod: int64(day)})
	resumed.item(0).wait(store.Wait_WAIT_KEY)
	resumed.changed(2*hour, store.Changed_CHANGED_RESUMED)
	job("limited", &def{ConcurrencyKey: "key"}).item(0).wait(store.Wait_WAIT_KEY)
	s.places = &store.Places{RateExceeded: true}

	paused := job("paused", &def{})
	paused.pauseGroup("ann", 0, "support")
	paused.item(0).in("ann").queueUp()
	paused.customer("bob").run(0).failAndPause()

	job("relapse", &def{Schedule: "@hourly"}).ran(hour, "F.F.")
	job("customer", &def{}).customer("ann").ran(hour, "F.F.")
	job("overloaded", &def{Schedule: "@hourly"}).ran(5*minute, ".s.s.s.")
	job("stalled", &def{}).item(-day).postpone(3, hour)
	job("owed", &def{}).customer("ann").run(0).skip().owe()
	job("restored", &def{}).customer("ann").run(0).miss(store.Reason_REASON_RESTORE)
	job("ended", &def{}).customer("ann").run(0).save(s.steps(&store.Step{Name: "rest", Until: 1})).endByUntil()
	s.job("nobody", &def{Handler: unknownHandler}).item(0)
}

// The rules take a record that they cannot read for a missing one, so the look must fail.
func TestDamagedRecordChangesNoFindingUnnoticed(t *testing.T) {
	s := newState(t)
	manyTroubles(s)
	s.now = 2 * hour
	wanted, err := s.finder.Find(nil)
	s.must(err)
	put := func(key []byte, record store.Message) {
		tx := s.store.Begin()
		defer tx.Discard()
		tx.Applied().Index++
		s.must(tx.Put(key, record))
		s.must(tx.Commit())
	}
	for prefix, empty := range map[string]store.Message{
		"jobs/": &store.Job{}, "schedule/": &store.Schedule{}, "executions/": &store.Execution{}, "active/": &store.Active{},
		"groups/": &store.Group{}, "grouppauses/": &store.GroupPause{}, "groupschedules/": &store.GroupSchedule{},
		"checkpoints/": &store.Checkpoint{}, "changes/": &store.JobChange{}, "places/": &store.Places{}, "nodes/": &store.Session{},
		"kinds/table": &store.Kinds{}, "kinds/activity/": &store.Activity{},
	} {
		records := map[string]store.Message{}
		s.must(s.view(func(r *store.Reader) error {
			return r.Scan([]byte(prefix), nil, func(key []byte, decode func(store.Message) error) (bool, error) {
				records[string(key)] = proto.CloneOf(empty)
				return true, decode(records[string(key)])
			})
		}))
		hasFailed := false
		for key, intact := range records {
			put([]byte(key), damage(proto.CloneOf(intact)))
			if found, err := s.finder.Find(nil); err != nil {
				hasFailed = true
			} else if !reflect.DeepEqual(found, wanted) {
				t.Errorf("without %q, the findings are %+v", key, found)
			}
			put([]byte(key), intact)
		}
		if !hasFailed {
			t.Errorf("no damage in %s makes a look fail", prefix)
		}
	}
}

// Each job has a damaged record just beyond what the rule may read.
func TestRulesReadABoundedPartOfAHistory(t *testing.T) {
	for name, c := range map[string]struct {
		build  func(*state)
		wanted string
	}{
		"the losses of a job that shares its kind": {func(s *state) {
			s.job("other", &def{})
			j := s.queue()
			j.item(-hour).succeed(0).damage()
			lose(j, 0, 10, recordsWeighed-10)
		}, "failing job"},
		"the workflows that sleep": {func(s *state) {
			j := s.queue()
			j.item(0).succeed(0).damage()
			j.items(10, second).fail(0)
			j.items(recordsWeighed-10, second).after(second).sleep(0, day)
		}, "failing job"},
		"the runs of a schedule": {func(s *state) {
			j := s.scheduled()
			j.run(-day).succeed(0).damage()
			j.ran(minute, strings.Repeat(".", runsWeighed-1)+"F")
		}, ""},
		"the runs of a customer": {func(s *state) {
			ann := s.queue().customer("ann")
			ann.run(-day).succeed(0).damage()
			ann.ran(minute, strings.Repeat(".", runsWeighed-1)+"F")
		}, ""},
		"the runs of a schedule among items": {func(s *state) {
			j := s.scheduled()
			j.item(-day).succeed(0).damage()
			j.items(runsWeighed*neighborsRead, -hour).succeed(0)
			j.run(0).fail(0)
		}, "failing job"},
		"the due times of an overloaded job": {func(s *state) {
			j := s.scheduled()
			j.run(-day).succeed(0).damage()
			j.ran(minute, strings.Repeat("s.", neighborsRead))
		}, "overloaded job"},
		"the due times of an overloaded job among items": {func(s *state) {
			j := s.scheduled()
			j.run(-day).succeed(0).damage()
			j.items(2*neighborsRead, -hour).succeed(0)
			j.ran(3*minute, "s.s.s.")
		}, "overloaded job"},
		"the executions that wait for a node": {func(s *state) {
			j := s.queue()
			j.item(-hour).succeed(0)
			j.items(neighborsRead, 0)
			j.item(second).damage()
		}, ""},
		"the groups that wait for a node": {func(s *state) {
			j := s.job("job", &def{Handler: unknownHandler})
			j.record.CreatedAt = nanos(0)
			for i := range neighborsRead {
				j.item(0).in(fmt.Sprint("g", i))
			}
			j.item(0).in("last").damage()
		}, "nobody job (alarm)"},
		"the groups of a young backlog": {func(s *state) {
			j := s.queue()
			j.record.CreatedAt = nanos(0)
			j.item(second).in("ann").damage()
		}, ""},
		"the groups without a line": {func(s *state) {
			j := s.queue()
			j.record.CreatedAt = nanos(0)
			j.item(0).in("ann").sleep(0, day).damage()
			j.item(0).in("bob")
		}, ""},
	} {
		rule(t, name, func(s *state) {
			c.build(s)
			s.want(minute, c.wanted)
		})
	}
}

// A look keeps thousands of jobs, and a large output takes long to read.
func TestLargeRecords(t *testing.T) {
	const kib = 100
	s := newState(t)
	j := s.job("job", &def{Schedule: "@hourly", Payload: []byte("large")})
	x := j.run(0).fail(0)[0]
	small := s.lookAt(minute).cost
	s.change(func() { x.Output = make([]byte, kib<<10) })
	l := s.lookAt(minute)
	if l.cost < small+kib {
		t.Errorf("the cost has grown from %d to only %d", small, l.cost)
	}
	if kept := l.jobs["job"]; kept.def.Payload != nil || kept.failed.runs.newest.Output != nil {
		t.Error("the look keeps a payload or an output")
	}
}

func TestLookThatIsCut(t *testing.T) {
	cut := func(s *state) { s.suspects.Overdue = 1 } // a job that it cannot check
	rule(t, "a customer's failure may not be the only one", func(s *state) {
		s.scheduled().customer("ann").run(0).fail(0)
		cut(s)
		s.want(minute, "failing job ann").says("At least 1 execution").advises("--all --owed")
	})
	rule(t, "the last run of a job is the only one that counts", func(s *state) {
		x := s.scheduled().run(0).fail(0)
		cut(s)
		s.want(minute, "failing job").advises("chronos redrive " + x.id())
	})
	rule(t, "there may be results that were kept", func(s *state) {
		x := s.queue().add(store.Origin_ORIGIN_FOLLOW, 0).end(store.Status_STATUS_SKIPPED, store.Reason_REASON_PAUSED).owe()[0]
		x.ParentCount, x.ParentsDropped = 2, true
		cut(s)
		s.want(minute, "dropped job (warning)").advises("chronos redrive")
	})
	rule(t, "a caller who reads only some jobs learns nothing about the others", func(s *state) {
		j := s.queue()
		j.items(2, 0).start()
		cut(s)
		s.want(hour, "hung job").says("likewise at least 1")
		found, err := s.finder.Find(only("job"))
		if err != nil || len(found) != 2 || strings.Contains(found[1].Text, "at least") {
			s.t.Errorf("the findings are %+v, %v", found, err)
		}
	})
	rule(t, "a Watcher that polls goes on soon", func(s *state) {
		w := NewWatcher(s.finder, nil, true)
		calm := w.lookOnce()
		cut(s)
		if soon := w.lookOnce(); calm != 5*minute || soon != minute {
			s.t.Errorf("it waits %v, and %v after a cut", calm, soon)
		}
	})
}

// The budget of a list bounds the time of a look only if each read counts.
func TestEachReadHasItsCost(t *testing.T) {
	for name, c := range map[string]struct {
		add   func(*state, *jobState)
		least int
	}{
		"a checkpoint of 500 KiB": {func(_ *state, j *jobState) {
			j.run(0).save(&store.Checkpoint{Data: make([]byte, 500<<10)}).endByUntil()
		}, 500},
		"a range of 500 due times": {func(_ *state, j *jobState) {
			j.run(0).skip().owe().set(hourly(500))
			j.record.Definition.Schedule = endedAt(hour)
		}, 500},
		"50 successes without the query index": {func(s *state, j *jobState) {
			s.unindexed = true
			j.items(50, 0).succeed(0)
		}, 50 * recordCost},
	} {
		rule(t, name, func(s *state) {
			c.add(s, s.scheduled())
			if cost := s.lookAt(minute).cost; cost < c.least {
				s.t.Errorf("the look costs only %d", cost)
			}
		})
	}
}
