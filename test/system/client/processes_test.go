//go:build processes

package client

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testport"
)

var previous = flag.String("previous", "HEAD", "the commit from which the nodes are upgraded")

func runIn(t *testing.T, dir string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", args, err, out)
	}
}

// buildNodes builds the worker with the previous commit, and with this tree.
func buildNodes(t *testing.T) (old, current string) {
	tree := t.TempDir()
	old, current = filepath.Join(tree, "old"), filepath.Join(tree, "current")
	runIn(t, "../../..", "git", "archive", "-o", filepath.Join(tree, "tree.tar"), *previous)
	runIn(t, tree, "tar", "xf", "tree.tar")
	runIn(t, ".", "cp", "-r", "node", filepath.Join(tree, "chronoshttp"))
	runIn(t, filepath.Join(tree, "chronoshttp"), "go", "build", "-trimpath", "-buildvcs=false", "-o", old, "./node")
	runIn(t, ".", "go", "build", "-buildvcs=false", "-o", current, "./node")
	return old, current
}

// process is a worker that runs.
type process struct {
	*exec.Cmd
	ended chan struct{}
}

// launch starts a worker, and notes the items that it runs.
func (w *web) launch(label, program string, args ...string) *process {
	p := &process{exec.CommandContext(w.t.Context(), program, args...), make(chan struct{})}
	p.Stderr = os.Stderr
	output := must(p.StdoutPipe())
	if err := p.Start(); err != nil {
		w.t.Fatal(err)
	}
	go func() {
		defer close(p.ended)
		for item, id := 0, ""; errOf(fmt.Fscanln(output, &item, &id)) == nil; {
			w.noteStart(item, start{label, id})
		}
		_ = p.Wait()
	}()
	w.t.Cleanup(func() { <-p.ended })
	return p
}

func (p *process) end(signal syscall.Signal) {
	_ = p.Process.Signal(signal)
	<-p.ended
}

// leaderAt waits until a node knows a leader, and returns the number of that.
func leaderAt(t *testing.T, api string) int {
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(100 * time.Millisecond) {
		if resp, err := http.Get("http://" + api + "/api/v1/cluster"); err == nil {
			var status struct{ Leader string }
			_ = json.NewDecoder(resp.Body).Decode(&status)
			resp.Body.Close()
			if leader, err := strconv.Atoi(status.Leader); err == nil {
				return leader
			}
		}
	}
	t.Fatal("nobody leads")
	return 0
}

func TestProcesses(t *testing.T) {
	old, current := buildNodes(t)
	t.Setenv("CHRONOS_TEST_SECRET", string(rig.NewSecret()))
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	dir, addresses := t.TempDir(), make([]string, 6)
	for i := range addresses {
		addresses[i] = testport.Addr(t)
	}
	apis, peers := addresses[:3], addresses[3:]
	w := newWeb(t, 10_000)
	var nodes [3]*process
	launch := func(i int, program string) {
		name := strconv.Itoa(i)
		nodes[i] = w.launch(name+program, program, append([]string{filepath.Join(dir, name), name, apis[i]}, peers...)...)
	}
	for i := range nodes {
		launch(i, old)
	}

	// The proxy checks no health, and answers 502 for a node that is away. It also loses each seventh answer.
	var requests, answers, failures atomic.Int64
	transport := &http.Transport{MaxIdleConnsPerHost: 1_000}
	defer transport.CloseIdleConnections()
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Transport: transport,
		Rewrite:   func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", apis[requests.Add(1)%3] },
		ModifyResponse: func(*http.Response) error {
			if answers.Add(1)%7 == 0 {
				return errors.New("lost")
			}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) {
			failures.Add(1)
			http.Error(w, "<h1>Bad Gateway</h1>", http.StatusBadGateway)
		},
	})
	defer proxy.Close()
	c := must(chronosclient.New(chronosclient.Config{URL: proxy.URL}))

	leaderAt(t, apis[0])
	for _, id := range []string{"mail", "other"} {
		job := chronosclient.Job{ID: id, Handler: "mail", Overlap: chronosclient.OverlapAllowAll}
		for errors.Is(errOf(c.Put(ctx, job)), chronosclient.ErrConflict) { // the previous release, after a lost answer
		}
	}
	x := must(c.Trigger(ctx, "other", request{Group: "g", At: time.Now().Add(time.Hour)}))
	must(c.CancelGroup(ctx, "other", "g"))
	equal(t, "status", must(c.Wait(ctx, x.ID)).Status, chronosclient.StatusCanceled)
	equal(t, "error of Delete", c.Delete(ctx, "other", chronosclient.DeleteOptions{}), nil)

	var enqueuing sync.WaitGroup
	enqueuing.Go(func() { w.enqueue(ctx, c, 40*time.Second) })
	for i := range nodes {
		w.awaitSent(i + 1)
		nodes[i].end(syscall.SIGTERM)
		launch(i, current)
		leaderAt(t, apis[i])
	}
	w.awaitSent(4)
	leader := leaderAt(t, apis[0])
	nodes[leader].end(syscall.SIGKILL)
	t.Logf("the leader is killed after %d items", w.sent.Load())
	enqueuing.Wait()
	for _, p := range nodes {
		p.end(syscall.SIGKILL)
	}
	http.DefaultClient.CloseIdleConnections()
	wrong, interrupted := w.judge(strconv.Itoa(leader) + current)
	t.Logf("%d items, %d requests, of which %d failed at the proxy; the kill has interrupted %d attempts", w.items, requests.Load(), failures.Load(), interrupted)
	equal(t, "items that have not run once", wrong, 0)
}
