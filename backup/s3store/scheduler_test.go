package s3store

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
)

func optionsFor(s backup.Store, dir string) chronos.Options {
	return chronos.Options{
		Dir: dir, InMemory: dir == "", Logger: slog.New(slog.DiscardHandler),
		Backups: &chronos.Backups{Store: s, Interval: time.Second, Keep: 1, Restore: &chronos.RestoreOptions{CarryOn: true}},
	}
}

// TestServerFailsUnderScheduler: jobs go on, the status says what is wrong, and backups resume.
func TestServerFailsUnderScheduler(t *testing.T) {
	server := startServer(t)
	bucket := mustNew(t, configAt(server.url))
	s, err := chronos.New(optionsFor(bucket, ""))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var runs atomic.Int64
	_, err = s.Put(t.Context(), chronos.Job{ID: "tick", Handler: "tick", Schedule: chronos.Every(time.Second)})
	if err := errors.Join(err, s.Handle("tick", func(context.Context, chronos.Execution) error { runs.Add(1); return nil })); err != nil {
		t.Fatal(err)
	}
	go s.Run(t.Context())
	for _, fault := range []func(http.ResponseWriter, *http.Request, http.Handler){failAll, cutUploads, cutDownloads, stallUploads} {
		healed := time.Now()
		await(t, "a backup", func() bool { st := s.Status().Backup; return st.Err == nil && !st.Overdue && st.Newest.After(healed) })
		server.breakWith(fault)
		before := runs.Load()
		await(t, "the alarm, while jobs run", func() bool { return s.Status().Backup.Overdue && runs.Load() > before+1 })
		server.breakWith(nil)
	}
	s.Close()
	for _, fault := range []func(http.ResponseWriter, *http.Request, http.Handler){failAll, cutDownloads} {
		server.breakWith(fault)
		if _, err := chronos.New(optionsFor(bucket, "")); err == nil || errors.Is(err, chronos.ErrCorrupt) {
			t.Errorf("a start while the server fails: %v", err)
		}
	}
}

// TestServerAndKills has this many jobs, whose payloads make a backup of several parts.
const childJobs, childPayload = 40, 240 << 10

// TestChild is a process that restores, and then changes a job until it is killed.
func TestChild(t *testing.T) {
	endpoint := os.Getenv("S3STORE_CHILD_ENDPOINT")
	if endpoint == "" {
		t.Skip("only for TestServerAndKills")
	}
	s, err := chronos.New(optionsFor(mustNew(t, configAt(endpoint)), os.Getenv("S3STORE_CHILD_DIR")))
	if err != nil {
		t.Fatal(err)
	}
	for ; ; time.Sleep(100 * time.Millisecond) {
		if _, err := s.Put(t.Context(), chronos.Job{ID: "changing", Handler: "h", Description: time.Now().String()}); err != nil {
			t.Fatal(err)
		}
	}
}

// TestServerAndKills kills a process before and after each request of a restore, a backup and the removal of
// an old one. The next process has every job, on the same directory or a new one.
func TestServerAndKills(t *testing.T) {
	server := startServer(t)
	bucket := mustNew(t, configAt(server.url))
	first, err := chronos.New(optionsFor(bucket, ""))
	if err != nil {
		t.Fatal(err)
	}
	payloads := randomBytes(childJobs * childPayload)
	for i := range childJobs {
		if _, err := first.Put(t.Context(), chronos.Job{ID: fmt.Sprint("job", i), Handler: "h", Payload: payloads[i*childPayload:][:childPayload]}); err != nil {
			t.Fatal(err)
		}
	}
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	const requests = 10 // of a restore and one backup
	for n := int64(1); n <= requests+1; n++ {
		name, isLast := fmt.Sprint("request ", n), func(count int64, _ *http.Request) bool { return count >= n }
		if n > requests {
			name, isLast = "removal", func(_ int64, r *http.Request) bool { return r.Method == http.MethodDelete }
		}
		for _, after := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " carried out ", after), func(t *testing.T) {
				dir := t.TempDir()
				last := server.killAt(t, dir, isLast, after)
				t.Logf("killed at %s %s?%.20s", last.Method, last.URL.Path, last.URL.RawQuery)
				if n%2 != 0 { // every other kill loses the disk
					dir = ""
				}
				wantAllJobs(t, optionsFor(bucket, dir))
			})
		}
	}
}

// wantAllJobs starts a scheduler that does not write, and looks for the jobs of the first backup.
func wantAllJobs(t *testing.T, o chronos.Options) {
	o.Backups.ReadOnly = true
	s, err := chronos.New(o)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for i := range childJobs {
		if _, err := s.Get(t.Context(), fmt.Sprint("job", i)); err != nil {
			t.Fatal(err)
		}
	}
}

// killAt runs a child until its last request, which the server carries out first if after is set.
func (s *server) killAt(t *testing.T, dir string, isLast func(count int64, r *http.Request) bool, after bool) *http.Request {
	child := exec.Command(os.Args[0], "-test.run=^TestChild$", "-test.timeout=5m")
	child.Env, child.Stdout = append(os.Environ(), "S3STORE_CHILD_ENDPOINT="+s.url, "S3STORE_CHILD_DIR="+dir), os.Stdout
	var count atomic.Int64
	reached := make(chan *http.Request, 1)
	s.breakWith(func(w http.ResponseWriter, r *http.Request, pass http.Handler) {
		if !isLast(count.Add(1), r) {
			pass.ServeHTTP(w, r)
			return
		}
		if after {
			pass.ServeHTTP(httptest.NewRecorder(), r)
		}
		select {
		case reached <- r:
		default:
		}
		panic(http.ErrAbortHandler)
	})
	defer s.breakWith(nil)
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- child.Wait() }()
	select {
	case r := <-reached:
		_, _ = child.Process.Kill(), <-ended
		return r
	case err := <-ended:
		t.Fatalf("the child has ended by itself: %v", err)
		return nil
	}
}
