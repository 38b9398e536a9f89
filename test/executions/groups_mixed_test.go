package executions

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

// shop is a program with work for customers, and what it expects of that work.
type shop struct {
	*rig.Node
	rand    *rand.Rand
	job     chronos.Job
	retired bool

	mu        sync.Mutex
	paused    bool
	sent, ran map[string]int // items, by account
	booked    map[string]string
	bookings  int
}

func (s *shop) handle(_ context.Context, x chronos.Execution) error {
	s.mu.Lock()
	if s.paused {
		s.T.Errorf("%s of %s starts during a pause", x.Payload, x.Group)
	}
	want := s.booked[x.Group]
	if delete(s.booked, x.Group); strings.HasPrefix(x.Group, "account") {
		s.ran[x.Group]++
		want = fmt.Sprint(s.ran[x.Group])
	}
	if string(x.Payload) != want || time.Now().Before(x.At) {
		s.T.Errorf("%s runs %s for %s at %s, want %q", x.Group, x.Payload, rig.ClockText(x.At), rig.ClockText(time.Now()), want)
	}
	s.mu.Unlock()
	time.Sleep(100 * time.Millisecond)
	return nil
}

// note changes the expectations while no handler is about to start.
func (s *shop) note(change func()) {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

func (s *shop) declare() {
	jobs := []chronos.Job{{ID: "other", Handler: "h"}}
	if !s.retired {
		jobs = append(jobs, s.job)
	}
	_, err := s.Declare(s.Ctx, "shop", jobs)
	s.Must(err)
	if _, err := s.Get(s.Ctx, "job"); err != nil { // its pause has gone with it
		s.note(func() { s.paused = false })
	}
}

func (s *shop) run() {
	s.MustHandle(s.handle)
	s.MustHandleAs("renamed", s.handle)
	s.Start()
}

func (s *shop) send() {
	var items []chronos.TriggerRequest
	for range 1 + s.rand.IntN(30) {
		account := fmt.Sprint("account-", s.rand.IntN(3))
		s.sent[account]++
		items = append(items, chronos.TriggerRequest{Group: account, Payload: fmt.Append(nil, s.sent[account])})
	}
	triggerItems(s.Node, items)
}

func (s *shop) book() {
	s.bookings++
	order, text := fmt.Sprint("order-", s.rand.IntN(2)), fmt.Sprint("booking-", s.bookings)
	s.note(func() { s.booked[order] = text })
	at := time.Now().Add(time.Duration(1+s.rand.IntN(3000)) * time.Millisecond)
	s.MustTrigger("job", chronos.TriggerRequest{Group: order, Replace: true, At: at, Key: text, Payload: []byte(text)})
}

func (s *shop) setPaused(paused bool) {
	if paused {
		s.Must(s.Pause(s.Ctx, "job", ""))
	}
	if s.note(func() { s.paused = paused }); !paused {
		s.Must(s.Resume(s.Ctx, "job"))
	}
}

// move restarts the program, in the same directory or from a backup.
func (s *shop) move(restore bool) {
	var backup bytes.Buffer
	if s.StopRun(); restore {
		s.Must(s.Backup(s.Ctx, &backup))
		s.Opts.Dir = s.T.TempDir()
	}
	if s.StopFor(2 * time.Second); restore {
		s.Must(s.RestoreWith(s.Ctx, &backup, chronos.RestoreOptions{CarryOn: true}))
	}
	s.run()
}

func (s *shop) step() {
	switch n := s.rand.IntN(20); {
	case s.retired && n < 15, n == 19:
		s.retired = !s.retired
		s.declare()
	case n < 4:
		s.send()
	case n < 9:
		s.book()
	case n < 12:
		s.setPaused(!s.paused)
	case n < 17:
		s.job.Handler = []string{"h", "renamed"}[s.rand.IntN(2)]
		s.job.Concurrency = []chronos.Concurrency{{}, {Key: "a", Limit: 1}, {Key: "b", Limit: 2}, {Key: "a", Rate: 5, Per: time.Second}}[s.rand.IntN(4)]
		s.declare()
	default:
		s.move(n == 18)
	}
	time.Sleep(time.Duration(s.rand.IntN(700)) * time.Millisecond)
}

// Through pauses, edits, releases, restarts and restores, each item of an account runs once and in order, and
// of the bookings of an order the newest runs.
func TestWorkForCustomersThroughEverything(t *testing.T) {
	t.Parallel()
	seed := testseed.Seed(t)
	rig.OnDisk(t, chronos.Options{Concurrency: 3}, func(r *rig.Node) {
		s := &shop{
			Node: r, rand: rand.New(rand.NewPCG(seed, 1)), job: chronos.Job{ID: "job", Handler: "h"},
			sent: map[string]int{}, ran: map[string]int{}, booked: map[string]string{},
		}
		s.declare()
		s.run()
		for range 50 {
			s.step()
		}
		s.retired = false
		s.declare()
		s.setPaused(false)
		time.Sleep(2 * time.Minute)
		s.note(func() {
			if fmt.Sprint(s.ran) != fmt.Sprint(s.sent) || len(s.booked) > 0 {
				t.Errorf("of %v, %v have run, and the reminders %v have not", s.sent, s.ran, s.booked)
			}
		})
	})
}

// The items of a renamed job wait for a person, like its reminders, although no node has its handler.
func TestRetiredJobKeepsItemsThatNoNodeCanRun(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.Start()
		_, err := r.Declare(r.Ctx, "shop", []chronos.Job{{ID: "job", Handler: "h"}})
		r.Must(err)
		r.StopRun()
		triggerItems(r, itemsOf("a", 1), itemsOf("b", 1))
		var backup bytes.Buffer
		r.Must(r.Backup(r.Ctx, &backup))
		r.StopFor(time.Second)
		r.Must(r.RestoreWith(r.Ctx, &backup, chronos.RestoreOptions{CarryOn: true}))
		r.MustHandleAs("new", rig.Succeed)
		r.Start()
		_, err = r.Declare(r.Ctx, "shop", []chronos.Job{{ID: "renamed", Handler: "new"}})
		r.Must(err)
		time.Sleep(5 * time.Minute)
		if wantOutcomes(r, "map[pending:2]"); r.Status().Trouble["job"] == "" {
			t.Error("Status does not name the job")
		}
	})
}
