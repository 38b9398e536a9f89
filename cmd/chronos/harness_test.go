package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

var update = flag.Bool("update", false, "write the files in testdata anew")

var quiet = slog.New(slog.DiscardHandler)

// buffer is an output that a test reads while a command writes it.
type buffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *buffer) Write(p []byte) (int, error) { b.mu.Lock(); defer b.mu.Unlock(); return b.b.Write(p) }
func (b *buffer) String() string              { b.mu.Lock(); defer b.mu.Unlock(); return b.b.String() }

// terminal runs commands as a person does, at a terminal of 80 columns without colors.
type terminal struct {
	t         *testing.T
	env       map[string]string
	transport http.RoundTripper
	in        string
	width     int
	color     bool
}

func newTerminal(t *testing.T) *terminal {
	return &terminal{t: t, env: map[string]string{"CHRONOS_SERVER": "http://host/chronos/"}, width: 80}
}

// call runs a command, and returns its output, errors included, and its exit code.
func (w *terminal) call(args ...string) (string, int) {
	w.t.Helper()
	out := &buffer{}
	return w.callInto(w.t.Context(), out, out, args...)
}

func (w *terminal) callInto(ctx context.Context, out, errOut *buffer, args ...string) (string, int) {
	c := &command{
		in: strings.NewReader(w.in), out: out, errOut: errOut, env: func(name string) string { return w.env[name] },
		zone: time.UTC, terminal: true, terminalWidth: w.width, color: w.color, transport: w.transport,
	}
	code := c.run(ctx, args)
	return out.String(), code
}

// want runs a command that has to end with the exit code.
func (w *terminal) want(code int, args ...string) string {
	w.t.Helper()
	out, got := w.call(args...)
	if got != code {
		w.t.Fatalf("chronos %s: exit code %d, not %d: %s", strings.Join(args, " "), got, code, out)
	}
	return out
}

// incident is a scheduler in the middle of one: a report has failed, because the database is down.
// The clock is simulated, and stands at 2000-01-01 02:00 UTC.
type incident struct {
	*terminal
	s    *chronos.Scheduler
	mend func() // brings the database back
}

func inIncident(t *testing.T, test func(t *testing.T, i *incident)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s, err := rig.New(t, chronos.Options{InMemory: true, Logger: quiet})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		down := true
		handlers := map[string]chronos.Handler{
			"report": func(context.Context, chronos.Execution) error {
				if down {
					return errors.New("dial tcp 127.0.0.1:5493: connect: connection refused")
				}
				time.Sleep(42 * time.Second)
				return nil
			},
			"work": func(context.Context, chronos.Execution) error { time.Sleep(1200 * time.Millisecond); return nil },
			"slow": func(ctx context.Context, _ chronos.Execution) error { <-ctx.Done(); return ctx.Err() },
		}
		for name, h := range handlers {
			if err := s.Handle(name, h); err != nil {
				t.Fatal(err)
			}
		}
		_, err = s.PutAll(t.Context(), []chronos.Job{
			{ID: "nightly-report", Handler: "report", Schedule: chronos.Cron("CRON_TZ=Europe/Berlin 30 2 * * *")},
			{ID: "send-reminders", Handler: "work", Schedule: chronos.Every(5 * time.Minute)},
			{ID: "sync-inventory", Handler: "slow", Schedule: chronos.Every(time.Hour), Description: "Fetches stock levels"},
			{ID: "invoices", Handler: "work", Schedule: chronos.Cron("CRON_TZ=America/Argentina/Buenos_Aires 0 9 1,15,L * MON-FRI; except=12-25")},
			{ID: "rebuild-index", Handler: "work"},
			{ID: "resize-images", Handler: "images"},
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Pause(chronos.WithActor(t.Context(), "ann"), "invoices", "the tax rate changes"); err != nil {
			t.Fatal(err)
		}
		h, err := chronoshttp.New(chronoshttp.Config{
			Scheduler: s, Logger: quiet, AllowBackup: true,
			Authorize: func(r *http.Request, _ chronoshttp.Access) (string, error) { return "ann", nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		defer h.Close()
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan error, 1)
		go func() { done <- s.Run(ctx) }()
		time.Sleep(2 * time.Hour)
		synctest.Wait() // what is due now has started
		w := newTerminal(t)
		w.transport = inProcess{http.StripPrefix("/chronos", h)}
		test(t, &incident{terminal: w, s: s, mend: func() { down = false }})
		h.Close()
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Run: %v", err)
		}
	})
}

// golden compares a text with a file in testdata.
func golden(t *testing.T, name, got string) {
	t.Helper()
	path := "testdata/" + name
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s has\n%s\nand this is\n%s\nto accept it: go test -update", path, want, got)
	}
}

// watch runs a command that does not end by itself. The function that it returns presses Ctrl-C, and
// returns the output.
func (i *incident) watch(args ...string) func() string {
	ctx, cancel := context.WithCancel(i.t.Context())
	out, done := &buffer{}, make(chan int, 1)
	go func() {
		_, code := i.callInto(ctx, out, out, args...)
		done <- code
	}()
	synctest.Wait()
	return func() string {
		synctest.Wait()
		cancel()
		if code := <-done; code != exitDone {
			i.t.Errorf("chronos %s: exit code %d: %s", strings.Join(args, " "), code, out)
		}
		return out.String()
	}
}

func success(body string) *http.Response {
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(body))}
}

// refusal returns the answer with which a server refuses a request.
func refusal(status int, code, detail string) *http.Response {
	body := fmt.Sprintf(`{"status": %d, "code": %q, "detail": %q}`, status, code, detail)
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}
}

// withoutFindings returns a terminal whose server has no finding, as before a trouble reaches its threshold.
func (w *terminal) withoutFindings() *terminal {
	return w.answering("/findings", func() *http.Response { return success(`{"items": []}`) })
}

// notFinding returns a terminal whose server answers 404 at the paths with a suffix.
func (w *terminal) notFinding(suffix string) *terminal {
	return w.answering(suffix, func() *http.Response {
		return refusal(http.StatusNotFound, "not-found", "there is nothing at this path")
	})
}

// answering returns a terminal that gets another answer at the paths with a suffix.
func (w *terminal) answering(suffix string, answer func() *http.Response) *terminal {
	other := *w
	other.transport = roundTripper(func(r *http.Request) (*http.Response, error) {
		if strings.HasSuffix(r.URL.Path, suffix) {
			return answer(), nil
		}
		return w.transport.RoundTrip(r)
	})
	return &other
}
