package operation

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm"
)

var (
	yearVolume = flag.String("year-volume", "", "an empty `volume` of 1 GiB, on which TestYear runs at full size")
	yearDays   = flag.Int("year-days", 70, "how long TestYear lasts")
)

// busyFor is the time around each due time that the test lives through. The clock skips the rest, because a year of idle
// timers would take hours.
const busyFor = 80 * time.Second

// A service has webhooks with large answers, items with keys, and customers' schedules. Nobody looks after it.
type service struct {
	*rig.Node
	webhooks, customers, itemsPerDay int
	every                            time.Duration // the webhooks and a batch of items

	clock                  testhook.Clock
	called, billed, mailed atomic.Int64
}

func (s *service) RoundTrip(*http.Request) (*http.Response, error) {
	s.called.Add(1)
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(io.LimitReader(rand.Reader, pageBytes))}, nil
}

func (s *service) start() {
	s.Must(s.Handle("bill", func(context.Context, chronos.Execution) error {
		s.billed.Add(1)
		return nil
	}))
	s.Must(s.Handle("mail", func(context.Context, chronos.Execution) error {
		if s.mailed.Add(1)%1000 == 0 {
			return rig.ErrBoom
		}
		return nil
	}))
	s.Start()
}

func (s *service) setUp() {
	time.Sleep(busyFor / 2)
	s.MustPut(chronos.Job{ID: "bill", Handler: "bill"})
	s.MustPut(chronos.Job{ID: "mail", Handler: "mail", Parallel: 100})
	for i := range s.webhooks {
		s.Must(errorOf(s.Put(s.Ctx, chronos.Job{ID: fmt.Sprint("ping", i), Schedule: chronos.Every(s.every), Webhook: &chronos.Webhook{URL: "http://example.com"}})))
	}
	for i := range s.customers {
		s.Must(errorOf(s.Schedule(s.Ctx, "bill", fmt.Sprint("customer/", i), chronos.Cron(fmt.Sprintf("0 %d * * *", i%s.batchesPerDay())), nil)))
	}
	s.restart()
}

func mailOf(day, number int) chronos.TriggerRequest {
	return chronos.TriggerRequest{Key: fmt.Sprintf("order/%015d/%015d", day, number), Payload: make([]byte, 200)}
}

func (s *service) batchesPerDay() int { return int(24 * time.Hour / s.every) }

func (s *service) passDay(day int) {
	for batch := range s.batchesPerDay() {
		var items []chronos.TriggerRequest
		for i := batch; i < s.itemsPerDay; i += s.batchesPerDay() {
			items = append(items, mailOf(day, i))
		}
		s.clock.Set(s.clock.Ahead() + s.every - busyFor)
		next := time.After(busyFor)
		s.Must(errorOf(s.TriggerAll(s.Ctx, "mail", items)))
		<-next
	}
	if day > 29 && !s.MustTrigger("mail", mailOf(day-29, 1)).Duplicate {
		s.T.Fatalf("day %d: a key of 29 days is forgotten", day)
	}
	got := [...]int{int(s.called.Load()), int(s.billed.Load()), int(s.mailed.Load())}
	if want := [...]int{day * s.webhooks * s.batchesPerDay(), day * s.customers, day * s.itemsPerDay}; got != want {
		s.T.Fatalf("day %d: %d webhooks, bills and mails, want %d", day, got, want)
	}
	for _, f := range findingsOf(s.T, s.Scheduler) {
		if f.Code != "failing" {
			s.T.Fatalf("day %d: %s", day, f.Text)
		}
	}
}

type byteCount int64

func (n *byteCount) Write(b []byte) (int, error) {
	*n += byteCount(len(b))
	return len(b), nil
}

// needs returns what the service takes now. A restart reads the files and the state, so these stand for its time.
func (s *service) needs() map[string]int64 {
	var backup byteCount
	s.Must(s.Backup(s.Ctx, &backup))
	var memory runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&memory)
	return map[string]int64{
		"disk KiB": disk.Usage(s.Opts.Dir) >> 10, "backup KiB": int64(backup) >> 10, "heap KiB": int64(memory.HeapAlloc >> 10),
		"goroutines": int64(runtime.NumGoroutine()),
	}
}

func (s *service) restart() time.Duration {
	var began, ended syscall.Timeval // time.Now is virtual
	s.Must(syscall.Gettimeofday(&began))
	s.Stop()
	next, err := rig.New(s.T, s.Opts) // Open would keep each closed scheduler in memory until the test ends
	s.Must(err)
	s.Scheduler = next
	s.start()
	s.Must(syscall.Gettimeofday(&ended))
	return time.Duration(ended.Nano() - began.Nano())
}

// With default options, no due time is missed, no call is refused, and what the service needs levels off.
func TestYear(t *testing.T) {
	s := &service{webhooks: 6, customers: 200, itemsPerDay: 20_000, every: time.Hour}
	options := chronos.Options{Dir: *yearVolume}
	if *yearVolume == "" {
		testlong.SkipUnlessAsked(t)
		s = &service{webhooks: 4, customers: 2, itemsPerDay: 80, every: 24 * time.Hour}
		options.Dir = t.TempDir()
		smallDisks(t, func(string) int64 { return smallRoom })
	} else {
		rig.AdjustRaft(t, func(c *raftfsm.Config) {
			c.NoCompaction = false
			c.Guard.Reserve = 0
		})
	}
	options.Client = &http.Client{Transport: s}
	testhook.Of(&options).Clock = &s.clock
	rig.InMemory(t, options, func(r *rig.Node) {
		s.Node = r
		defer r.Stop()
		s.setUp()
		peak := map[string]int64{}
		for day := 1; day <= *yearDays; day++ {
			s.passDay(day)
			if day%5 != 0 {
				continue
			}
			needs := s.needs()
			t.Logf("day %d: %v", day, needs)
			for what, now := range needs {
				if day <= max(45, *yearDays/3) {
					peak[what] = max(peak[what], now)
				} else if now > peak[what]*5/4 {
					t.Errorf("day %d: %d %s, and at most %d in the first months", day, now, what, peak[what])
				}
			}
			if day%30 == 0 {
				t.Logf("day %d: a restart takes %v", day, s.restart())
			}
		}
		oldest := r.MustTrigger("mail", mailOf(*yearDays-29, 1))
		rig.WantError(t, errorOf(r.Execution(r.Ctx, oldest.ID)), chronos.ErrNotFound) // or the disk was never tight
		if r.MustTrigger("mail", mailOf(*yearDays-31, 1)).Duplicate {
			t.Error("a key outlasts its time")
		}
	})
}
