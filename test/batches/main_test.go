package batches

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestMain(m *testing.M) { os.Exit(rig.Main(m)) }

type (
	item    = chronos.Item[int]
	handler = func(context.Context, []*item) error
)

// A provider is a BatchQueue of numbers, with a record of its calls.
type provider struct {
	*chronostest.Kit
	t     *testing.T
	began time.Time
	job   *chronos.TypedJob[int]
	log   rig.SafeBuffer

	mu    sync.Mutex
	calls []call
}

type call struct {
	at      time.Duration
	numbers []int
}

// withProvider runs a test with the job "push". Without fn, each call succeeds.
func withProvider(t *testing.T, opts chronostest.Options, job chronos.Job, fn handler, test func(t *testing.T, p *provider)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		p := &provider{t: t}
		job.ID = "push"
		also := opts.Define
		opts.Define = func(s *chronos.Scheduler) {
			p.job = chronos.BatchQueue(s, job, p.noting(fn))
			if also != nil {
				also(s)
			}
		}
		p.open(opts)
		test(t, p)
	})
}

func (p *provider) open(opts chronostest.Options) {
	adjust := opts.Adjust
	opts.Adjust = func(node string, o *chronos.Options) {
		o.Logger = loggerTo(&p.log)
		if adjust != nil {
			adjust(node, o)
		}
	}
	p.began = time.Now()
	p.Kit = chronostest.New(p.t, opts)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.began = time.Now()
}

func (p *provider) noting(fn handler) handler {
	return func(ctx context.Context, items []*item) error {
		p.mu.Lock()
		p.calls = append(p.calls, call{time.Since(p.began), payloads(items)})
		p.mu.Unlock()
		if fn == nil {
			return nil
		}
		return fn(ctx, items)
	}
}

func payloads(items []*item) (all []int) {
	for _, it := range items {
		all = append(all, it.Payload)
	}
	return all
}

func numbers(from, to int) (all []int) {
	for n := from; n < to; n++ {
		all = append(all, n)
	}
	return all
}

// inGroups spreads numbers over so many groups.
func inGroups(groups int) func(int) chronos.TriggerRequest {
	return func(n int) chronos.TriggerRequest {
		if groups == 0 {
			return chronos.TriggerRequest{}
		}
		return chronos.TriggerRequest{Group: fmt.Sprint("g", n%groups)}
	}
}

func (p *provider) enqueue(from, to int, request func(int) chronos.TriggerRequest) []chronos.Execution {
	p.t.Helper()
	all, err := p.job.TriggerAll(context.Background(), numbers(from, to), request)
	p.must(err)
	synctest.Wait()
	return all
}

func (p *provider) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// take returns the calls since its last call.
func (p *provider) take() []call {
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	all := p.calls
	p.calls = nil
	return all
}

// wantCalls compares the calls since the last take, each as its time and its numbers.
func (p *provider) wantCalls(want ...string) {
	p.t.Helper()
	var got []string
	for _, c := range p.take() {
		got = append(got, fmt.Sprint(c.at, " ", c.numbers))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		p.t.Errorf("the calls are %q, want %q", got, want)
	}
}

func sizes(calls []call) (all []int) {
	for _, c := range calls {
		all = append(all, len(c.numbers))
	}
	return all
}

func (p *provider) wantSizes(want ...int) {
	p.t.Helper()
	if got := sizes(p.take()); !slices.Equal(got, want) {
		p.t.Errorf("the calls have %v items, want %v", got, want)
	}
}

// wantStatuses compares how many executions have each status.
func (p *provider) wantStatuses(want string) {
	p.t.Helper()
	synctest.Wait()
	counts := map[chronos.Status]int{}
	for _, x := range p.Executions("push") {
		counts[x.Status]++
	}
	if got := fmt.Sprint(counts); got != "map["+want+"]" {
		p.t.Errorf("the executions are %s, want %s", got, want)
	}
}

func (p *provider) execution(id string) chronos.Execution {
	p.t.Helper()
	synctest.Wait()
	x, err := p.Scheduler().Execution(context.Background(), id)
	p.must(err)
	return x
}

// lasting returns a handler whose calls take some time, unless their context ends.
func lasting(d time.Duration) handler {
	return func(ctx context.Context, _ []*item) error { return rig.Busy(d)(ctx, chronos.Execution{}) }
}

func loggerTo(log *rig.SafeBuffer) *slog.Logger { return slog.New(slog.NewTextHandler(log, nil)) }

var tenAMinute = chronos.Concurrency{Key: "provider", Rate: 10}
