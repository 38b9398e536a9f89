package findings

import (
	"strconv"
	"testing"
	"time"
)

func TestManySuspectsAreListedOnceAMinute(t *testing.T) {
	for jobs, wanted := range map[int]int{rememberedMax: 12, 2 * rememberedMax: 2} {
		trouble := map[string]string{}
		for i := range jobs {
			trouble[strconv.Itoa(i)] = "unknown time zone"
		}
		listings := 0
		node := Node{Suspects: func() Suspects {
			listings++
			return Suspects{Trouble: trouble}
		}}
		now := time.Unix(1, 0)
		finder := NewFinder(nil, func() time.Time { return now }, nil)
		for range 12 {
			if n := len(newLook(finder, node).sampleSuspects().Trouble); n != rememberedMax {
				t.Fatalf("the sample has %d of %d jobs", n, jobs)
			}
			now = now.Add(10 * time.Second)
		}
		if listings != wanted {
			t.Errorf("%d jobs were listed %d times, want %d", jobs, listings, wanted)
		}
	}
}

func TestOverdueJob(t *testing.T) {
	overdue := func(s *state) *jobState {
		j := s.job("job", &def{SucceedWithin: int64(hour)})
		j.state.SucceedFrom = nanos(-day)
		j.item(0).succeed(0)
		s.suspects = Suspects{Overdue: 1, OverdueJobs: []string{"job"}}
		return j
	}
	rule(t, "it has not succeeded within its time", func(s *state) {
		overdue(s)
		s.wantFrom(hour+1, "overdue job (alarm)").began(hour).says("not succeeded for 60 minutes").advises("chronos why job")
	})
	rule(t, "a node with an old state cannot tell", func(s *state) {
		overdue(s)
		s.node.OutOfTouch = true
		s.want(day, "not-ready (warning)")
	})
	rule(t, "a failure since its last success explains it", func(s *state) {
		overdue(s).item(minute).fail(0)
		s.want(2*hour, "failing job (alarm)")
	})
	rule(t, "an earlier failure does not", func(s *state) {
		overdue(s).item(-minute).fail(0)
		s.want(2*hour, "overdue job (alarm), failing job")
	})
	rule(t, "more are overdue than are named", func(s *state) {
		overdue(s)
		s.suspects.Overdue = 2
		s.now = 2 * hour
		s.wantFor(only("other"), "incomplete (warning)")
	})
}

func TestJobInTrouble(t *testing.T) {
	rule(t, "it is an alarm from the first look on, and explains its pause", func(s *state) {
		s.queue().pause(-day)
		s.suspects.Trouble = map[string]string{"job": "unknown time zone"}
		f := s.want(hour, "trouble job (alarm)").says("cannot go on: unknown time zone")
		f.check(f.Subject.Kind == "h", "the kind", "h")
		s.want(2*hour, "trouble job (alarm)").began(hour)
	})
	rule(t, "a mistake in Define leaves no job", func(s *state) {
		s.suspects.Trouble = map[string]string{"job": "no handler"}
		s.want(0, "trouble job (alarm)")
	})
	rule(t, "too many make the look incomplete", func(s *state) {
		s.queue().item(0).fail(0)
		s.suspects.Trouble = map[string]string{}
		for i := range rememberedMax + 1 {
			s.suspects.Trouble[strconv.Itoa(i)] = "unknown time zone"
		}
		s.wantFor(only("job"), "incomplete (warning), failing job").says("Not all of your jobs")
		if !s.lookAt(0).isCut {
			s.t.Error("the counts seem exact")
		}
	})
}
