package ledger

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"weak"

	"github.com/chronos-go/chronos/store"
)

const byTrigger = store.Origin_ORIGIN_TRIGGER

// putItem writes a waiting item with a payload.
func (s *state) putItem(job string, due int, payload []byte) {
	exec := s.put(job, &store.Execution{Due: int64(due), Origin: byTrigger, Status: pending, HasPayload: true})
	s.must(s.write().PutPayload(job, exec, payload))
}

func TestSearchReadsNoSuccessWithoutAPayload(t *testing.T) {
	s := newState(t)
	s.buildIndex()
	s.putItem("mail", 1, []byte("ada"))
	s.put("mail", unreadable(&store.Execution{Due: 2, Origin: byTrigger, Status: succeeded}))
	s.putMany("mail", 100, PageSize+1, &store.Execution{Origin: byTrigger, Status: succeeded})
	s.put("report", unreadable(&store.Execution{Due: 3, Origin: store.Origin_ORIGIN_SCHEDULE, Status: succeeded}))
	s.want(Query{Payload: "ada"}, "mail@1")
	s.want(Query{Payload: "ada", Job: "mail"}, "mail@1")

	var asked []string
	mayRead := func(job, execution string) (bool, error) {
		if execution == "" {
			asked = append(asked, job)
		}
		return true, nil
	}
	s.want(Query{Payload: "ada", MayRead: mayRead}, "mail@1")
	if !slices.Equal(asked, []string{"mail", "report"}) {
		t.Errorf("it has asked about %q, want also the job without payloads", asked)
	}
}

// The run of a group keeps the payload of its schedule when it succeeds.
func TestSearchFindsSuccessesOfGroups(t *testing.T) {
	for _, jobs := range []int{1, scheduledJobsMax + 2} {
		s := newState(t)
		s.buildIndex()
		for i := range jobs {
			job := fmt.Sprint("bill", i)
			s.must(s.write().PutGroupSchedule(job, "ada", &store.GroupSchedule{State: &store.Schedule{Generation: 1}}))
			s.must(s.write().PutPayload(job, store.SharedPayloadKey(1), []byte("ada")))
			s.put(job, &store.Execution{Due: 1, Origin: store.Origin_ORIGIN_SCHEDULE, Status: succeeded, Group: "ada"})
		}
		s.wantCost(Query{Payload: "ada"}, jobs, 2)
	}
}

func TestSearchReadsManyPayloadsInAView(t *testing.T) {
	s := newState(t)
	s.buildIndex()
	for due := range PageSize - 1 {
		s.putItem("small", due+1, []byte("ada"))
	}
	for due := range 5 {
		s.putItem("large", due+1, append(make([]byte, PageBytes/2), "ada"...))
	}
	const forRecords = 1
	s.wantCost(Query{Payload: "ada", Job: "small"}, PageSize-1, forRecords+1)
	s.wantCost(Query{Payload: "ada", Job: "large"}, 5, forRecords+3)
}

func TestSearchAsksAboutNoJobAfterItsLastRow(t *testing.T) {
	s := newState(t)
	s.buildIndex()
	s.putItem("new", 2, []byte("ada"))
	s.putItem("old", 1, []byte("ada"))
	s.want(Query{Payload: "ada", Limit: 1, MayRead: func(job, _ string) (bool, error) {
		if job == "old" {
			t.Error("it has asked about the job after its limit")
		}
		return true, nil
	}}, "new@2")
}

// allocations returns how often a list allocates, and checks its rows.
func (s *state) allocations(q Query, want string) float64 {
	s.commit()
	return testing.AllocsPerRun(1, func() { s.want(q, want) })
}

func TestSearchInAJobCostsNoMoreBesideOtherJobs(t *testing.T) {
	const others = 40 * PageSize
	success := &store.Execution{Origin: byTrigger, Status: succeeded}
	s := newState(t)
	s.buildIndex()
	s.putItem("small", 1, []byte("ada"))
	s.putMany("small", 2*others, PageSize+50, success)
	q := Query{Job: "small", Payload: "ada"}
	alone := s.allocations(q, "small@1")
	s.putMany("big", others, others/4, success)
	few := s.allocations(q, "small@1")
	s.putMany("big", 2, others-2, success)
	if many := s.allocations(q, "small@1"); many > few+PageSize {
		t.Errorf("it allocates %.0f times beside a long history, and %.0f times beside a short one", many, few)
	}

	q.Passed = &PassedEntries{Max: 10}
	if bounded := s.allocations(q, "small@1"); bounded > alone+PageSize || q.Passed.TooLong() {
		t.Errorf("with %+v it allocates %.0f times, and %.0f times alone", q.Passed, bounded, alone)
	}
}

// A search in a job finds each match once, whether the records have it, the index, or the records after that.
func TestSearchContinuesAfterItsShortcut(t *testing.T) {
	success := &store.Execution{Origin: byTrigger, Status: succeeded}
	for _, hasIndex := range []bool{true, false} {
		s := newState(t)
		if hasIndex {
			s.buildIndex()
		}
		for _, due := range []int{1, 5_000, 9_000, 20_000} {
			s.putItem("j", due, []byte("ada"))
		}
		s.putMany("j", 10_000, PageSize+10, success)
		s.putMany("other", 6_000, 2*othersPerEntry*PageSize, success)
		s.putMany("j", 2, 2*PageSize, success)
		s.want(Query{Job: "j", Payload: "ada"}, "j@20000 j@9000 j@5000 j@1")
	}
}

func TestSearchStopsSoonAfterItsLastRow(t *testing.T) {
	const history = 40 * PageSize
	s := newState(t)
	s.buildIndex()
	s.putItem("j", 2*history, []byte("ada"))
	success := &store.Execution{Origin: byTrigger, Status: succeeded}
	s.putMany("j", history+1, 2*PageSize, success)
	queries := []Query{{Payload: "ada", Limit: 1}, {Payload: "ada", Limit: 1, Job: "j"}}
	match := fmt.Sprint("j@", 2*history)
	var short []float64
	for _, q := range queries {
		short = append(short, s.allocations(q, match))
	}
	s.putMany("j", 1, history, success)
	for i, q := range queries {
		if long := s.allocations(q, match); long > 2*short[i] {
			t.Errorf("job %q: it allocates %.0f times above a long history, and %.0f times above a short one", q.Job, long, short[i])
		}
	}
}

func TestSearchHoldsFewOutputs(t *testing.T) {
	const count = 64
	s := newState(t)
	s.buildIndex()
	for due := range int64(count) {
		x := &store.Execution{Due: due + 1, Origin: byTrigger, Status: failed, HasPayload: true, Output: make([]byte, PageBytes/4)}
		s.must(s.write().PutPayload("j", s.put("j", x), []byte("ada")))
		s.commit()
	}
	for _, job := range []string{"", "j"} {
		var records []weak.Pointer[store.Execution]
		s.views = 0
		for row, err := range Executions(t.Context(), s.source(), Query{Job: job, Payload: "ada", Due: store.Always, Ended: store.Always}) {
			s.must(err)
			if records = append(records, weak.Make(row.Record)); len(records) == 1 && s.views > 2 {
				t.Errorf("job %q: it has read %d pages before its first row, want one of records and one of payloads", job, s.views)
			}
			if len(records)%16 != 0 {
				continue
			}
			runtime.GC()
			held := 0
			for _, record := range records {
				held += len(record.Value().GetOutput())
			}
			if held > PageBytes {
				t.Errorf("job %q: it holds %d bytes of outputs at row %d", job, held, len(records))
			}
		}
		if len(records) != count {
			t.Errorf("job %q: %d rows, want %d", job, len(records), count)
		}
	}
}
