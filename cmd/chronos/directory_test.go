package main

import (
	"bufio"
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/testquick"
)

// TestMain is also the programs that tests kill.
func TestMain(m *testing.M) {
	if dir := os.Getenv("CHRONOS_TEST_DIR"); dir != "" {
		fmt.Println(serveJobs(dir, os.Getenv("CHRONOS_TEST_URL")))
		return
	}
	if dir := os.Getenv("CHRONOS_TEST_COPY"); dir != "" {
		fmt.Println(holdCopy(dir))
		return
	}
	testquick.PrepareSimulations()
	os.Exit(m.Run())
}

// serveJobs runs a webhook and a handler that never ends, until the process is killed.
func serveJobs(dir, url string) error {
	s, err := chronos.New(chronos.Options{Dir: dir, Node: "billing-1", Logger: quiet})
	if err != nil {
		return err
	}
	err = s.Handle("endless", func(ctx context.Context, _ chronos.Execution) error {
		fmt.Println("running")
		<-ctx.Done()
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	_, err = s.PutAll(context.Background(), []chronos.Job{
		{ID: "import", Handler: "endless"},
		{ID: "ping", Webhook: &chronos.Webhook{URL: url}, Schedule: chronos.Every(100 * time.Millisecond)},
	})
	if err != nil {
		return err
	}
	if _, err := s.Trigger(context.Background(), "import", chronos.TriggerRequest{}); err != nil {
		return err
	}
	return s.Run(context.Background())
}

// fingerprint lists every file of a directory with its content, size, mode and time.
func fingerprint(t *testing.T, dir string) string {
	t.Helper()
	var all strings.Builder
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		fmt.Fprintln(&all, path, info.Mode(), info.Size(), info.ModTime().UnixNano())
		if d.IsDir() {
			return nil
		}
		content, err := os.ReadFile(path)
		fmt.Fprintf(&all, "%x\n", sha256.Sum256(content))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}

// newReceiver starts a server for webhooks. connections counts those that were opened so far, also
// if the server had not accepted them yet.
func newReceiver(t *testing.T) (url string, connections func() int64) {
	var accepted atomic.Int64
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.Config.SetKeepAlivesEnabled(false)
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			accepted.Add(1)
		}
	}
	server.Start()
	t.Cleanup(server.Close)
	return server.URL, func() int64 {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, nil)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := server.Client().Do(req) // is accepted after all earlier connections
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		return accepted.Add(-1) // without this one
	}
}

// A directory is refused while its program runs. After the program was killed, its jobs are shown.
// That changes no byte of it, sends no webhook and leaves no copy.
func TestDirectory(t *testing.T) {
	url, connections := newReceiver(t)
	dir, temporary := t.TempDir(), t.TempDir()
	t.Setenv("TMPDIR", temporary)
	t.Setenv("TMP", temporary) // for Windows
	child := exec.CommandContext(t.Context(), os.Args[0])
	child.Env = append(os.Environ(), "CHRONOS_TEST_DIR="+dir, "CHRONOS_TEST_URL="+url)
	lines, err := child.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	if line, _ := bufio.NewReader(lines).ReadString('\n'); line != "running\n" {
		t.Fatalf("the program says %q", line)
	}
	w := newTerminal(t)
	if out := w.want(exitFailed, "jobs", "--dir", dir); !strings.Contains(out, "give the --server of its HTTP API instead of --dir, or stop it") {
		t.Errorf("while it runs: %s", out)
	}
	if err := child.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = child.Wait() // it was killed

	before, sent := fingerprint(t, dir), connections()
	for line, has := range map[string]string{
		"jobs":                                   "ping",
		"runs import --json":                     `"status":"pending"`,
		"runs import":                            "interrupted",
		"why import":                             "was interrupted in attempt 1",
		"status":                                 "No program is running with this directory",
		"cancel import --all --dry-run":          "1 unfinished",
		"why ping":                               "No program is running with this directory",
		"backup " + t.TempDir() + "/jobs.backup": "bytes",
	} {
		if out := w.want(exitDone, append(strings.Fields(line), "--dir", dir)...); !strings.Contains(out, has) {
			t.Errorf("%s does not say %q: %s", line, has, out)
		}
	}
	if out := w.want(exitDone, "__complete", "why", "--dir", dir, "im"); !strings.HasPrefix(out, "import\n") {
		t.Errorf("completed: %s", out)
	}
	for _, line := range []string{"trigger import", "pause import", "redrive import --all", "tail"} {
		w.want(exitUsage, append(strings.Fields(line), "--dir", dir)...)
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	out := &buffer{}
	if text, code := w.callInto(canceled, out, out, "jobs", "--dir", dir); code != exitFailed {
		t.Errorf("after Ctrl-C: exit code %d: %s", code, text)
	}
	if after := fingerprint(t, dir); after != before {
		t.Errorf("the directory was\n%s\nand is\n%s", before, after)
	}
	if n := connections() - sent; n != 0 {
		t.Errorf("%d connections were opened for webhooks", n)
	}
	if left, err := os.ReadDir(temporary); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v %v", left, err)
	}
}

func TestNoDirectory(t *testing.T) {
	w := newTerminal(t)
	empty := t.TempDir()
	for _, dir := range []string{empty, filepath.Join(empty, "missing")} {
		w.want(exitFailed, "jobs", "--dir", dir)
	}
	if left, err := os.ReadDir(empty); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v %v", left, err)
	}
}
