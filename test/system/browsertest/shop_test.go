package browsertest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// shop is a web service with a bad hour behind it. These are its events, in minutes before the present.
const (
	deployedAt  = 44 // invoices get slower
	poisonedAt  = 37 // a booking of hotel-17 fails for good, and 400 follow it
	pausedAt    = 30 // somebody pauses a group, which has nothing to do with it
	floodedAt   = 24 // the tenant acme asks for more exports than their rate allows
	outageFrom  = 16 // the mail server is down
	outageUntil = 9
)

const (
	customers      = 240 // each has an hourly digest
	exportsAMinute = 20
	poison         = "booking-88213"
)

type shop struct {
	t       *testing.T
	dir     string
	present time.Time
}

func (p *shop) before(minutes int) time.Time {
	return p.present.Add(-time.Duration(minutes) * time.Minute)
}

// newShop plays the shop's past on a fake clock, and then opens its directory on the real one.
func newShop(t *testing.T) *single {
	p := &shop{dir: t.TempDir(), present: time.Now()}
	synctest.Test(t, func(t *testing.T) {
		p.t = t
		p.play(41, 3*24*60, 3*24*60-5)
		p.play(41, 62, deployedAt)
		p.play(42, deployedAt, 0)
	})
	return newSingle(t, chronos.Options{Dir: p.dir, Release: "v2.42.0"}, p.handlers())
}

func (p *shop) handlers() map[string]chronos.Handler {
	work := func(ctx context.Context, ms int) error {
		select {
		case <-time.After(time.Duration(ms*(80+rand.IntN(40))) * time.Millisecond / 100):
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return map[string]chronos.Handler{
		"thumbnail": func(ctx context.Context, _ chronos.Execution) error { return work(ctx, 90) },
		"export":    func(ctx context.Context, _ chronos.Execution) error { return work(ctx, 1400) },
		"invoice": func(ctx context.Context, _ chronos.Execution) error {
			if time.Now().After(p.before(deployedAt)) {
				return work(ctx, 1800)
			}
			return work(ctx, 300)
		},
		"booking": func(ctx context.Context, x chronos.Execution) error {
			if x.Key == poison {
				return errors.New(`cannot parse the arrival "31.02."`)
			}
			return work(ctx, 150)
		},
		"digest": func(ctx context.Context, _ chronos.Execution) error {
			if now := time.Now(); now.After(p.before(outageFrom)) && now.Before(p.before(outageUntil)) {
				return errors.New("dial tcp 10.0.4.7:25: connection refused")
			}
			return work(ctx, 220)
		},
	}
}

// play runs one release of the shop, between two times in minutes before the present.
func (p *shop) play(release, from, until int) {
	time.Sleep(time.Until(p.before(from)))
	scheduler, err := rig.New(p.t, chronos.Options{Dir: p.dir, Node: "node-1", Release: fmt.Sprintf("v2.%d.0", release), Logger: quiet})
	if err != nil {
		p.t.Fatal(err)
	}
	s := &single{Scheduler: scheduler, t: p.t}
	defer func() { s.must(s.Close()) }()
	for name, h := range p.handlers() {
		s.must(s.Handle(name, h))
	}
	_, err = s.Declare(p.t.Context(), "shop", []chronos.Job{
		{ID: "thumbnail", Handler: "thumbnail", Parallel: 4},
		{ID: "invoice", Handler: "invoice", Parallel: 4, Timeout: time.Duration(release) * time.Second},
		{ID: "booking", Handler: "booking", Retry: chronos.Retry{MaxAttempts: 100, Initial: 10 * time.Second, NoJitter: true}},
		{ID: "digest", Handler: "digest"},
		{ID: "export", Handler: "export", Concurrency: chronos.Concurrency{Key: "exports", Rate: exportsAMinute}},
	})
	s.must(err)
	if from < 24*60 && release == 41 {
		var digests []chronos.GroupSchedule[[]byte]
		for i := range customers {
			digests = append(digests, chronos.GroupSchedule[[]byte]{Group: fmt.Sprint("customer-", 4700+i), Schedule: chronos.Cron("H * * * *")})
		}
		_, err = s.ScheduleAll(p.t.Context(), "digest", digests)
		s.must(err)
	}
	go func() { _ = s.Run(context.Background()) }()
	for minute := from; minute > until; minute-- {
		p.order(s, minute)
		time.Sleep(time.Until(p.before(minute - 1)))
	}
}

// order triggers the work of one minute.
func (p *shop) order(s *single, minute int) {
	items := func(job, group string, n int) {
		requests := make([]chronos.TriggerRequest, n)
		for i := range requests {
			requests[i].Group = group
		}
		s.trigger(job, requests...)
	}
	items("thumbnail", "", 9+int(4*math.Sin(float64(minute)/5))+rand.IntN(4))
	items("invoice", "", 3)
	items("booking", fmt.Sprint("hotel-", minute%9), 3)
	items("export", "globex", 1)
	switch {
	case minute == poisonedAt:
		s.trigger("booking", chronos.TriggerRequest{Group: "hotel-17", Key: poison})
		items("booking", "hotel-17", 40)
	case minute < poisonedAt:
		items("booking", "hotel-17", 10)
	}
	if minute == pausedAt {
		s.must(s.PauseGroup(chronos.WithActor(p.t.Context(), "bob"), "booking", "hotel-23", "closed for the winter"))
	}
	if minute == floodedAt {
		items("export", "acme", 800)
	}
}
