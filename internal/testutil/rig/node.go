package rig

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/sparse"
)

// Node is a scheduler on a fake clock, with a record of what it ran.
type Node struct {
	*chronos.Scheduler
	T    *testing.T
	Opts chronos.Options // with which Open opens it
	Ctx  context.Context // never ends
	end  func() error    // ends Run; nil while it does not run

	mu    sync.Mutex
	calls []chronos.Execution
	times []time.Time

	closeErr error // that the test has taken from StopWithError
}

// InMemory runs a test with an open scheduler that keeps nothing on disk. The fake clock
// begins at Epoch.
func InMemory(t *testing.T, opts chronos.Options, test func(r *Node)) {
	t.Helper()
	InMemoryWith(t, opts, func(*chronos.Options) {}, test)
}

// InMemoryWith runs a test with one scheduler on a fake clock, in memory unless opts.Dir is set.
// adjust changes the options inside the synctest bubble, where channels and servers must be
// created.
func InMemoryWith(t *testing.T, opts chronos.Options, adjust func(*chronos.Options), test func(r *Node)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		if opts.Dir == "" {
			opts.InMemory = true
		}
		adjust(&opts)
		r := &Node{T: t, Opts: opts, Ctx: context.Background()}
		r.Open()
		test(r)
		r.Stop()
	})
}

// OnDisk is InMemory with a directory, so that the test can open the scheduler again.
func OnDisk(t *testing.T, opts chronos.Options, test func(r *Node)) {
	t.Helper()
	opts.Dir = t.TempDir()
	InMemory(t, opts, test)
}

// Open opens the scheduler with Opts.
func (r *Node) Open() {
	r.T.Helper()
	if r.Opts.Logger == nil {
		r.Opts.Logger = Quiet
	}
	s, err := New(r.T, r.Opts)
	if err != nil {
		r.T.Fatalf("New: %v", err)
	}
	r.Scheduler, r.closeErr = s, nil
	r.T.Cleanup(func() { _ = s.Close() })
}

// Start calls Run and returns when everything that is due has begun.
func (r *Node) Start() {
	r.T.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	s := r.Scheduler
	go func() { done <- s.Run(ctx) }()
	r.end = func() error {
		cancel()
		return <-done
	}
	synctest.Wait()
}

// EndRun ends Run and returns its error, nil if it does not run.
func (r *Node) EndRun() error {
	end := r.end
	r.end = nil
	if end == nil {
		return nil
	}
	return end()
}

// StopRun ends Run and fails the test if it returns an error.
func (r *Node) StopRun() {
	r.T.Helper()
	if err := r.EndRun(); err != nil {
		r.T.Errorf("Run: %v", err)
	}
}

// Stop ends Run and closes the scheduler.
func (r *Node) Stop() {
	r.T.Helper()
	r.StopRun()
	if err := r.Close(); err != nil && r.closeErr == nil {
		r.T.Errorf("Close: %v", err)
	}
}

// StopWithError is Stop for a Close that must fail, and returns its error.
func (r *Node) StopWithError() error {
	r.T.Helper()
	r.StopRun()
	if r.closeErr = r.Close(); r.closeErr == nil {
		r.T.Error("Close has not failed")
	}
	return r.closeErr
}

// StopFor stops the scheduler for some time and opens it again. The test has to register
// its handlers again.
func (r *Node) StopFor(d time.Duration) {
	r.T.Helper()
	r.Stop()
	time.Sleep(d)
	r.Open()
}

// Crash opens a second scheduler on a copy of the directory: what the next process finds if
// this one is killed now. This one goes on until the test ends.
func (r *Node) Crash() *Node {
	r.T.Helper()
	synctest.Wait()
	dir := r.T.TempDir()
	if err := sparse.CopyDir(r.Opts.Dir, dir); err != nil {
		r.T.Fatal(err)
	}
	opts := r.Opts
	opts.Dir = dir
	out := &Node{T: r.T, Opts: opts, Ctx: r.Ctx}
	out.Open()
	return out
}

// AdvanceTo sleeps until a time as in At, and returns when everything that is due has begun.
func (r *Node) AdvanceTo(clock string) {
	r.T.Helper()
	d := time.Until(At(clock))
	if d < 0 {
		r.T.Fatalf("it is past %s: %s", clock, time.Now().UTC())
	}
	time.Sleep(d)
	synctest.Wait()
}

// MustPut puts a job, by default with the ID "job" and the handler "h".
func (r *Node) MustPut(j chronos.Job) chronos.Job {
	r.T.Helper()
	if j.ID == "" {
		j.ID = "job"
	}
	if j.Handler == "" && j.Webhook == nil {
		j.Handler = "h"
	}
	got, err := r.Put(r.Ctx, j)
	if err != nil {
		r.T.Fatalf("Put %s: %v", j.ID, err)
	}
	return got
}

// MustGet returns a job.
func (r *Node) MustGet(id string) chronos.Job {
	r.T.Helper()
	j, err := r.Get(r.Ctx, id)
	if err != nil {
		r.T.Fatalf("Get %s: %v", id, err)
	}
	return j
}

// Must fails the test if err is not nil.
func (r *Node) Must(err error) {
	r.T.Helper()
	if err != nil {
		r.T.Fatal(err)
	}
}

// MustTrigger triggers a job.
func (r *Node) MustTrigger(id string, req chronos.TriggerRequest) chronos.Execution {
	r.T.Helper()
	x, err := r.Trigger(r.Ctx, id, req)
	if err != nil {
		r.T.Fatalf("Trigger %s: %v", id, err)
	}
	return x
}

// MustExecution returns an execution.
func (r *Node) MustExecution(id string) chronos.Execution {
	r.T.Helper()
	x, err := r.Execution(r.Ctx, id)
	if err != nil {
		r.T.Fatalf("Execution %s: %v", id, err)
	}
	return x
}

// MustHandle registers a handler under the name "h", and records its calls.
func (r *Node) MustHandle(h chronos.Handler) {
	r.T.Helper()
	r.MustHandleAs("h", h)
}

// MustHandleAs registers h as the handler with this name, or fails the test. It records the
// execution and the time of each call.
func (r *Node) MustHandleAs(name string, h chronos.Handler) {
	r.T.Helper()
	err := r.Handle(name, func(ctx context.Context, x chronos.Execution) error {
		r.mu.Lock()
		r.calls = append(r.calls, x)
		r.times = append(r.times, time.Now())
		r.mu.Unlock()
		return h(ctx, x)
	})
	if err != nil {
		r.T.Fatalf("Handle: %v", err)
	}
}

// Calls lists with which executions handlers were called so far.
func (r *Node) Calls() []chronos.Execution {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.calls)
}

// CallTimes lists when handlers were called, in the order of Calls.
func (r *Node) CallTimes() []time.Time {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.times)
}

// ForgetCalls empties Calls and CallTimes.
func (r *Node) ForgetCalls() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calls, r.times = nil, nil
}

// StartText returns CallTimes as text.
func (r *Node) StartText() string {
	var out []string
	for _, t := range r.CallTimes() {
		out = append(out, ClockText(t))
	}
	return strings.Join(out, " ")
}

// Ledger lists a job's records, oldest first.
func (r *Node) Ledger(job string) []chronos.Execution {
	r.T.Helper()
	synctest.Wait()
	var out []chronos.Execution
	for x, err := range r.Executions(r.Ctx, chronos.Query{Job: job}) {
		if err != nil {
			r.T.Fatalf("Executions: %v", err)
		}
		out = append(out, x)
	}
	slices.Reverse(out)
	return out
}

// LedgerText returns Ledger as text, a line for each record.
func (r *Node) LedgerText(job string) []string {
	r.T.Helper()
	var out []string
	for _, x := range r.Ledger(job) {
		out = append(out, RecordText(x))
	}
	return out
}

// WantLedger compares the records of "job", oldest first, with lines as in RecordText.
func (r *Node) WantLedger(want ...string) {
	r.T.Helper()
	WantSame(r.T, "ledger", r.LedgerText("job"), want)
}

// WantStarts compares StartText.
func (r *Node) WantStarts(want string) {
	r.T.Helper()
	if got := r.StartText(); got != want {
		r.T.Errorf("starts:\n got %s\nwant %s", got, want)
	}
}

// CountRecords returns how many records a job has.
func (r *Node) CountRecords(job string) int {
	r.T.Helper()
	return len(r.Ledger(job))
}
