//go:build campaign

package upgrade

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/ledgercheck"
	"github.com/chronos-go/chronos/store"
	"github.com/chronos-go/chronos/test/faults/trap"
)

var (
	crowdJobs  = flag.Int("crowd", 3_000, "jobs that are due at once in TestKillInMigration")
	crowdNodes = flag.Int("crowd-nodes", 1, "processes of TestKillInMigration: 1 or 3")
)

// crowdTries is how often the kill may miss the middle, as it does when a busy machine changes the leader.
const crowdTries = 5

// The older program dies with a crowd under way. This one takes over, raises the feature level to 6, and dies as the
// leader when only some of the jobs have their new form. Each due time has one record, and each job goes on.
func TestKillInMigration(t *testing.T) {
	older, _ := programs(t)
	if olderKnows(t, 6) { // its jobs would need no migration
		older = program(t, releaseOfLevel5)
	}
	newer := program(t, "", "holdback")
	for range crowdTries {
		if killInMigration(newCluster(t, []string{"a", "b", "c"}[:*crowdNodes]...), older, newer) {
			return
		}
	}
	t.Fatal("the kill came only before or after the middle: this test proves nothing")
}

// killInMigration reports whether the kill has met the middle. It checks the outcome in any case.
func killInMigration(c *cluster, older, newer string) (inMiddle bool) {
	for _, n := range c.names {
		c.start(n, older)
	}
	for _, n := range c.names {
		c.awaitReady(n)
	}
	const sampleSize, executionPerPut = 500, 4 // an execution with its output costs about four puts
	c.awaitLeader()
	began := time.Now()
	c.putMany(sampleSize, func(i int) chronos.Job { return chronos.Job{ID: fmt.Sprint("sample/", i), Handler: "work"} })
	period := trap.Period(*crowdJobs, time.Since(began)*executionPerPut*time.Duration(*crowdJobs)/sampleSize)
	c.t.Logf("%d jobs are due every %v", *crowdJobs, period)
	c.insist("a", order{Op: "put", Job: chronos.Job{ID: "held", Handler: "hold", Schedule: chronos.Every(period)}})
	c.putMany(*crowdJobs, func(i int) chronos.Job {
		return chronos.Job{ID: trap.JobID(i), Handler: "work", Schedule: chronos.Every(period)}
	})
	begin := time.Now()
	c.awaitLedger("a", trap.JobID(0), "a record", func(rows []chronos.Execution) bool { return len(rows) > 0 })
	for _, n := range c.names {
		c.restart(n, newer, syscall.SIGKILL)
	}

	c.awaitAttempt("held") // it keeps its old records
	leader := c.awaitLeader()
	stopped, err := c.ask(leader, order{Op: "stop mid migration"})
	c.stop(leader, syscall.SIGKILL)
	killed := time.Now()
	c.t.Logf("killed %s at %+v, error %v", leader, stopped.Census, err)
	c.start(leader, newer)
	c.awaitReady(leader)

	end := time.Now().Add(time.Second) // further than the scheduler looks ahead, so each job must fire again
	for _, n := range c.names {
		for job, rows := range c.awaitCrowd(n, end) {
			c.checkCrowdJob(job, rows, period, begin)
			if job == stopped.Census.Witness && stopped.Census.MidMigration() {
				inMiddle = slices.ContainsFunc(rows, func(x chronos.Execution) bool {
					return x.Due.UnixNano() == stopped.Census.Due && x.CreatedAt.After(killed)
				})
			}
		}
	}
	c.awaitAttempt("held")
	held := c.insist("a", order{Op: "ledger", Jobs: []chronos.Job{{ID: "held"}}}).Rows
	if ran := slices.DeleteFunc(held, func(x chronos.Execution) bool { return x.Attempt == 0 }); len(ran) != 1 {
		c.t.Fatalf("the first execution of held never ends, but %d have started: %+v", len(ran), ran)
	}
	for _, n := range c.names {
		c.stop(n, syscall.SIGKILL)
		c.verify(n)
	}
	if reasons, _ := filepath.Glob(filepath.Join(c.dir, "*", "quarantine", "*", "WHY*")); len(reasons) > 0 {
		why, _ := os.ReadFile(reasons[0])
		c.t.Fatalf("a state was rebuilt, which the ledger does not show: %s", why)
	}
	return inMiddle
}

// verify compares the pages of a node that is down with its records. The ledger does not show an entry too many.
func (c *cluster) verify(node string) {
	c.t.Helper()
	s, err := store.Open(store.Options{Dir: filepath.Join(c.dir, node)})
	if err == nil {
		err = errors.Join(s.Verify(c.t.Context()), s.Close())
	}
	if err != nil {
		c.t.Fatalf("node %s: %v", node, err)
	}
}

// putMany puts n jobs.
func (c *cluster) putMany(n int, job func(i int) chronos.Job) {
	c.t.Helper()
	var jobs []chronos.Job
	for i := range n {
		jobs = append(jobs, job(i))
	}
	for part := range slices.Chunk(jobs, 1_000) {
		c.insist("a", order{Op: "put all", Jobs: part})
	}
}

// insist repeats an order that fails, as it may while a busy cluster has no leader.
func (c *cluster) insist(node string, o order) line {
	c.t.Helper()
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		l, err := c.ask(node, o)
		if err == nil {
			return l
		}
		if time.Since(began) > patience {
			c.t.Fatalf("%s on %s: %v\n%s", o.Op, node, err, c.logOf(node))
		}
	}
}

// awaitAttempt waits until a process runs an attempt of a job.
func (c *cluster) awaitAttempt(job string) {
	c.t.Helper()
	runs := func(node string) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.nodes[node].held[job] > 0
	}
	for began := time.Now(); !slices.ContainsFunc(c.names, runs); time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > patience {
			c.t.Fatalf("%s does not run", job)
		}
	}
}

// awaitLeader returns the node that leads, or is alone.
func (c *cluster) awaitLeader() string {
	c.t.Helper()
	for began := time.Now(); time.Since(began) < patience; time.Sleep(100 * time.Millisecond) {
		for _, n := range c.names {
			if st := c.insist(n, order{Op: "status"}).Status; st.Ready && (st.Leading || len(c.names) == 1) {
				return n
			}
		}
	}
	c.t.Fatal("no node leads")
	return ""
}

// awaitCrowd waits until each job of the crowd has started for a due time after end, and returns their ledgers.
func (c *cluster) awaitCrowd(node string, end time.Time) map[string][]chronos.Execution {
	c.t.Helper()
	ledgers := map[string][]chronos.Execution{}
	isAfterEnd := func(x chronos.Execution) bool { return x.Due.After(end) && x.Attempt > 0 }
	var open []chronos.Job
	for i := range *crowdJobs {
		open = append(open, chronos.Job{ID: trap.JobID(*crowdJobs - 1 - i)}) // the last job fires last
	}
	for progress, count := time.Now(), 1; len(open) > 0; {
		for _, job := range open[:count] {
			delete(ledgers, job.ID)
		}
		for _, x := range c.insist(node, order{Op: "ledger", Jobs: open[:count]}).Rows {
			ledgers[x.Job] = append(ledgers[x.Job], x)
		}
		before := len(open)
		open = slices.DeleteFunc(open, func(j chronos.Job) bool { return slices.ContainsFunc(ledgers[j.ID], isAfterEnd) })
		switch {
		case len(open) < before:
			progress, count = time.Now(), min(500, len(open))
		case time.Since(progress) > 3*patience:
			c.t.Fatalf("%s does not run any more:\n%s", open[0].ID, c.logOf(node))
		default:
			count = 1
			time.Sleep(100 * time.Millisecond)
		}
	}
	return ledgers
}

// checkCrowdJob checks that each due time from begin to the newest record has one record.
func (c *cluster) checkCrowdJob(job string, rows []chronos.Execution, period time.Duration, begin time.Time) {
	c.t.Helper()
	first, last := begin.UnixNano(), int64(0)
	var records []ledgercheck.Record
	for _, x := range rows {
		r := ledgercheck.Record{ID: x.ID, Generation: x.Generation, Version: x.Version, Due: x.Due.UnixNano(), Count: x.Count, Text: x.Due}
		if !x.RangeTo.IsZero() {
			r.To = x.RangeTo.UnixNano()
		}
		records, first, last = append(records, r), min(first, r.Due), max(last, r.Due, r.To)
	}
	var due []int64
	for at := last - last%int64(period); at >= first; at -= int64(period) {
		due = append(due, at)
	}
	expected := ledgercheck.NewGeneration(1)
	expected.Require(due, nil)
	ledgercheck.Check([]*ledgercheck.Generation{expected}, records, func(_ int64, format string, args ...any) {
		c.t.Fatalf("%s: %s", job, fmt.Sprintf(format, args...))
	})
}
