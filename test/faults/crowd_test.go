package faults

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/store"
	"github.com/chronos-go/chronos/test/faults/trap"
)

var (
	crowdJobs   = flag.Int("crowd", 0, "jobs that are due at once in the tests of a crowd, at least 3000; 0 skips them")
	crowdFaults = flag.Int("crowd-faults", 2, "faults in the middle of a crowd")
)

const (
	// crowdPatience is how long a step with a crowd may take. Only a scheduler that is stuck needs it.
	crowdPatience = 5 * time.Minute
	// crowdTries is how often a fault may miss the middle, as it does when a busy machine changes the leader.
	crowdTries = 5
	// crowdTail is how many jobs are left to the log entries in which a trap springs. One entry fires up to 1,200.
	crowdTail = 2_500
	// flushInterval is the longest time between a commit and its flush.
	flushInterval = 4 * time.Second
)

// crowd is a campaign with many jobs that are due at once. Its faults come while they fire.
type crowd struct {
	*cluster
	rng    *rand.Rand
	period time.Duration
	calls  *callers
	fault  func(*member) (at int64) // ends the process of a member
	hits   []hit
}

// hit is a fault, with the state in which it found the node.
type hit struct {
	trap.Census
	at int64
}

// runCrowd runs the campaign on the clusters that begin returns, until its faults have met the middle.
func runCrowd(t *testing.T, begin func(*crowd)) {
	t.Helper()
	if *crowdJobs == 0 {
		t.Skip("the campaigns of test/Makefile run it")
	}
	rng := random(t)
	for range crowdTries {
		c := &crowd{cluster: prepare(t, 200), rng: rng}
		c.fault = c.kill
		begin(c)
		if c.run() {
			return
		}
	}
	t.Fatal("the faults came only before or after the middle: this test proves nothing")
}

// alone makes the first member a scheduler without a cluster, and drops the others.
func (c *crowd) alone() {
	c.members = c.members[:1]
	c.members[0].cfg.Cluster.Peers = nil
}

func (c *crowd) kill(m *member) (at int64) {
	m.kill(m.process(), "leader")
	return time.Now().UnixNano()
}

// run reports whether the faults have met the middle. It checks the outcome in any case.
func (c *crowd) run() bool {
	c.openAll()
	c.choosePeriod()
	c.calls.plans = crowdPlans(*crowdJobs, c.period)
	c.calls.putAll()
	c.awaitCrowdAfter(time.Now())
	for i := 0; len(c.hits) < *crowdFaults && i < *crowdFaults+crowdTries; i++ {
		c.strike()
	}
	k := c.finish()
	var inMiddle []bool
	for _, h := range c.hits {
		firedLater := func(r rowDump) bool { return r.Due == h.Due && r.Created > h.at }
		met := h.Witness != "" && slices.ContainsFunc(k.dump.Jobs[h.Witness].Rows, firedLater)
		c.t.Logf("fault at %s, in the middle: %v, %+v", clock(h.at), met, h.Census)
		inMiddle = append(inMiddle, met)
	}
	return slices.Contains(inMiddle, true)
}

func (c *crowd) revive(m *member) {
	if err := m.ready(m.launch()); err != nil {
		c.t.Fatal(err)
	}
}

// choosePeriod measures the machine with puts of jobs that have no schedule, and chooses a period in which it can
// about work off the crowd.
func (c *crowd) choosePeriod() {
	const share = 4
	var sample []*plan
	for i := range *crowdJobs / share {
		sample = append(sample, &plan{Job: fmt.Sprint("sample/", i)})
	}
	c.calls = newCallers(c.cluster, sample)
	c.awaitReady()
	began := time.Now()
	c.calls.putAll()
	c.period = trap.Period(*crowdJobs, share*time.Since(began))
	c.t.Logf("%d jobs are due every %v", *crowdJobs, c.period)
}

// crowdPlans returns the crowd. Most of its jobs have OverlapSkip, and some run for longer than a period.
func crowdPlans(n int, period time.Duration) []*plan {
	kinds := []plan{
		{}, {Work: work{Max: 20}}, {Misfire: chronos.MisfireSkip}, {AtMostOnce: true, Work: work{Max: 20}},
		{}, {Overlap: chronos.OverlapBufferOne}, {Overlap: chronos.OverlapAllowAll, Misfire: chronos.MisfireAll}, {Work: work{Max: 1_700}},
	}
	out := make([]*plan, n)
	for i := range out {
		p := kinds[i%len(kinds)]
		p.Job, p.Every = trap.JobID(i), int64(period)
		out[i] = &p
	}
	return out
}

// awaitCrowdAfter waits until no job has a next due time up to a moment. Unlike "no job is behind", an overloaded
// scheduler gets there, too.
func (c *crowd) awaitCrowdAfter(moment time.Time) {
	var a answer
	for began := time.Now(); time.Since(began) < crowdPatience; time.Sleep(c.period / 10) {
		var err error
		if a, err = c.members[0].ask(order{Op: opDueBy, To: moment.UnixNano()}); err == nil && a.Count == 0 {
			return
		}
	}
	c.t.Fatalf("%d jobs are not scheduled any more (%s)", a.Count, a.Err)
}

// strike breaks the leader in the middle of a crowd, and starts it again.
func (c *crowd) strike() {
	m := c.awaitReady()
	a, err := m.ask(order{Op: opTrap, Aim: trap.Aim{Jobs: 1 + c.rng.IntN(*crowdJobs-crowdTail)}})
	if err != nil {
		if c.t.Logf("the trap has not sprung: %v", err); m.process() == nil {
			c.t.Fatalf("node %s has ended by itself", m.name())
		}
		return
	}
	if *crowdJobs > store.MaxCells && c.rng.IntN(3) > 0 {
		awaitLargeFlush(m.cfg.Dir)
	}
	time.Sleep(time.Duration(c.rng.IntN(100)) * time.Millisecond)
	c.hits = append(c.hits, hit{*a.Census, c.fault(m)})
	m.cfg.HoldBack = c.rng.IntN(2) == 0
	c.revive(m)
}

// awaitLargeFlush waits until a flush writes a redo file, for at most flushInterval.
func awaitLargeFlush(dir string) {
	began := time.Now()
	for ; time.Since(began) < flushInterval; time.Sleep(5 * time.Millisecond) {
		files, _ := filepath.Glob(filepath.Join(dir, "state", "*", "REDO*"))
		for _, path := range files {
			if info, err := os.Stat(path); err == nil && info.Size() > 0 && info.ModTime().After(began) {
				return
			}
		}
	}
}

// finish lets each job fire once more, brings all to rest, and checks the ledger and the directories.
func (c *crowd) finish() *checker {
	fired := time.Now().Add(max(c.period, toleratedLag)) // also further than the scheduler looks ahead
	c.awaitCrowdAfter(fired)
	c.rec.writeCaughtUp(time.Now().Add(min(0, time.Until(fired.Add(toleratedLag)))))
	c.pauseAll(crowdPatience)
	c.rec.write(event{Kind: "paused"})
	c.eventually("nothing is unfinished", crowdPatience, func() bool {
		n, err := c.count(opUnfinished)
		return err == nil && n == 0
	})
	journal, err := readJournal(c.journal())
	if err != nil {
		c.t.Fatal(err)
	}
	const anyPace = time.Hour // a crowd may overload the machine
	k := checkCluster(journal, c.dumps(), anyPace)
	for _, o := range k.nodes.overlaps { // a fault revokes all attempts of its node, also those that overlapped before it
		if _, revokedAt := ledgerEnd(k.dump.Jobs[o.older.start.Job], o.older); revokedAt > o.newer.start.T {
			k.fault("double", o.older.start.Job, o.newer.start.T, "the older attempt was revoked only at %s: %s", clock(revokedAt), o)
		}
	}
	if len(k.violations) > 0 {
		c.t.Fatalf("%d violations\n%s", len(k.violations), k.report())
	}
	c.t.Log(c.figures(k))
	c.stop()
	for _, m := range c.members {
		checkNotRebuilt(c.t, m.cfg)
		c.verify(m)
		c.t.Logf("node %s has completed %d flushes of several parts at a start", m.name(), largeFlushesCompleted(m.cfg.Log))
	}
	return k
}

// verify checks the pages and the due index of a node that is down. The ledger does not show an entry too many.
func (c *crowd) verify(m *member) {
	// The store maps its files. On a disk that this process serves, a page fault would wait for the process itself.
	dir := c.t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(m.cfg.Dir)); err != nil {
		c.t.Fatal(err)
	}
	s, err := store.Open(store.Options{Dir: dir})
	if err != nil {
		c.t.Fatal(err)
	}
	defer s.Close()
	err = s.View(func(r *store.Reader) error {
		return r.Due(0, func(e store.DueEntry) (bool, error) {
			if e.Kind == store.DueTick {
				return false, fmt.Errorf("the paused job %s is due at %s", e.Job, clock(e.At))
			}
			return true, nil
		})
	})
	if err := errors.Join(err, s.View(checkJobsAreFree), s.Verify(c.t.Context())); err != nil {
		c.t.Fatalf("node %s: %v", m.name(), err)
	}
}

// checkJobsAreFree returns an error if a job of the crowd looks busy. All its due times would have records, but none would run.
func checkJobsAreFree(r *store.Reader) error {
	for i := range *crowdJobs {
		job := trap.JobID(i)
		var isHeld bool
		err := r.Executions(job, "", func(_ string, x *store.Execution) (bool, error) {
			isHeld = x.Wait == store.Wait_WAIT_PAUSE
			return !isHeld, nil
		})
		if err != nil {
			return err
		}
		if isHeld { // by the last pause
			continue
		}
		state, stateErr := r.Schedule(job)
		lock, lockErr := r.Lock(job)
		if err := errors.Join(stateErr, lockErr); err != nil {
			return err
		}
		if lock != nil || state.GetActive() > 0 || len(state.GetBuffer()) > 0 {
			return fmt.Errorf("%s has ended, but has the lock {%v} and the state {%v}", job, lock, state)
		}
	}
	return r.Active("", "", "", func(job, exec string, _ *store.Active) (bool, error) {
		if x, err := r.Execution(job, exec); err != nil || x.GetWait() == store.Wait_WAIT_PAUSE {
			return true, err
		}
		return false, fmt.Errorf("%s of %s has ended, but is listed as active", exec, job)
	})
}

// largeFlushesCompleted counts the starts in a log that found a flush unfinished which no single transaction takes.
func largeFlushesCompleted(log string) (n int) {
	text, _ := os.ReadFile(log)
	for _, match := range regexp.MustCompile(`completing a write.* count=(\d+)`).FindAllSubmatch(text, -1) {
		changes, _ := strconv.Atoi(string(match[1]))
		n += btoi(changes >= store.MaxCells)
	}
	return n
}

// TestKillInCrowd: each due time has one record, each job goes on, and no attempts overlap that must not, when the
// process dies in the middle of a crowd.
func TestKillInCrowd(t *testing.T) {
	t.Parallel()
	runCrowd(t, (*crowd).alone)
}

// TestClusterCrowd: what TestKillInCrowd shows holds when a cluster loses its leader there, too.
func TestClusterCrowd(t *testing.T) {
	runCrowd(t, func(*crowd) {})
}
