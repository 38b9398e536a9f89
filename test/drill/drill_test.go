package drill

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/backups"
)

var losses = flag.Int("losses", 0, "how often TestDrill loses the cluster; 0 skips it")

// TestDrill kills three ephemeral nodes under load, deletes their disks, and starts three new ones. All that was
// acknowledged before the last backup is there, its queued work runs, and no item runs twice that must not.
func TestDrill(t *testing.T) {
	if *losses == 0 {
		t.Skip("make drill runs it")
	}
	d := newDrill(t)
	d.start(0)
	saved := map[string]bool{}
	for loss := 1; loss <= *losses; loss++ {
		d.must(os.WriteFile(d.path("load"), nil, 0o600))
		d.await("a backup with a queue", func() bool { return len(d.savedItems()) >= 150 })
		time.Sleep(time.Duration(loss) * 137 * time.Millisecond % time.Second) // another moment of the backups' cycle
		d.stop(syscall.SIGKILL)
		d.must(errors.Join(os.RemoveAll(d.path("disks")), os.Remove(d.path("load"))))
		for _, item := range d.savedItems() {
			saved[item] = true
		}
		queued := d.notRun(saved)
		if queued == 0 {
			t.Fatal("nothing was queued: the drill proves nothing")
		}
		began := time.Now()
		d.start(loss)
		t.Logf("loss %d: %d calls are saved, %d items were queued; the new cluster took %.1f s", loss, len(saved), queued, time.Since(began).Seconds())
		d.await("the queued work", func() bool { return d.notRun(saved) == 0 })
	}
	d.stop(syscall.SIGTERM)
	d.checkState(saved)
	for item, times := range d.journal("ran") {
		if strings.HasPrefix(item, "once/") && len(times) > 1 {
			t.Errorf("%s ran %d times", item, len(times))
		}
	}
	log, err := os.ReadFile(d.path("log"))
	d.must(err)
	if n := bytes.Count(log, []byte("a backup was restored")); n != *losses {
		t.Errorf("%d restores after %d losses", n, *losses)
	}
	if bytes.Contains(log, []byte("another scheduler")) || bytes.Contains(log, []byte("a copy of this scheduler")) {
		t.Error("a cluster has taken its own backups for another's")
	}
}

type drill struct {
	t           *testing.T
	dir, secret string
	log         *os.File
	nodes       []*exec.Cmd
	began       time.Time // of the current cluster
}

func newDrill(t *testing.T) *drill {
	secret := make([]byte, 32)
	rand.Read(secret)
	d := &drill{t: t, dir: t.TempDir(), secret: base64.StdEncoding.EncodeToString(secret)}
	var err error
	d.log, err = os.OpenFile(d.path("log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	d.must(errors.Join(err, os.Mkdir(d.path("backups"), 0o700), os.WriteFile(d.path("journal"), nil, 0o600)))
	t.Cleanup(func() {
		d.stop(syscall.SIGKILL)
		d.log.Close()
		if log, _ := os.ReadFile(d.path("log")); t.Failed() {
			t.Logf("the end of the nodes' log:\n%s", log[max(0, len(log)-8000):])
		}
	})
	return d
}

func (d *drill) path(name string) string { return filepath.Join(d.dir, name) }

func (d *drill) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *drill) await(what string, done func() bool) {
	d.t.Helper()
	for began := time.Now(); !done(); time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > 3*time.Minute {
			d.t.Fatalf("still waiting for %s", what)
		}
	}
}

// start starts three nodes with new names, addresses and disks, and waits until they have declared their jobs.
func (d *drill) start(generation int) {
	var listeners []net.Listener
	var addrs []string
	for range 3 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		d.must(err)
		listeners, addrs = append(listeners, l), append(addrs, l.Addr().String())
	}
	d.must(os.WriteFile(d.path("addresses"), []byte(strings.Join(addrs, "\n")), 0o600))
	for _, l := range listeners {
		l.Close()
	}
	d.began = time.Now()
	for i, addr := range addrs {
		node := exec.Command(os.Args[0], "-test.run=^TestNode$", "-test.timeout=15m")
		node.Env = append(os.Environ(), "DRILL_SHARED="+d.dir, fmt.Sprintf("DRILL_NODE=n%d%c", generation, 'a'+i), "DRILL_ADDR="+addr, "DRILL_SECRET="+d.secret)
		node.Stdout, node.Stderr = d.log, d.log
		d.must(node.Start())
		d.nodes = append(d.nodes, node)
	}
	d.await("the nodes", func() bool { return len(d.journal("started")) == 3*(generation+1) })
}

// stop sends a signal to all nodes at once, and waits for their ends.
func (d *drill) stop(signal os.Signal) {
	for _, node := range d.nodes {
		_ = node.Process.Signal(signal)
	}
	for _, node := range d.nodes {
		if err := node.Wait(); err != nil && signal != syscall.SIGKILL {
			d.t.Errorf("a node has ended with %v", err)
		}
	}
	d.nodes = nil
}

// journal returns when the nodes have noted something about each item.
func (d *drill) journal(what string) map[string][]time.Time {
	text, err := os.ReadFile(d.path("journal"))
	d.must(err)
	out := map[string][]time.Time{}
	for line := range strings.Lines(string(text)) {
		var item string
		var at int64
		if _, err := fmt.Sscanf(line, what+" %s %d\n", &item, &at); err == nil && strings.HasSuffix(line, "\n") {
			out[item] = append(out[item], time.Unix(0, at))
		}
	}
	return out
}

// savedItems lists what this cluster has acknowledged before the time of its newest backup.
func (d *drill) savedItems() (items []string) {
	files, err := backups.List(d.t.Context(), backup.Dir(d.path("backups")))
	d.must(err)
	for item, at := range d.journal("accepted") {
		if len(files) > 0 && at[0].After(d.began) && at[0].Before(files[0].Time) {
			items = append(items, item)
		}
	}
	return items
}

// notRun counts the saved items of the queue that have not run.
func (d *drill) notRun(saved map[string]bool) (n int) {
	ran := d.journal("ran")
	for item := range saved {
		if strings.HasPrefix(item, "queue/") && ran[item] == nil {
			n++
		}
	}
	return n
}

// checkState looks for the saved jobs and items in the last backup, and for a record of each due time.
func (d *drill) checkState(saved map[string]bool) {
	ctx := d.t.Context()
	s, err := chronos.New(chronos.Options{InMemory: true, Logger: slog.New(slog.DiscardHandler), Backups: &chronos.Backups{
		Store: backup.Dir(d.path("backups")), Restore: &chronos.RestoreOptions{CarryOn: true}, ReadOnly: true,
	}})
	d.must(err)
	defer s.Close()
	found, ticks := map[string]bool{}, 0
	var first, last time.Time
	for x, err := range s.Executions(ctx, chronos.Query{}) {
		d.must(err)
		found[x.Key] = x.Job == "once" || x.Status == chronos.StatusSucceeded
		if x.Job != "tick" {
			continue
		}
		ticks += x.Count
		for _, due := range []time.Time{x.Due, x.RangeTo} {
			if !due.IsZero() && (first.IsZero() || due.Before(first)) {
				first = due
			}
			if due.After(last) {
				last = due
			}
		}
	}
	for j, err := range s.Jobs(ctx, nil) {
		d.must(err)
		found["job/"+j.ID] = true
	}
	for item := range saved {
		if !found[item] {
			d.t.Errorf("%s is lost, or has not succeeded", item)
		}
	}
	if want := int(last.Sub(first)/time.Second) + 1; ticks != want {
		d.t.Errorf("the history has %d of %d due times", ticks, want)
	}
}
