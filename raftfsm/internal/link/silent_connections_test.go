package link

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/pipenet"
	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// dropCounter is a log that counts the connections that were dropped for their silence.
type dropCounter struct{ atomic.Int32 }

func (d *dropCounter) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "has stopped answering") {
		d.Add(1)
	}
	return len(line), nil
}

func (d *dropCounter) logger() *slog.Logger { return slog.New(slog.NewTextHandler(d, nil)) }

// The codes of the questions and answers in these tests. A Client does not look at them.
const (
	askWait   byte = 1
	replyDone byte = 1
)

// asker is a client whose peer "b" answers like every release: up to QuestionsMax questions at a time, and unknown
// questions at once. The body of any other question says how long its answer takes.
type asker struct {
	*Client
	wires pipenet.Network
	drops dropCounter
}

func withAsker(t *testing.T, test func(t *testing.T, a *asker)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		a := &asker{}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		serve := func(_ string, conn net.Conn) {
			defer conn.Close()
			slots := make(chan struct{}, QuestionsMax)
			for f, err := ReadFrame(conn); err == nil; f, err = ReadFrame(conn) {
				slots <- struct{}{}
				go func() {
					takes, _ := time.ParseDuration(strings.TrimSpace(string(f.Body)))
					select {
					case <-time.After(takes):
					case <-ctx.Done():
					}
					_, _ = conn.Write(Frame{Number: f.Number, Code: replyDone}.Encode())
					<-slots
				}()
			}
		}
		open := func(node string) *mesh.Mesh {
			m := mesh.New(mesh.Config{
				Node: node, Listener: a.wires.Listen(node), Dial: a.wires.Dialer(node), Peers: map[string]string{"b": "b"}, Logger: a.drops.logger(),
			}, map[mesh.Kind]func(string, net.Conn){mesh.Commands: serve})
			m.Start()
			t.Cleanup(func() { m.Close() })
			return m
		}
		open("b")
		a.Client = NewClient(open("a"), NewSilenceWatch(500*time.Millisecond, a.drops.logger()))
		defer a.Close()
		if err := a.question(t.Context(), "0s"); err != nil {
			t.Fatal(err)
		}
		test(t, a)
	})
}

func (a *asker) question(ctx context.Context, takes string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()
	_, _, err := a.Ask(ctx, "b", askWait, []byte(takes))
	return err
}

// wantDropped checks when a question on the silent connection fails, and that the next one succeeds.
func (a *asker) wantDropped(t *testing.T, body string, earliest, latest time.Duration) {
	t.Helper()
	began := time.Now()
	if err, took := a.question(t.Context(), body), time.Since(began); err == nil || took < earliest || took > latest {
		t.Errorf("the question ended after %v with %v", took, err)
	}
	a.wires.Mend("a", "b")
	if err := a.question(t.Context(), "0s"); err != nil || a.drops.Load() != 1 {
		t.Errorf("afterwards: %v, and %d lines in the log", err, a.drops.Load())
	}
}

func TestSilentCommandConnection(t *testing.T) {
	for name, test := range map[string]func(t *testing.T, a *asker){
		"is dropped": func(t *testing.T, a *asker) {
			time.Sleep(time.Minute)
			a.wires.Silence("a", "b")
			a.wantDropped(t, "0s", 1500*time.Millisecond, 2*time.Second)
		},
		"is dropped while the peer works on a question": func(t *testing.T, a *asker) {
			time.AfterFunc(5*time.Second, func() { a.wires.Silence("a", "b") })
			a.wantDropped(t, "1m", 5*time.Second, 7*time.Second)
		},
		"is dropped although callers give up early": func(t *testing.T, a *asker) {
			a.wires.Silence("a", "b")
			for began := time.Now(); ; {
				ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
				err := a.question(ctx, "0s")
				cancel()
				if err == nil {
					return
				}
				if time.Since(began) > 2*time.Second {
					t.Fatal(err)
				}
			}
		},
		"is dropped soon after earlier large questions": func(t *testing.T, a *asker) {
			time.AfterFunc(time.Second, func() {
				_ = a.question(t.Context(), "0s"+strings.Repeat(" ", 1<<20))
				a.wires.Silence("a", "b")
			})
			a.wantDropped(t, "1m", time.Second, 3*time.Second)
		},
		"gets time for a large question": func(t *testing.T, a *asker) {
			time.Sleep(time.Minute)
			a.wires.Silence("a", "b")
			a.wantDropped(t, strings.Repeat(" ", 256<<10), 5*time.Second, 6*time.Second)
		},
		"gets limited time for a huge question": func(t *testing.T, a *asker) {
			a.wires.Silence("a", "b")
			a.wantDropped(t, strings.Repeat(" ", 1000<<10), 10*time.Second, 12*time.Second)
		},
		"is dropped as soon as a partition ends": func(t *testing.T, a *asker) {
			a.wires.Silence("a", "b")
			a.wires.Cut("a", "b")
			time.AfterFunc(20*time.Second, func() { a.wires.Mend("a", "b") })
			a.wantDropped(t, "0s", 20*time.Second, 22*time.Second)
		},
		"is dropped if the peer stays away": func(t *testing.T, a *asker) {
			a.wires.Silence("a", "b")
			a.wires.Cut("a", "b")
			a.wantDropped(t, "0s", time.Minute, time.Minute+3*time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) { withAsker(t, test) })
	}
}

func TestSlowPeerKeepsCommandConnection(t *testing.T) {
	for name, prepare := range map[string]func(a *asker){
		"busy": func(*asker) {},
		"far":  func(a *asker) { a.wires.Delay("a", "b", 2*time.Second) },
		"frozen": func(a *asker) {
			a.wires.Cut("b", "a")
			time.AfterFunc(30*time.Second, func() { a.wires.Mend("b", "a") })
		},
	} {
		t.Run(name, func(t *testing.T) {
			withAsker(t, func(t *testing.T, a *asker) {
				prepare(a)
				var asking sync.WaitGroup
				for range 3 * QuestionsMax {
					asking.Go(func() {
						if err := a.question(t.Context(), "90s"); err != nil {
							t.Error(err)
						}
					})
				}
				asking.Wait()
				time.Sleep(2 * time.Minute)
				if a.drops.Load() > 0 {
					t.Error("the connection was dropped")
				}
			})
		})
	}
}
