package batches

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
)

func (p *provider) kind() chronos.Kind {
	p.t.Helper()
	kinds, err := p.Scheduler().Kinds(p.t.Context())
	p.must(err)
	return kinds[0]
}

func (p *provider) wantBacklogSince(want time.Duration) {
	p.t.Helper()
	if got := p.kind().Since.Sub(p.began); (got - want).Abs() > time.Second {
		p.t.Errorf("the backlog began after %v, want %v", got, want)
	}
}

// withBusySlot runs a test while a full call of the group "busy" holds the job's only slot.
func withBusySlot(t *testing.T, batch chronos.Batch, test func(t *testing.T, p *provider)) {
	t.Helper()
	job := chronos.Job{Parallel: 1, Timeout: 24 * time.Hour, Batch: batch}
	withProvider(t, chronostest.Options{}, job, lasting(10*time.Hour), func(t *testing.T, p *provider) {
		p.enqueue(0, batch.Size, inGroup("busy"))
		test(t, p)
	})
}

func inGroup(name string) func(int) chronos.TriggerRequest {
	return func(int) chronos.TriggerRequest { return chronos.TriggerRequest{Group: name} }
}

func TestItemsOfAFillingCallAreNoBacklog(t *testing.T) {
	withProvider(t, chronostest.Options{}, chronos.Job{Batch: chronos.Batch{Wait: time.Hour}}, nil, func(t *testing.T, p *provider) {
		p.enqueue(0, 5, nil)
		p.Advance(30 * time.Minute)
		if k := p.kind(); k.Backlog != 0 || k.Waiting["batch"] != 5 {
			t.Errorf("the backlog is %d, and these wait: %v", k.Backlog, k.Waiting)
		}
	})
}

func TestDigestIsABacklogOnceItIsFull(t *testing.T) {
	withBusySlot(t, chronos.Batch{Size: 3, Wait: time.Hour, ByGroup: true}, func(_ *testing.T, p *provider) {
		for n := range 3 {
			p.enqueue(n, n+1, inGroup("a"))
			p.Advance(10 * time.Minute)
		}
		p.wantBacklogSince(20 * time.Minute)
	})
}

func TestItemsOfAPausedGroupFillNoCall(t *testing.T) {
	withBusySlot(t, chronos.Batch{Size: 3, Wait: time.Hour}, func(t *testing.T, p *provider) {
		p.must(p.Scheduler().PauseGroup(t.Context(), "push", "paused", ""))
		p.enqueue(0, 10, inGroup("paused"))
		p.enqueue(10, 11, inGroup("a"))
		p.Advance(90 * time.Minute)
		p.wantBacklogSince(time.Hour)
	})
}
