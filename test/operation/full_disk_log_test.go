package operation

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// journal collects log lines of several nodes.
type journal struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (j *journal) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.b.Write(p)
}

func (j *journal) logger(node string) *slog.Logger {
	return slog.New(slog.NewTextHandler(j, &slog.HandlerOptions{Level: slog.LevelInfo})).With("on", node)
}

// take empties the journal.
func (j *journal) take() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	lines := strings.Split(strings.TrimSpace(j.b.String()), "\n")
	j.b.Reset()
	return lines
}

// The disk of one node is full for two minutes in which much is due and its leases are
// renewed: that is one line when it begins and one when it ends, on that node alone.
func TestClusterFullDiskIsLoggedOnce(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	t.Parallel()
	for name, leads := range map[string]bool{"leader": true, "follower": false} {
		t.Run(name, func(t *testing.T) {
			full := rig.FullDisks(t)
			synctest.Test(t, func(t *testing.T) { fullDiskIsLoggedOnce(t, full, leads) })
		})
	}
}

func fullDiskIsLoggedOnce(t *testing.T, full *atomic.Pointer[string], leads bool) {
	var log journal
	c := rig.NewCluster(t, "a", "b", "c")
	c.Change = func(o *chronos.Options) { o.Logger = log.logger(o.Node) }
	c.Open(c.Names...)
	defer c.CloseAll()
	for _, name := range c.Names {
		c.Run(name, "h")
	}
	node := c.Leader()
	if !leads {
		node = c.Follower()
	}
	c.MustPut(chronos.Job{ID: "job", Handler: "h", Schedule: chronos.Every(time.Second)})
	time.Sleep(5 * time.Second)
	log.take()
	full.Store(&node)
	time.Sleep(2 * time.Minute)
	full.Store(nil)
	time.Sleep(10 * time.Second)
	lines := log.take()
	var disk []string
	for _, line := range lines {
		if strings.Contains(line, "chronos: disk") {
			disk = append(disk, line)
		}
	}
	if len(disk) != 2 || !strings.Contains(disk[0], "disk full") || !strings.Contains(disk[1], "free space again") ||
		!strings.Contains(disk[0], "on="+node) || len(lines) > 6 { // what it led to is logged as rarely
		t.Errorf("the disk of %s was full:\n%s", node, strings.Join(lines, "\n"))
	}
}
