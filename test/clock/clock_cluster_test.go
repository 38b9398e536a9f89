package clock

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// A leader whose clock runs ahead plans for all. Then its clock is set back, or another
// node takes over. Before and after that each due time runs once, and in time.
func TestClusterClockAhead(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	for _, leave := range []bool{false, true} {
		t.Run(fmt.Sprint("the leader leaves: ", leave), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, clocks, log := rig.NewCluster(t, "a", "b", "c"), map[string]*testhook.Clock{}, &logText{}
				for _, name := range c.Names {
					clocks[name] = new(testhook.Clock)
				}
				c.Change = func(o *chronos.Options) { useClock(o, clocks[o.Node], log) }
				c.Open(c.Names...)
				for _, name := range c.Names {
					c.Run(name, "h")
				}
				defer c.CloseAll()
				clocks[c.Follower()].Set(20 * time.Second) // so the two followers cannot outvote the leader
				if _, err := c.LeaderNode().Put(t.Context(), chronos.Job{ID: "job", Handler: "h", Schedule: chronos.Every(time.Minute)}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(testlong.Size(time.Minute, 3*time.Minute))
				leader := c.Leader()
				clocks[leader].Set(24 * time.Hour)
				time.Sleep(testlong.Size(time.Minute, 3*time.Minute))
				if leave {
					c.Close(leader)
				} else {
					clocks[leader].Set(0)
				}
				back := time.Now()
				minutes := testlong.Size(4, 8)
				time.Sleep(time.Duration(minutes) * time.Minute)

				ran, after := map[time.Time]int{}, 0
				for _, s := range c.Starts() {
					if ran[s.Due]++; ran[s.Due] > 1 {
						t.Errorf("%s ran twice", rig.ClockText(s.Due))
					}
					if s.Due.After(back) && s.Due.Before(time.Now()) {
						after++
					}
				}
				if after < minutes-2 || after > minutes {
					t.Errorf("%d of the %d due times after the correction have run", after, minutes)
				}
				if n := log.count("the clock had run ahead"); n != 1 {
					t.Errorf("logged %d times:\n%s", n, log)
				}
			})
		})
	}
}

// A job that is put, and run, by a node whose clock is ahead goes by the leader's clock.
func TestClusterClockOfAnotherNodeAhead(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	synctest.Test(t, func(t *testing.T) {
		c, ahead, log := rig.NewCluster(t, "a", "b", "c"), "", &logText{}
		clocks := map[string]*testhook.Clock{}
		for _, name := range c.Names {
			clocks[name] = new(testhook.Clock)
		}
		c.Change = func(o *chronos.Options) { useClock(o, clocks[o.Node], log) }
		c.Open(c.Names...)
		for _, name := range c.Names {
			c.Run(name, "h")
		}
		defer c.CloseAll()
		for _, name := range c.Names {
			if name != c.Leader() {
				ahead = name
			}
		}
		clocks[ahead].Set(24 * time.Hour)
		for _, j := range []chronos.Job{
			{ID: "cron", Handler: "h", Schedule: chronos.Cron("* * * * *")}, {ID: "after", Handler: "h", Schedule: chronos.After(time.Minute)},
		} {
			if _, err := c.Nodes[ahead].Put(t.Context(), j); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Minute)
		ran := map[string]int{}
		for _, s := range c.Starts() {
			ran[s.Job]++
		}
		if ran["cron"] < 9 || ran["after"] < 4 {
			t.Errorf("executions in ten minutes: %v", ran)
		}
		if n := log.count("the clock of another node runs ahead"); n != 1 {
			t.Errorf("logged %d times:\n%s", n, log)
		}
	})
}
