package main

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
)

// trickleCases lists the benchmarks of a steady, moderate load, under which log entries and snapshots cost more than
// the executions.
func trickleCases() []bench {
	return []bench{
		{name: "trickle", about: "300 items a second with 1 KiB each: the cost of one", mainFigure: "cpu",
			engines: []engine{
				{name: "chronos", run: func(c *child) error { return c.measureTrickle(1) }},
				{name: "chronos-three", run: func(c *child) error { return c.measureTrickle(3) }},
			},
			goals: []goal{{figure: "entries", engine: "chronos", limit: 1.2}, {figure: "entries", engine: "chronos-three", limit: 1.2}}},
		{name: "log", about: "50 items a second on a long history: bytes of snapshots for each byte of log", mainFigure: "ratio",
			engines: []engine{{name: "chronos", run: snapshotsAgainstLog}},
			goals:   []goal{{figure: "ratio", limit: 2}}},
	}
}

// trickle triggers items on some nodes in turn, and runs them.
type trickle struct {
	c              *child
	nodes          []*scheduler
	triggered, ran atomic.Int64
	ended          sync.Map // when the handler of a probe has returned, by the probe's group

	mu         sync.Mutex
	wait, next []time.Duration // from the return of a handler until Wait returns, and until its group goes on
	err        error
}

// The IDs of a trickle's jobs. The two probes measure latencies.
const (
	trickleJob   = "items"
	awaitedProbe = "awaited"
	groupedProbe = "grouped"
)

// start runs the nodes until stop is called.
func (t *trickle) start() (stop func() error, err error) {
	var jobs []chronos.Job
	for _, id := range []string{trickleJob, awaitedProbe, groupedProbe} {
		jobs = append(jobs, chronos.Job{ID: id, Handler: "noop", Schedule: chronos.At(inAYear())})
	}
	var stops []func() error
	stop = func() (err error) {
		for _, stop := range stops {
			err = errors.Join(err, stop())
		}
		return err
	}
	for _, s := range t.nodes {
		one, err := s.putAndRun(t.handle, jobs)
		if err != nil {
			return nil, errors.Join(err, stop())
		}
		stops = append(stops, one)
	}
	return stop, nil
}

func (t *trickle) handle(_ context.Context, x chronos.Execution) error {
	if first, ok := t.ended.Load(x.Group); ok && x.Job == groupedProbe {
		t.addLatency(&t.next, first.(time.Time))
	}
	time.Sleep(20 * time.Millisecond)
	t.ran.Add(1)
	if x.Job != trickleJob {
		t.ended.Store(x.Group, time.Now())
	}
	return nil
}

func (t *trickle) addLatency(to *[]time.Duration, since time.Time) {
	took := time.Since(since)
	t.mu.Lock()
	defer t.mu.Unlock()
	*to = append(*to, took)
}

// ok reports whether err is nil, and keeps the first error in t.err.
func (t *trickle) ok(err error) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err == nil {
		t.err = err
	}
	return err == nil
}

func (t *trickle) trigger(s *scheduler, job, group string) (chronos.Execution, bool) {
	payload := make([]byte, 1<<10)
	_, _ = cryptorand.Read(payload) // never fails
	x, err := s.Trigger(t.c.ctx, job, chronos.TriggerRequest{Group: group, Key: fmt.Sprint(t.triggered.Add(1)), Payload: payload})
	return x, t.ok(err)
}

// feed triggers items at a rate, and returns when all have run. Each hundredth step is a probe.
func (t *trickle) feed(perSecond int, d time.Duration) error {
	var calls sync.WaitGroup
	began := time.Now()
	for i := range int(d.Seconds() * float64(perSecond)) {
		at := began.Add(time.Duration(i) * time.Second / time.Duration(perSecond))
		if !pause(t.c.ctx, time.Until(at)) {
			break
		}
		s, probe := t.nodes[i%len(t.nodes)], fmt.Sprint("probe-", t.triggered.Load(), "-", i)
		calls.Go(func() {
			switch i % 200 {
			case 0:
				if x, ok := t.trigger(s, awaitedProbe, probe); ok {
					_, err := s.Wait(t.c.ctx, x.ID)
					if ended, has := t.ended.Load(probe); t.ok(err) && has {
						t.addLatency(&t.wait, ended.(time.Time))
					}
				}
			case 100:
				t.trigger(s, groupedProbe, probe)
				t.trigger(s, groupedProbe, probe)
			default:
				t.trigger(s, trickleJob, fmt.Sprint("customer-", rand.N(1_000_000)))
			}
		})
	}
	calls.Wait()
	return errors.Join(t.err, t.nodes[0].awaitEnds(t.c.ctx, []chronos.Job{{ID: trickleJob}, {ID: awaitedProbe}, {ID: groupedProbe}}))
}

func (t *trickle) checkCount() {
	t.c.checkCount("items that ran", t.c.minusSimulatedLoss(t.ran.Load()), t.triggered.Load())
}

// openNodes opens a single scheduler, or the nodes of a cluster in this process.
func (c *child) openNodes(count int) ([]*scheduler, error) {
	peers, err := peersOnLowPorts(c.ctx, count)
	if err != nil {
		return nil, err
	}
	nodes, errs := make([]*scheduler, count), make([]error, count)
	var opening sync.WaitGroup
	for i, p := range peers {
		opening.Go(func() {
			o := chronos.Options{Dir: c.path(p.Node), Node: p.Node}
			if count > 1 { // on a shared machine the default lease may expire, and attempts run twice
				o.Cluster = &chronos.Cluster{ID: "peers", Peers: peers, Lease: time.Minute}
				o.Cluster.Listener, errs[i] = new(net.ListenConfig).Listen(c.ctx, "tcp", p.Addr)
			}
			if errs[i] == nil {
				nodes[i], errs[i] = c.open(o)
			}
		})
	}
	opening.Wait()
	return nodes, errors.Join(errs...)
}

// measureTrickle measures what an item costs on all nodes together. Bytes written need Linux.
func (c *child) measureTrickle(nodeCount int) error {
	nodes, err := c.openNodes(nodeCount)
	if err != nil {
		return err
	}
	for _, s := range nodes {
		defer s.Close()
	}
	t := &trickle{c: c, nodes: nodes}
	stop, err := t.start()
	if err != nil {
		return err
	}
	if err := t.feed(300, c.Settings.Sizes.Warm); err != nil {
		return errors.Join(err, stop())
	}
	t.wait, t.next = nil, nil
	written := func() int64 { return procField("/proc/self/io", "write_bytes") }
	items, entries, cpu, bytes := t.triggered.Load(), nodes[0].Status().AppliedIndex, processorTime(), written()
	err = t.feed(300, c.Settings.Sizes.Trickle)
	count := float64(t.triggered.Load() - items)
	c.addFigure("cpu", float64((processorTime()-cpu).Microseconds())/count, "µs")
	c.addFigure("entries", float64(nodes[0].Status().AppliedIndex-entries)/count, "")
	c.addFigure("written", float64(written()-bytes)/count/1e3, "KB")
	c.addPercentiles("wait ", t.wait, 0.5, 0.9)
	c.addPercentiles("next ", t.next, 0.5, 0.9)
	t.checkCount()
	return errors.Join(err, stop())
}

// snapshotsAgainstLog measures how many bytes of snapshots a trickle causes for each byte of log. It also
// measures how long New takes with the log that is left.
func snapshotsAgainstLog(c *child) error {
	dir, err := c.copyOfLongHistory()
	if err != nil {
		return err
	}
	options := chronos.Options{Dir: dir, Retention: keepAllRecords}
	s, err := c.open(options)
	if err != nil {
		return err
	}
	defer s.Close()
	t := &trickle{c: c, nodes: []*scheduler{s}}
	stop, err := t.start()
	if err != nil {
		return err
	}
	last := s.Status()
	var snapshots, snapshotBytes, logBytes int64
	for began := time.Now(); err == nil; {
		awaitsSnapshot := logBytes == 0 && !c.Settings.Short
		if time.Since(began) >= c.Settings.Sizes.Log && !awaitsSnapshot {
			break
		}
		err = t.feed(50, time.Second)
		now := s.Status()
		if now.SnapshotIndex != last.SnapshotIndex {
			snapshots++
			snapshotBytes += sizeOfSnapshot(dir, now.SnapshotIndex)
		}
		if now.LogBytes < last.LogBytes { // only a log that has led to a snapshot counts
			logBytes += last.LogBytes
		}
		last = now
	}
	if err := errors.Join(err, stop(), s.Close()); err != nil {
		return err
	}
	c.addFigure("ratio", float64(snapshotBytes)/float64(max(logBytes, 1)), "")
	c.addFigure("snapshots", float64(snapshotBytes)/1e6, "MB")
	c.addFigure("log", float64(logBytes)/1e6, "MB")
	c.addFigure("raft.db", float64(sizeOfFiles(filepath.Join(dir, "raft.db")))/1e6, "MB")
	c.note("%d snapshots", snapshots)
	t.checkCount()
	began := time.Now()
	if s, err = c.open(options); err != nil {
		return err
	}
	c.addFigure("new", float64(time.Since(began))/1e6, "ms")
	return s.Close()
}

// sizeOfSnapshot returns the bytes of a directory's snapshot that ends at a log entry.
func sizeOfSnapshot(dir string, index uint64) int64 {
	files, _ := filepath.Glob(filepath.Join(dir, "snapshots", fmt.Sprintf("*-%d-*", index), "*"))
	return sizeOfFiles(files...)
}

func sizeOfFiles(paths ...string) (sum int64) {
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			sum += info.Size()
		}
	}
	return sum
}
