package ledger

import (
	"fmt"
	"slices"
	"testing"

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
