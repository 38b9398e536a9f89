//go:build campaign

package memory

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
)

// backlog describes the items of a test. Their payloads cannot be compressed.
type backlog struct {
	items, size int
	grouped     bool // each item has a group of its own, and the job has no Parallel
	reminders   bool // grouped, with a key, and due tomorrow
}

func (b backlog) String() string { return fmt.Sprintf("%d_of_%d_bytes", scaled(b.items), b.size) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, o chronos.Options) *chronos.Scheduler {
	t.Helper()
	o.Logger = slog.New(slog.DiscardHandler)
	s, err := chronos.New(o)
	check(t, err)
	t.Cleanup(func() { check(t, s.Close()) })
	return s
}

// store triggers the items, a hundred or 20 MB in each call, so that the caller's own memory stays small.
func (b backlog) store(t *testing.T, s *chronos.Scheduler) {
	t.Helper()
	job := chronos.Job{ID: "mail", Handler: "mail"}
	if !b.grouped {
		job.Parallel = 20
	}
	_, err := s.Put(t.Context(), job)
	check(t, err)
	var requests []chronos.TriggerRequest
	for n := range scaled(b.items) {
		req := chronos.TriggerRequest{Payload: make([]byte, b.size)}
		_, _ = rand.Read(req.Payload)
		if b.grouped || b.reminders {
			req.Group = fmt.Sprint("customer/", n)
		}
		if b.reminders {
			req.Key = fmt.Sprint("reminder/", n)
			req.At = time.Now().Add(24 * time.Hour)
		}
		requests = append(requests, req)
		if len(requests) == min(100, 20_000_000/b.size) || n == scaled(b.items)-1 {
			_, err := s.TriggerAll(t.Context(), "mail", requests)
			check(t, err)
			requests = nil
		}
	}
}

// run runs the scheduler until a handler that takes some time has seen all payloads.
func (b backlog) run(t *testing.T, s *chronos.Scheduler, takes time.Duration) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var done atomic.Int64
	check(t, s.Handle("mail", func(_ context.Context, x chronos.Execution) error {
		time.Sleep(takes)
		if len(x.Payload) != b.size {
			t.Errorf("%s has a payload of %d bytes", x.ID, len(x.Payload))
		}
		if int(done.Add(1)) == scaled(b.items) {
			stop()
		}
		return nil
	}))
	check(t, s.Run(ctx))
}

// checkWaits fails unless all items wait in s.
func (b backlog) checkWaits(t *testing.T, s *chronos.Scheduler) {
	t.Helper()
	waiting := 0
	for x, err := range s.Executions(t.Context(), chronos.Query{Job: "mail"}) {
		check(t, err)
		payload, err := s.Payload(t.Context(), x.ID)
		check(t, err)
		if x.Status == chronos.StatusPending && len(payload) == b.size {
			waiting++
		}
	}
	if waiting != scaled(b.items) {
		t.Errorf("%d items wait", waiting)
	}
}

// limit leaves a part of 256 MiB to the program.
const limit = 200

// largest is a backlog of the largest payloads. It is more than twice as large as the limit.
var largest = backlog{items: 500, size: 1_000_000}

func TestStoreAndRun(t *testing.T) {
	for _, b := range []backlog{{items: 50_000, size: 200}, {items: 50_000, size: 2_000}, {items: 5_000, size: 20_000}, {items: 2_000, size: 200_000}, largest} {
		t.Run(b.String(), func(t *testing.T) {
			withinMemory(t, limit, t.TempDir, func(dir string) {
				s := open(t, chronos.Options{Dir: dir})
				b.store(t, s)
				b.run(t, s, time.Millisecond)
			})
		})
	}
}

// Without Parallel, nothing but the node keeps a whole backlog from starting at once.
func TestBacklogInGroups(t *testing.T) {
	for _, b := range []backlog{{items: 20_000, size: 20_000}, largest} {
		t.Run(b.String(), func(t *testing.T) {
			b.grouped = true
			prepare := func() string {
				dir := t.TempDir()
				s := open(t, chronos.Options{Dir: dir})
				b.store(t, s)
				check(t, s.Close())
				return dir
			}
			withinMemory(t, limit, prepare, func(dir string) { b.run(t, open(t, chronos.Options{Dir: dir}), time.Second) })
		})
	}
}

// The items fail faster than AfterFailure acts on them, and keep their payloads until the job is erased.
func TestFailAndErase(t *testing.T) {
	withinMemory(t, limit, t.TempDir, func(dir string) {
		s := open(t, chronos.Options{Dir: dir})
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		var calls atomic.Int64
		mail := chronos.Define(s, chronos.Job{ID: "mail", Parallel: 20}, func(context.Context, chronos.Execution, []byte) error {
			return errors.New("bounced")
		})
		mail.AfterFailure(func(_ context.Context, _ chronos.Execution, payload []byte) error {
			time.Sleep(time.Second)
			runtime.KeepAlive(payload)
			if int(calls.Add(1)) == scaled(largest.items) {
				stop()
			}
			return nil
		})
		payload := make([]byte, (largest.size-len(`""`))/4*3) // JSON has it in base64
		for range scaled(largest.items) {
			_, _ = rand.Read(payload)
			_, err := mail.Trigger(ctx, payload, chronos.TriggerRequest{})
			check(t, err)
		}
		check(t, s.Run(ctx))
		check(t, s.DeleteWith(t.Context(), "mail", chronos.DeleteOptions{Erase: true}))
	})
}

var largeStates = []backlog{{items: 200_000, size: 100, reminders: true}, {items: 3_000, size: 100_000}, largest}

func TestRestoreAtStart(t *testing.T) {
	for _, b := range largeStates {
		t.Run(b.String(), func(t *testing.T) {
			start := func(backups string) *chronos.Scheduler {
				return open(t, chronos.Options{
					Dir:     t.TempDir(),
					Backups: &chronos.Backups{Store: backup.Dir(backups), Restore: &chronos.RestoreOptions{CarryOn: true}, CloseTimeout: 5 * time.Minute},
				})
			}
			prepare := func() string {
				backups := t.TempDir()
				s := start(backups)
				b.store(t, s)
				check(t, s.Close())
				return backups
			}
			withinMemory(t, limit, prepare, func(backups string) { b.checkWaits(t, start(backups)) })
		})
	}
}

func TestJoin(t *testing.T) {
	for _, b := range largeStates {
		t.Run(b.String(), func(t *testing.T) {
			start := func(name string, others ...string) (s *chronos.Scheduler, address string) {
				listener, err := net.Listen("tcp", "127.0.0.1:0")
				check(t, err)
				all := append([]string{listener.Addr().String()}, others...)
				return open(t, chronos.Options{Dir: t.TempDir(), Node: name, Cluster: &chronos.Cluster{
					ID: "memory", Listener: listener, Replicas: 1, Worker: len(others) > 0,
					Discover: func(context.Context) ([]string, error) { return all, nil },
				}}), all[0]
			}
			prepare := func() string {
				s, address := start("first")
				b.store(t, s)
				return address
			}
			withinMemory(t, limit, prepare, func(first string) {
				s, _ := start("second", first)
				b.checkWaits(t, s)
			})
		})
	}
}
