package stored

import (
	"context"
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// newestStored is the highest format that testdata has.
const newestStored = 9

// allDueAfter is when all the work of an archive has come due, counted from its kill.
const allDueAfter = 70 * time.Minute

var keepAll = chronos.Retention{Age: -1, Count: -1}

func forEachFormat(t *testing.T, first int, test func(t *testing.T, a *archive)) {
	for format := first; format <= newestStored; format++ {
		t.Run(fmt.Sprint("format ", format), func(t *testing.T) {
			t.Parallel()
			a := unpack(t, fmt.Sprint("node-", format))
			if max(a.Level, 1) != format {
				t.Fatalf("the writer has stored format %d", a.Level)
			}
			test(t, a)
		})
	}
}

// open runs a test with a directory of the archive, a second after the writer's kill.
func (a *archive) open(t *testing.T, dir string, test func(r *rig.Node)) {
	t.Helper()
	rig.PassesDays(t)
	options := chronos.Options{Dir: a.path(dir), Node: "node", Retention: keepAll}
	rig.InMemoryWith(t, options, func(*chronos.Options) { time.Sleep(time.Until(a.At) + time.Second) }, test)
}

// carryOn runs a scheduler until the work of the archive must have ended, and checks that.
func (a *archive) carryOn(r *rig.Node) {
	r.T.Helper()
	p := a.succeed(r.T, r.Scheduler)
	r.Start()
	p.resumeItems(r.Scheduler)
	time.Sleep(allDueAfter)
	synctest.Wait()
	p.wantContinued(r.Scheduler)
	p.wantOwedBills(r.Scheduler)
}

// An entry of the log must mean what it meant to its writer. With the rules of a later format, work that has succeeded
// would run again.
func TestDirectories(t *testing.T) {
	for name, prepare := range map[string]func(*testing.T, *archive){
		"as killed": func(*testing.T, *archive) {},
		"state behind the log": func(t *testing.T, a *archive) {
			must(t, os.RemoveAll(a.path("node", "state")))
			must(t, os.Rename(a.path("earlier-state"), a.path("node", "state")))
		},
		"without state": func(t *testing.T, a *archive) { must(t, os.RemoveAll(a.path("node", "state"))) },
	} {
		t.Run(name, func(t *testing.T) {
			forEachFormat(t, 1, func(t *testing.T, a *archive) {
				prepare(t, a)
				a.open(t, "node", func(r *rig.Node) {
					wantCurrentFormat(r.T, r.Scheduler)
					a.wantWhole(r.T, r.Scheduler)
					// A rebuild from the log would hide that the state cannot be read.
					if _, err := os.Stat(a.path("node", "quarantine")); err == nil && name != "without state" {
						r.T.Errorf("the state was set aside: %s", r.Status().Recovered)
					}
					r.StopFor(0)
					a.wantWhole(r.T, r.Scheduler)
					a.carryOn(r)
				})
			})
		})
	}
}

// Format 1 has no backups.
func TestBackups(t *testing.T) {
	forEachFormat(t, 2, func(t *testing.T, a *archive) {
		a.open(t, "new", func(r *rig.Node) {
			backup, err := os.Open(a.path("backup"))
			r.Must(err)
			defer backup.Close()
			r.Must(r.RestoreWith(r.Ctx, backup, chronos.RestoreOptions{CarryOn: true}))
			wantCurrentFormat(r.T, r.Scheduler)
			a.wantWhole(r.T, r.Scheduler)
			a.carryOn(r)
		})
	})
}

// All nodes of a cluster of format 8 restart with this release. The node c has missed most of the log.
func TestOldCluster(t *testing.T) {
	a := unpack(t, "cluster-8")
	rig.PassesMinutes(t)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(a.At) + time.Second)
		c := rig.NewCluster(t, "a", "b", "c")
		c.Dir = a.folder
		c.Change = func(o *chronos.Options) { o.Retention = keepAll }
		c.Open(c.Names...)
		defer c.CloseAll()
		for _, s := range c.Nodes {
			wantCurrentFormat(t, s)
			must(t, s.Sync(context.Background()))
			a.wantWhole(t, s)
		}
		c.CloseAll()

		time.Sleep(allDueAfter) // an hour is cheaper while no node runs
		c.Open(c.Names...)
		p := a.succeed(t, c.Nodes["a"], c.Nodes["b"], c.Nodes["c"])
		for _, name := range c.Names {
			c.Run(name)
		}
		p.resumeItems(c.LeaderNode())
		time.Sleep(2 * time.Minute)
		for _, s := range c.Nodes {
			p.wantContinued(s)
		}
		p.wantOwedBills(c.LeaderNode())
	})
}
