package findings

import (
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

func TestFailureThatHoldsItsGroupIsOwed(t *testing.T) {
	t.Parallel()
	troubles.Play(t, chronos.Options{}, func(s *troubles.Service) {
		isMended := false
		s.MustHandle(failIf(func(chronos.Execution) bool { return !isMended }))
		s.MustPut(chronos.Job{Parallel: 2, PauseGroupOnFailure: true})
		owed := chronos.Query{Job: "job", Owed: true}
		wantOwed := func(when string, want int) {
			if n, err := s.CountExecutions(s.Ctx, owed); n != want || err != nil {
				s.T.Errorf("%s, %d are owed (%v), want %d", when, n, err, want)
			}
		}
		for _, group := range []string{"ann", "ann", "bob", "eve"} {
			s.MustTrigger("job", chronos.TriggerRequest{Group: group, Payload: []byte("order")})
		}
		s.Pass(time.Minute)
		wantOwed("while three groups are paused", 3)

		_, err := s.DismissAll(s.Ctx, chronos.Query{Group: "eve"})
		s.Must(err)
		s.Must(s.ResumeGroup(s.Ctx, "job", "bob"))
		s.Pass(time.Minute)
		wantOwed("after a dismissal and a resume", 2)
		found, err := s.Findings(s.Ctx)
		s.Must(err)
		var texts []string
		for _, f := range found {
			if f.Code == "failing" {
				texts = append(texts, f.Text)
			}
		}
		if len(texts) != 1 || !strings.HasPrefix(texts[0], "1 execution") || !strings.Contains(texts[0], "the repair also takes 1 failure whose group is paused") {
			s.T.Errorf("the findings about failures say %q", texts)
		}

		isMended = true
		if n, err := s.RedriveAll(s.Ctx, owed); n != 2 || err != nil {
			s.T.Errorf("%d run again: %v", n, err)
		}
		s.Pass(time.Minute)
		wantOwed("after the repair", 0)
		if n, err := s.CountExecutions(s.Ctx, chronos.Query{Group: "ann", Stage: chronos.StageSucceeded}); n != 2 || err != nil {
			s.T.Errorf("%d orders of ann have succeeded: %v", n, err)
		}
	})
}

// A redrive with the filter must not bill a customer who has left.
func TestHoldingRunOfARemovedScheduleIsNotOwed(t *testing.T) {
	t.Parallel()
	troubles.Play(t, chronos.Options{}, func(s *troubles.Service) {
		s.MustHandle(failIf(func(chronos.Execution) bool { return true }))
		s.MustPut(chronos.Job{PauseGroupOnFailure: true})
		subscribe(s, 2, chronos.Every(time.Hour))
		s.Pass(150 * time.Minute)
		s.Must(s.Unschedule(s.Ctx, "job", "g000"))
		for group, want := range map[string]int{"g000": 0, "g001": 1} {
			if n, err := s.CountExecutions(s.Ctx, chronos.Query{Group: group, Stage: chronos.StageFailed, Owed: true}); n != want || err != nil {
				s.T.Errorf("%s owes %d failures (%v), want %d", group, n, err, want)
			}
		}
	})
}
