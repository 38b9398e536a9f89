package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"runtime/metrics"
	"runtime/pprof"
	"slices"
	"time"

	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/chronoshttp"
	"github.com/chronos-go/chronos/test/system/bench/internal/cputime"
)

// A row is a call in one interface, with its cost at each size.
type row struct {
	call  call
	way   way
	costs []cost
}

func (r *row) String() string { return r.call.name + "/" + r.way.name }

type cost struct{ elapsed, processor time.Duration }

func rowsOf(calls []call, s settings) (rows []*row) {
	for _, c := range calls {
		for _, w := range c.ways(s.command != "") {
			if r := (&row{call: c, way: w}); s.only.MatchString(r.String()) {
				rows = append(rows, r)
			}
		}
	}
	return rows
}

// measureAll adds to each row its cost on a copy of the state with a size.
func measureAll(ctx context.Context, s settings, size int, rows []*row) (err error) {
	e := &env{ctx: ctx, binary: s.command, size: size, many: size / 10}
	if e.stopped, err = stateOf(ctx, s.dir, size); err != nil {
		return err
	}
	if e.scratch, err = os.MkdirTemp(s.dir, "run"); err != nil {
		return err
	}
	defer os.RemoveAll(e.scratch)
	stop, err := e.start()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	if s.profile != "" {
		file, err := os.Create(s.profile)
		if err != nil {
			return err
		}
		defer file.Close()
		if err := pprof.StartCPUProfile(file); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	for i, r := range rows {
		c, err := e.median(i, r)
		if err != nil {
			return fmt.Errorf("%s: %w", r, err)
		}
		r.costs = append(r.costs, c)
		fmt.Fprintf(os.Stderr, "%d: %s: %s ms\n", size, r, milliseconds(c.processor))
	}
	return nil
}

// start runs the service on a copy of its state, with a server and a client.
func (e *env) start() (stop func() error, err error) {
	dir := filepath.Join(e.scratch, "running")
	if err := os.CopyFS(dir, os.DirFS(e.stopped)); err != nil {
		return nil, err
	}
	if e.service, err = startService(e.ctx, dir); err != nil {
		return nil, err
	}
	handler, err := chronoshttp.New(chronoshttp.Config{
		Scheduler: e.s, AllowPayloads: true, AllowBackup: true, AllowErase: true, MaxBody: 64 << 20,
		Authorize: func(*http.Request, chronoshttp.Access) (string, error) { return "bench", nil },
	})
	if err != nil {
		return nil, errors.Join(err, e.stop())
	}
	server := httptest.NewServer(handler)
	stop = func() error {
		server.Close()
		return e.stop()
	}
	e.server = server.URL
	if e.c, err = chronosclient.New(chronosclient.Config{URL: server.URL}); err == nil {
		_, err = e.runToEnd(e.ctx, e.steps, 0, "") // Run has started when that ends
	}
	if err != nil {
		return nil, errors.Join(err, stop())
	}
	return stop, nil
}

// A call is repeated until it has used enough processor time, together with its preparation. It runs at least twice,
// because one repetition may meet a snapshot or a compaction.
const (
	enoughTime         = 300 * time.Millisecond
	timesMin, timesMax = 2, 5
)

// median returns the cost of the repetition with the median processor time, or of the cheaper one if there are two.
func (e *env) median(number int, r *row) (cost, error) {
	var costs []cost
	runtime.GC() // the garbage of earlier calls does not count
	for begin := cputime.WithChildren(); len(costs) < timesMin || (len(costs) < timesMax && cputime.WithChildren()-begin < enoughTime); {
		e.name = fmt.Sprintf("new-%d-%d", number, len(costs))
		c, err := e.once(r)
		if err != nil {
			return c, err
		}
		costs = append(costs, c)
	}
	slices.SortFunc(costs, func(a, b cost) int { return cmp.Compare(a.processor, b.processor) })
	return costs[(len(costs)-1)/2], nil
}

func (e *env) once(r *row) (c cost, err error) {
	if r.call.prepare != nil {
		if err := r.call.prepare(e); err != nil {
			return c, fmt.Errorf("prepare: %w", err)
		}
	}
	awaitQuiet()
	began, used := time.Now(), cputime.WithChildren()
	err = r.way.do(e)
	c = cost{time.Since(began), cputime.WithChildren() - used}
	if err == nil && r.call.check != nil {
		err = r.call.check(e)
	}
	return c, err
}

// awaitQuiet lets the flushes and compactions of earlier calls end, for half a minute at most.
func awaitQuiet() {
	const pause = 10 * time.Millisecond
	for range 3000 {
		used := cputime.WithChildren()
		time.Sleep(pause)
		if cputime.WithChildren()-used < pause/20 && !othersCouldRun() {
			return
		}
	}
}

// othersCouldRun reports whether another goroutine has work. On a busy machine, that may have got no processor time.
func othersCouldRun() bool {
	counts := []metrics.Sample{{Name: "/sched/goroutines/running:goroutines"}, {Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(counts)
	return counts[0].Value.Uint64()+counts[1].Value.Uint64() > 1
}
