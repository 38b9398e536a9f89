package ledger

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

// A page ends at a number of records and at a size of outputs, so that no view lasts long.
func TestPagesAreBounded(t *testing.T) {
	s := newState(t)
	s.buildIndex()
	s.putMany("many", 1, 2*PageSize+1, &store.Execution{Status: succeeded})
	s.putMany("large", 1, 5, &store.Execution{Status: failed, Output: make([]byte, PageBytes/2)})
	s.wantCost(Query{Job: "many"}, 2*PageSize+1, 3)
	s.wantCost(Query{Statuses: final(succeeded)}, 2*PageSize+1, 3)
	s.wantCost(Query{Job: "large"}, 5, 3)
	s.wantCost(Query{Statuses: final(failed)}, 5, 3)
	s.wantCost(Query{Statuses: final(succeeded), WithoutRecords: true}, 2*PageSize+1, 1)
}

// A list reads no record that its period, its limit or the index rules out.
func TestListsReadOnlyWhatTheyNeed(t *testing.T) {
	s, trigger := newState(t), store.Origin_ORIGIN_TRIGGER
	s.job("j")
	s.putMany("j", 10, 5, &store.Execution{Status: succeeded})
	s.put("j", &store.Execution{Due: 15, Status: pending})
	s.buildIndex()
	s.put("j", unreadable(&store.Execution{Due: 1, Status: succeeded}))
	after := store.JoinID("j", s.put("j", unreadable(&store.Execution{Due: 30, Status: succeeded})))
	s.put("j", unreadable(&store.Execution{Due: 20, Status: succeeded}))

	s.want(Query{Job: "j", Due: store.Period{From: 12, To: 13}}, "j@13 j@12")
	s.want(Query{Job: "j", Due: store.Period{From: 12, To: 13}, After: after, AfterDue: 30}, "j@13 j@12")
	s.want(Query{Job: "j", Due: store.Period{From: -1, To: 13}, Limit: 2}, "j@13 j@12")
	s.want(Query{Due: store.Period{From: 12, To: 13}}, "j@13 j@12")
	s.want(Query{Origin: &trigger}, "")
	s.want(Query{Statuses: final(succeeded), Limit: 3, WithoutRecords: true}, "j@30 j@20 j@14")

	// These have no end, whatever their entries say.
	s.put("j", unreadable(&store.Execution{Due: 16, Status: pending, Failures: 1}))
	s.put("j", unreadable(&store.Execution{Due: 17, Status: pending, Wait: store.Wait_WAIT_ASSIGNED}))
	s.want(Query{Ended: store.Period{From: 14, To: 19}, WithoutRecords: true}, "j@14")

	// Without the index, a list of unfinished executions passes the jobs that have none.
	s = newState(t)
	s.job("j")
	s.job("idle")
	s.must(s.write().PutSchedule("j", &store.Schedule{Active: 1}))
	s.put("j", &store.Execution{Due: 15, Status: pending})
	s.put("idle", unreadable(&store.Execution{Status: succeeded}))
	s.want(Query{Statuses: &Statuses{Waiting: true}}, "j@15")
}

// A condition without an index reads no record whose status rules it out.
func TestConditionsPassImpossibleStatuses(t *testing.T) {
	const skipped = store.Status_STATUS_SKIPPED
	for name, c := range map[string]struct {
		q          Query
		match      *store.Execution
		impossible []store.Status
	}{
		"error":       {Query{Error: "boom"}, &store.Execution{Status: pending, Error: "boom"}, nil},
		"error group": {Query{ErrorGroup: "boom"}, &store.Execution{Status: failed, Error: "boom"}, nil},
		"owed": {
			Query{Narrowing: Narrowing{Owed: true}},
			&store.Execution{Status: store.Status_STATUS_CANCELED, Reason: store.Reason_REASON_DEADLINE}, nil,
		},
		"expired": {
			Query{Narrowing: Narrowing{Expired: new(true)}},
			&store.Execution{Status: store.Status_STATUS_MISSED, Reason: store.Reason_REASON_EXPIRED, Origin: byTrigger}, []store.Status{pending},
		},
		"never ran": {
			Query{NeverRan: true},
			&store.Execution{Status: skipped, Origin: store.Origin_ORIGIN_SCHEDULE}, []store.Status{pending, failed},
		},
		"kept steps": {
			Query{Narrowing: Narrowing{KeptSteps: true}},
			&store.Execution{Status: failed, Attempts: 2, AttemptsBeforeRedrive: 1, HasCheckpoint: true}, []store.Status{pending, skipped},
		},
		"awaits retry": {
			Query{Narrowing: Narrowing{AwaitsRetry: true}},
			&store.Execution{Status: pending, Wait: store.Wait_WAIT_INSTANT, Attempts: 1, Failures: 1}, []store.Status{failed, skipped},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newState(t)
			s.buildIndex()
			s.job("j")
			for i, status := range append(c.impossible, succeeded) {
				s.put("j", unreadable(&store.Execution{Due: int64(i + 2), Status: status}))
			}
			c.match.Due = 1
			exec := s.put("j", c.match)
			if c.match.HasCheckpoint {
				steps, err := proto.Marshal(&store.Steps{List: []*store.Step{{Name: "send", Error: &store.StepError{Attempt: 1}}}})
				s.must(err)
				s.must(s.write().PutCheckpoint("j", exec, &store.Checkpoint{Format: store.FormatSteps, Data: steps}))
			}
			s.want(c.q, "j@1")
		})
	}
}

// Each page opens the index anew, so records that the query rejects must not end a page as early as rows do.
func TestRejectedRecordsTakeFewPages(t *testing.T) {
	s := newState(t)
	s.buildIndex()
	s.putMany("j", 1, readsPerPage+1, &store.Execution{Status: failed})
	s.wantCost(Query{Error: "boom"}, 0, 2)
}

// A long list takes most pages from entries that it has read ahead, and still shows the records as they are.
func TestListReadsEntriesAhead(t *testing.T) {
	const count = 8 * PageSize
	s := newState(t)
	s.buildIndex()
	s.putMany("j", 10, count, &store.Execution{Status: failed})
	key := func(due int64) string { return store.ExecutionKey(due, 0, "1") }
	run := func(meanwhile func()) (dues []int64, openings int) {
		list := newIndexList(s.source(), Query{Due: store.Always, Ended: store.Always, Statuses: final(failed)})
		for row, err := range Pages(t.Context(), s.source(), func(r *store.Reader) ([]Row, bool, error) {
			if len(list.ahead) == 0 {
				openings++
			}
			return list.page(r)
		}) {
			s.must(err)
			if dues = append(dues, row.Due); len(dues) == 2*PageSize {
				meanwhile()
			}
		}
		return dues, openings
	}
	all, openings := run(func() {})
	if len(all) != count || openings > 4 {
		t.Errorf("%d rows with %d openings of the index", len(all), openings)
	}
	removed, redriven := all[2*PageSize+20], all[2*PageSize+10]
	got, _ := run(func() {
		s.must(s.write().DeleteExecution("j", key(removed)))
		s.put("j", &store.Execution{Due: redriven, Status: pending})
	})
	if want := slices.DeleteFunc(all, func(due int64) bool { return due == removed || due == redriven }); !slices.Equal(got, want) {
		t.Errorf("after a removal and a redrive, it lists %d rows, want %d", len(got), len(want))
	}
}

// The list of a job turns to the index when few of the job's records belong to it, and only then.
func TestSparseListOfAJobUsesTheIndex(t *testing.T) {
	s := newState(t)
	s.buildIndex()
	s.put("sparse", &store.Execution{Due: 1, Status: failed})
	s.put("sparse", unreadable(&store.Execution{Due: 2, Status: succeeded}))
	s.putMany("sparse", 100, PageSize+1, &store.Execution{Status: succeeded})
	s.put("sparse", &store.Execution{Due: 1_000, Status: failed})
	s.putMany("dense", 1, PageSize+10, &store.Execution{Status: failed})
	s.putMany("large", 1, 3, &store.Execution{Status: failed, Output: make([]byte, PageBytes/2)})
	const others = 102 + 3 // failures of other jobs that come after the first page of sparse

	for _, c := range []struct {
		job               string
		max, rows, passed int
	}{
		{"sparse", 0, 2, others},
		{"sparse", others, 2, others},
		{"sparse", 10, 1, 11},
		{"dense", 1, PageSize + 10, 0},
		{"large", 1, 3, 0},
	} {
		passed := PassedEntries{Max: c.max}
		rows, err := s.list(t.Context(), Query{Passed: &passed, Job: c.job, Statuses: final(failed)})
		if err != nil || len(rows) != c.rows || passed.Passed != c.passed || passed.TooLong() != (c.max == 10) {
			t.Errorf("%+v: %d rows, %+v, %v", c, len(rows), passed, err)
		}
	}
}

// The index does not know whether an assigned execution has started, and not each key shows an origin.
func TestCountsAgreeWithRecords(t *testing.T) {
	s, trigger := newState(t), store.Origin_ORIGIN_TRIGGER
	s.buildIndex()
	assigned := store.Wait_WAIT_ASSIGNED
	s.put("j", &store.Execution{Due: 1, Status: pending, Wait: assigned, ReadyAt: now})
	s.put("j", &store.Execution{Due: 2, Status: pending, Wait: assigned, ReadyAt: now + 1})
	s.put("j", &store.Execution{Due: 3, Status: pending, Wait: assigned, ReadyAt: now + 1, Failures: 1})
	s.must(s.write().PutExecution("j", "moved", &store.Execution{Due: 4, Status: succeeded, Origin: trigger, Group: "g"}))
	s.must(s.write().PutExecution("j", "other", &store.Execution{Due: 5, Status: succeeded, Origin: store.Origin_ORIGIN_FOLLOW}))
	s.want(Query{Statuses: &Statuses{Running: true}, WithoutRecords: true}, "j@1")
	s.want(Query{Statuses: &Statuses{Waiting: true}, WithoutRecords: true}, "j@2")
	s.want(Query{Statuses: &Statuses{Retrying: true}, WithoutRecords: true}, "j@3")
	s.want(Query{Origin: &trigger, WithoutRecords: true}, "j@4")

	// The list of a job continues after an execution by its due time if it comes from the index, and by its key if not.
	s.put("j", &store.Execution{Due: 6, Status: succeeded, Origin: trigger, Group: "g"})
	s.want(Query{Job: "j", Group: "g", After: "j:other", AfterDue: 5}, "j@4 j@6")
	s.put("j", unreadable(&store.Execution{Due: 7, Status: succeeded}))
	s.want(Query{Job: "j", Group: "g", After: store.JoinID("j", store.ExecutionKey(8, trigger, "1")), AfterDue: 8}, "j@6 j@4")
}

// A list goes on without the index if a restore removes that between two pages.
func TestListOutlastsTheIndex(t *testing.T) {
	s := newState(t)
	s.buildIndex()
	s.job("j")
	s.putMany("j", 1, PageSize+2, &store.Execution{Status: succeeded})
	var got []int64
	for row, err := range Executions(t.Context(), s.source(), Query{Due: store.Always, Ended: store.Always}) {
		s.must(err)
		if got = append(got, row.Due); len(got) == 1 {
			s.must(s.write().RestartQueryIndex())
		}
	}
	if slices.Reverse(got); len(got) != PageSize+2 || !slices.IsSorted(got) {
		t.Errorf("%d rows: %v", len(got), got)
	}
}

// An entry without a record is damage, and not an empty row.
func TestEntryWithoutRecordIsDamage(t *testing.T) {
	s := newState(t)
	s.buildIndex()
	exec := s.put("j", &store.Execution{Due: 1, Status: failed})
	s.commit()
	s.must(s.write().RestartQueryIndex()) // so that the index misses the deletion
	s.commit()
	s.must(s.write().DeleteExecution("j", exec))
	s.buildIndex()
	if _, err := s.list(t.Context(), Query{}); !errors.Is(err, store.ErrCorrupt) {
		t.Errorf("the list has ended with %v", err)
	}
}

// A list by labels looks at each job about once, however many executions the jobs have.
func TestListByLabelsOfManyJobs(t *testing.T) {
	const jobs, each = 2*PageSize + 50, 2
	s := newState(t)
	s.buildIndex()
	for i := range jobs {
		s.job(fmt.Sprint(i), &store.Label{Key: "number", Value: fmt.Sprint(i)})
		s.putMany(fmt.Sprint(i), i*each, each, &store.Execution{Status: succeeded})
	}
	asked := 0
	number := func(want string) func([]*store.Label) bool {
		asked = 0
		return func(labels []*store.Label) bool {
			asked++
			return labels[0].Value == want
		}
	}
	// All jobs are read once a page of them was refused. No job is looked up after that.
	if s.want(Query{Labels: number("1")}, "1@3 1@2"); asked != PageSize+jobs {
		t.Errorf("the labels were compared %d times", asked)
	}
	// That is not worthwhile while the refused ones are a small part of all.
	for i := range jobsPerLookup * PageSize {
		s.job(fmt.Sprint("idle", i), &store.Label{})
	}
	if s.wantCost(Query{Labels: number(fmt.Sprint(jobs - PageSize - 10)), Limit: 1}, 1, 1); asked != PageSize+10 {
		t.Errorf("beside many jobs, the labels were compared %d times", asked)
	}
	// Reading all jobs does not end a list that selects some of them.
	s.putMany("1", -PageSize, PageSize, &store.Execution{Status: succeeded})
	s.wantCost(Query{Labels: number("1")}, PageSize+each, 2)
}

func TestSelectsAll(t *testing.T) {
	for i, restrict := range []func(*Query){
		func(q *Query) { q.Job = "j" },
		func(q *Query) { q.Group = "g" },
		func(q *Query) { q.Key = "k" },
		func(q *Query) { q.ErrorGroup = "e" },
		func(q *Query) { q.Error = "e" },
		func(q *Query) { q.Due.From = 0 },
		func(q *Query) { q.Ended.To = 0 },
		func(q *Query) { q.Statuses = AnyStatus() },
		func(q *Query) { q.Origin = new(store.Origin) },
		func(q *Query) { q.Labels = func([]*store.Label) bool { return true } },
	} {
		q := Query{Due: store.Always, Ended: store.Always, After: "j:x", Limit: 1}
		before := q.SelectsAll()
		if restrict(&q); !before || q.SelectsAll() {
			t.Errorf("restriction %d: %v before, %v after", i, before, q.SelectsAll())
		}
	}
}

// Without the index, a list of more jobs than are merged at once has the same order.
func TestMergeInRounds(t *testing.T) {
	s := newState(t)
	for i := range 23 {
		job := fmt.Sprint("job", i)
		s.job(job)
		s.putMany(job, i*7%10, i%4, &store.Execution{Status: succeeded})
	}
	ids := func(most int) (out []string) {
		for row, err := range inRounds(t.Context(), s.source(), Query{Due: store.Always, Ended: store.Always}, most) {
			s.must(err)
			out = append(out, row.ID)
		}
		return out
	}
	want := ids(mergeMax)
	for most := 1; most < 8; most++ {
		if got := ids(most); len(got) != 33 || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("with %d jobs at once: %v, want %v", most, got, want)
		}
	}
}
