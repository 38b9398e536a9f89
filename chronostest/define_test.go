package chronostest_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
)

// shop stands for a program that uses Func and Define.
type shop struct{ remind *chronos.TypedJob[string] }

func (p *shop) jobs(s *chronos.Scheduler) {
	s.Func("report", chronos.Cron("0 9 * * MON-FRI"), func(context.Context) error { return nil })
	p.remind = chronos.Define(s, chronos.Job{ID: "remind"}, func(ctx context.Context, _ chronos.Execution, order string) error {
		chronos.SetOutput(ctx, []byte("reminded of "+order))
		return nil
	})
}

// Options.Define takes the function of your program that calls Func and Define.
func ExampleNew_define() {
	inTest(func(t *testing.T) {
		var p shop
		k := chronostest.New(t, chronostest.Options{Define: p.jobs})
		k.AssertRan("report", k.AdvanceToDue("report"))

		if _, err := p.remind.Trigger(t.Context(), "A7", chronos.TriggerRequest{At: time.Now().Add(time.Hour)}); err != nil {
			t.Fatal(err)
		}
		k.AdvanceToTrigger("remind")
		fmt.Printf("%s\n", k.AdvanceToEnd("remind").Output)
	})
	// Output: reminded of A7
}

func TestDefinedJobsExistWhenNewReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p shop
		k := chronostest.New(t, chronostest.Options{Define: p.jobs, Nodes: 3})
		k.Stop("node-2")
		k.Restart("node-2")
		for _, node := range k.Nodes() {
			if job, err := k.Node(node).Get(t.Context(), "report"); err != nil || job.Version != 1 {
				t.Errorf("%s: version %d, %v", node, job.Version, err)
			}
		}
	})
}

func TestMistakeOfFuncFailsTheTest(t *testing.T) {
	observed(t, chronostest.Options{Define: new(shop).jobs}, func(t *testing.T, f *fake, _ *chronostest.Kit) {
		wrong := func(s *chronos.Scheduler) {
			s.Func("report", chronos.Cron("0 25 * * *"), func(context.Context) error { return nil })
		}
		f.fails(t, func() { chronostest.New(f, chronostest.Options{Define: wrong}) }, "Run on node-1", "define_test.go:", "25 is not between 0 and 23")
	})
}
