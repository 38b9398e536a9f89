package faults

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/test/faults/trap"
)

// childEnv carries a childConfig to the child, and tells it that it is one.
const childEnv = "CHRONOS_FAULTS_CHILD"

// childConfig says what a child process is to do.
type childConfig struct {
	Dir     string
	Journal string // outside of Dir
	Dump    string // where to leave what was found
	Log     string // what the library logs; appended
	Mode    string // modeWork or modeCheckOnly
	Seed    uint64
	Life    uint64 // set by start, so that a restarted child does not repeat its choices

	NoSync   bool // control: nothing is fsynced
	AckEarly bool // control: answers are given before the write
	HoldBack bool // every flush holds records back, as under load
	Fill     int  // size of the descriptions of edited jobs, to grow the log

	Batch  bool // define a BatchQueue; in modeWork, also enqueue its items
	Sticks bool // the state machine waits for ever, once the file stickFile(Dir) exists
	Items  int  // how many modeShortages enqueues

	Cluster *nodeConfig // not nil: be a node of a cluster, and do what the parent orders
}

const (
	modeWork      = "work"      // dump, then run and change jobs until told to stop
	modeCheckOnly = "look"      // dump, see if writing works, close
	modeShortages = "shortages" // enqueue while file descriptors come and go, and check the result
)

// What a parent tells a working child. Both stop the changes and wait until
// nothing is unfinished.
const (
	orderStop   = "stop"   // then close and exit
	orderSettle = "settle" // then wait to be killed
)

// exitRefused: New answered with an error, which is on stdout.
const exitRefused = 3

// refusal is what New said.
type refusal struct {
	Text                   string
	Corrupt, Full, Stopped bool
}

// childMain is the main function of the process that a test starts in order to kill it. It runs a
// single scheduler or a cluster node, as configJSON says, and returns the exit code.
func childMain(configJSON string) int {
	var cfg childConfig
	if err := json.Unmarshal([]byte(configJSON), &cfg); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 2
	}
	rec, err := openRecorder(cfg.Journal)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 2
	}
	c := &child{cfg: cfg, journal: rec, rng: rand.New(rand.NewPCG(cfg.Seed, cfg.Life))}
	if cfg.Cluster != nil {
		rec.node = cfg.Cluster.Node
		return c.runNode()
	}
	if cfg.Mode == modeShortages {
		return c.runWithShortages()
	}
	return c.run()
}

type child struct {
	cfg       childConfig
	journal   *recorder
	scheduler *chronos.Scheduler
	mu        sync.Mutex
	rng       *rand.Rand
	calls     int
	trap      trap.Trap
	batch     *chronos.TypedJob[string] // nil without cfg.Batch
}

func (c *child) random(n int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rng.IntN(n)
}

func (c *child) nextCallID() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls++
	return fmt.Sprintf("%d-%d", os.Getpid(), c.calls)
}

func (c *child) logger() *slog.Logger {
	f, err := os.OpenFile(c.cfg.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(f, nil)).With("pid", os.Getpid())
}

// newScheduler opens a scheduler that takes snapshots all the time, so that faults find one under way.
func (c *child) newScheduler(options chronos.Options) (*chronos.Scheduler, error) {
	options.Probes = &chronos.Probes{}
	testhook.Of(&options).Raft = func(node *raftfsm.Config) {
		if c.cfg.Sticks {
			c.makeSticky(node)
		}
		node.NoSync, node.HoldBackAlways = c.cfg.NoSync, c.cfg.HoldBack
		c.trap.Install(node)
		node.SnapshotThreshold, node.SnapshotInterval = 60, 150*time.Millisecond
		if c.cfg.Cluster != nil {
			node.SnapshotThreshold, node.SnapshotInterval = c.cfg.Cluster.Snapshot, time.Second
		}
	}
	s, err := chronos.New(options)
	if err == nil && c.cfg.Sticks {
		go c.supervise(s, options.Probes)
	}
	return s, err
}

// run opens a single scheduler, saves the state it finds to a file for the parent test, and returns
// an exit code. In between it either only checks that writing works, or runs a workload until it is
// stopped. Retention is unlimited (-1), because the test checks the whole history.
func (c *child) run() int {
	s, err := c.newScheduler(chronos.Options{
		Dir: c.cfg.Dir, Retention: chronos.Retention{Age: -1, Count: -1}, Logger: c.logger(), DrainTimeout: 2 * time.Second,
	})
	if err != nil {
		return reportRefusal(err)
	}
	c.scheduler = s
	if err := s.Handle("work", c.handle); err != nil {
		return fail("handle", err)
	}
	c.defineBatch()
	if err := c.dump(c.cfg.Dump); err != nil {
		return fail("dump", err)
	}
	c.journal.write(event{Kind: "open"})
	fmt.Println("ready")
	if c.cfg.Mode == modeCheckOnly {
		return c.checkAndClose()
	}
	return c.work()
}

func reportRefusal(err error) int {
	answer, _ := json.Marshal(refusal{
		Text: err.Error(), Corrupt: errors.Is(err, chronos.ErrCorrupt), Full: errors.Is(err, chronos.ErrDiskFull),
		Stopped: errors.Is(err, chronos.ErrStopped),
	})
	fmt.Println(string(answer))
	return exitRefused
}

func fail(what string, err error) int {
	fmt.Fprintf(os.Stderr, "%s: %v\n", what, err)
	return 1
}

// checkAndClose tries a few writes on a scheduler whose files the test may have damaged, closes it,
// and returns an exit code. ErrCorrupt and ErrStopped are proper reactions to damage, so it reports
// them apart from other failures.
func (c *child) checkAndClose() int {
	err := c.probe()
	closeErr := c.scheduler.Close()
	if err == nil {
		err = closeErr
	}
	if errors.Is(err, chronos.ErrCorrupt) || errors.Is(err, chronos.ErrStopped) {
		return reportRefusal(err)
	}
	if err != nil {
		return fail("using it after opening", err)
	}
	return 0
}

// probe puts, triggers and deletes a job.
func (c *child) probe() error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	p := &plan{Job: "probe", Work: work{Seq: c.nextCallID()}}
	if _, err := c.scheduler.Put(ctx, p.job()); err != nil {
		return err
	}
	if _, err := c.scheduler.Trigger(ctx, "probe", chronos.TriggerRequest{}); err != nil {
		return err
	}
	return c.scheduler.Delete(ctx, "probe")
}

// work runs the scheduler under a random workload until the parent test writes a line to standard
// input, or closes it. After a line, it lets all executions finish and saves the state to a file.
// Then it returns an exit code or, for orderSettle, waits to be killed.
func (c *child) work() int {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	runResult := make(chan error, 1)
	go func() { runResult <- c.scheduler.Run(ctx) }()
	workersCtx, stopWorkers := context.WithCancel(ctx)
	defer stopWorkers()
	var workers sync.WaitGroup
	c.startWorkers(workersCtx, &workers)
	order, err := bufio.NewReader(os.Stdin).ReadString('\n')
	if err != nil && err != io.EOF {
		return fail("stdin", err)
	}
	stopWorkers()
	workers.Wait()
	if order != "" {
		if err := c.bringToRest(); err != nil {
			return fail("settle", err)
		}
		if err := c.dump(c.cfg.Dump); err != nil {
			return fail("dump", err)
		}
	}
	if strings.TrimSpace(order) == orderSettle {
		fmt.Println("settled")
		select {} // the parent kills this process
	}
	cancel()
	if err := <-runResult; err != nil {
		return fail("run", err)
	}
	if err := c.scheduler.Close(); err != nil {
		return fail("close", err)
	}
	return 0
}

// settleLimit is how long whatever a crash left behind may stay unfinished.
const settleLimit = 60 * time.Second

// behind reports whether an instant of a job passed a while ago and has no row yet.
func behind(j chronos.Job) bool {
	return !j.State.NextDue.IsZero() && time.Since(j.State.NextDue) > toleratedLag
}

// catchUp polls until the scheduler is no longer behind with the due times of any job, and logs
// that time for the checker. It fails if ctx ends first.
func (c *child) catchUp(ctx context.Context) error {
	for {
		lateJob, now := "", time.Now()
		for j, err := range c.scheduler.Jobs(ctx, nil) {
			if err != nil {
				return fmt.Errorf("behind after %v: %s (%w)", settleLimit, lateJob, err)
			}
			if behind(j) {
				lateJob = j.ID
			}
		}
		if lateJob == "" {
			c.journal.writeCaughtUp(now)
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("behind after %v: %s", settleLimit, lateJob)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// bringToRest brings the scheduler to rest, so that the ledger can be checked: it waits until nothing
// missed is left to handle and the present work is done, pauses every job, and waits until only held work is unfinished.
func (c *child) bringToRest() error {
	ctx, cancel := context.WithTimeout(context.Background(), settleLimit)
	defer cancel()
	began := time.Now()
	if err := c.catchUp(ctx); err != nil {
		return err
	}
	if err := c.awaitEnds(ctx, began); err != nil {
		return err
	}
	if err := c.catchUp(ctx); err != nil { // the checker takes the lag at the pause from here
		return err
	}
	for j, err := range c.scheduler.Jobs(ctx, nil) {
		if err != nil {
			return err
		}
		if !j.State.Paused {
			c.loggedCall("pause", j.ID, nil, func(ctx context.Context, _ string, e *event) error {
				return c.scheduler.Pause(ctx, j.ID, "settling")
			})
		}
	}
	return c.awaitEnds(ctx, began.Add(settleLimit))
}

// unheld describes the unfinished executions that no pause holds, of those created before a time. It leaves out the
// backfills behind other executions, because a job that allows overlaps may never be idle.
func (c *child) unheld(ctx context.Context, before time.Time) (all []string, _ error) {
	var unfinished []chronos.Execution
	isBusy := map[string]bool{}
	for x, err := range c.scheduler.Executions(ctx, chronos.Query{Status: []chronos.Status{chronos.StatusPending, chronos.StatusRunning}}) {
		if err != nil {
			return nil, err
		}
		unfinished = append(unfinished, x)
		isBusy[x.Job] = isBusy[x.Job] || x.Waiting != chronos.WaitingOverlap
	}
	for _, x := range unfinished {
		if x.CreatedAt.Before(before) && x.Waiting != chronos.WaitingPaused && (!isWaitingBackfill(x) || !isBusy[x.Job]) {
			all = append(all, fmt.Sprintf("%s: %s for %q, attempt %d, ready in %v: %s", x.ID, x.Stage, x.Waiting, x.Attempt, time.Until(x.ReadyAt), x.Error))
		}
	}
	return all, nil
}

func isWaitingBackfill(x chronos.Execution) bool {
	return x.Origin == chronos.OriginBackfill && x.Waiting == chronos.WaitingOverlap
}

// awaitEnds polls until the executions that were created before a time have ended, or a pause holds them.
func (c *child) awaitEnds(ctx context.Context, before time.Time) error {
	for {
		open, err := c.unheld(context.WithoutCancel(ctx), before) // the list of an error must be whole
		if err != nil || len(open) == 0 {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%d are unfinished after %v:\n%s", len(open), settleLimit, strings.Join(open[:min(len(open), 30)], "\n"))
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// handle is the handler of all jobs. It writes the start and the end of each attempt to the
// journal, so that what ran is known from outside the library.
func (c *child) handle(ctx context.Context, x chronos.Execution) (err error) {
	var w work
	if err := json.Unmarshal(x.Payload, &w); err != nil {
		return chronos.Permanent(err)
	}
	e := event{Job: x.Job, Exec: x.ID, Attempt: x.Attempt, Token: x.FencingToken, Gen: x.Generation, Version: x.Version, Due: nanos(x.Due)}
	start, end := e, e
	start.Kind, end.Kind = "start", "end"
	c.journal.write(start)
	defer func() {
		end.Text = "ok"
		if err != nil {
			end.Text = err.Error()
		}
		if ctx.Err() != nil {
			end.Cause = context.Cause(ctx).Error()
		}
		c.journal.write(end)
	}()
	var done <-chan time.Time
	if !w.Hold { // with Hold, done stays nil and only ctx ends the attempt
		done = time.After(time.Duration(w.Min+c.random(w.Max-w.Min+1)) * time.Millisecond)
	}
	select {
	case <-done:
	case <-ctx.Done():
		return ctx.Err()
	}
	if c.random(100) < w.Fail { // a percentage
		return errors.New("told to fail")
	}
	return nil
}
