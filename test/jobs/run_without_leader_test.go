package jobs

import (
	"context"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// Whatever a program has registered, Run waits for a leader, and a stop during that wait is no error.
func TestRunWaitsForALeader(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	programs := map[string]func(*chronos.Scheduler) error{
		"nothing": func(*chronos.Scheduler) error { return nil },
		"Handle":  func(s *chronos.Scheduler) error { return s.Handle("only-a", rig.Succeed) },
		"Func": func(s *chronos.Scheduler) error {
			s.Func("only-a", chronos.Cron("@yearly"), func(context.Context) error { return nil })
			return nil
		},
	}
	ends := map[string]func(c *rig.Cluster, stop func()){
		"its context ends": func(_ *rig.Cluster, stop func()) { stop() },
		"it is closed":     func(c *rig.Cluster, _ func()) { c.Close("a") },
		"the others return": func(c *rig.Cluster, stop func()) {
			defer stop()
			c.Open("b", "c")
			c.Run("b")
			time.Sleep(5 * time.Second)
			c.MustPut(chronos.Job{ID: "hook", Handler: "late"})
			x, err := c.Nodes["a"].Trigger(c.T.Context(), "hook", chronos.TriggerRequest{})
			if err == nil {
				err = c.Nodes["a"].Handle("late", rig.Succeed)
			}
			time.Sleep(5 * time.Second)
			if x, _ = c.Nodes["a"].Execution(c.T.Context(), x.ID); x.Status != chronos.StatusSucceeded {
				c.T.Errorf("the node takes no attempts: %s (%v)", rig.RecordText(x), err)
			}
		},
	}
	for program, register := range programs {
		for name, end := range ends {
			for _, waits := range []time.Duration{time.Second, 30 * time.Second} { // before and after the loss of the lease
				t.Run(program+", and after "+waits.String()+" "+name, func(t *testing.T) {
					rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
						c.Close("a")
						c.Open("a")
						c.Kill("b", "c")
						s := c.Nodes["a"]
						if err := register(s); err != nil {
							t.Fatal(err)
						}
						ctx, stop := context.WithCancel(t.Context())
						defer stop()
						result := make(chan error, 1)
						go func() { result <- s.Run(ctx) }()
						select {
						case err := <-result:
							t.Fatalf("Run does not wait: %v", err)
						case <-time.After(waits):
						}
						end(c, stop)
						if err := <-result; err != nil {
							t.Errorf("Run returns %v", err)
						}
					})
				})
			}
		}
	}
}
