package findings

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

// Whatever mixture of runs and items has failed over days, the printed selection has exactly what the finding counts.
func TestRepairTouchesWhatTheFindingCounts(t *testing.T) {
	t.Parallel()
	for n := range testlong.Size[uint64](16, 160) {
		rnd := rand.New(rand.NewPCG(testseed.Seed(t), n))
		troubles.Play(t, chronos.Options{}, func(s *troubles.Service) {
			s.MustHandle(failIf(func(x chronos.Execution) bool {
				return len(x.Payload) > 0 || rand.New(rand.NewPCG(n, uint64(x.Due.Unix()))).IntN(3) > 0
			}))
			job := chronos.Job{TriggerOverlap: chronos.OverlapQueue, Parallel: int(n & 1)}
			if n&2 != 0 {
				job.Schedule = chronos.Every(5 * time.Hour)
			}
			if n&4 != 0 {
				job.Misfire = chronos.MisfireAll
			}
			s.MustPut(job)
			subscribe(s, int(n&8)/2, chronos.Every(7*time.Hour))
			for range 10 {
				enqueue(s.Node, "job", 1+rnd.IntN(8), rnd.IntN(2))
				s.MustTrigger("job", chronos.TriggerRequest{})
				s.Pass(time.Duration(1+rnd.IntN(500)) * time.Minute)
			}
			s.Must(s.Unschedule(s.Ctx, "job", "g000"))
			s.Pass(time.Second)

			f := want(s.T, s.Scheduler, "failing job")[0]
			touched, err := s.DismissAll(s.Ctx, chronos.Query{Job: "job", Stage: chronos.StageFailed, Owed: strings.Contains(f.Repair, "--owed;")})
			if err != nil || !strings.HasPrefix(f.Text, fmt.Sprint(touched, " executions")) || f.Since.Hour() != 0 {
				t.Errorf("mixture %d: the dismissal takes %d of %+v: %v", n, touched, f, err)
			}
			// Earlier runs that have failed again and again are another finding, with its own repair.
			if left, _ := s.Findings(s.Ctx); len(left) > 0 && !strings.Contains(left[0].Text, "keep coming back") {
				t.Errorf("mixture %d: %+v is left", n, left)
			}
		})
	}
}
