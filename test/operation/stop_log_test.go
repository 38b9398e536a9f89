package operation

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// record is a log that all nodes write to.
type record struct {
	mu sync.Mutex
	bytes.Buffer
}

func (r *record) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.Buffer.Write(b)
}

// lines are those of a level.
func (r *record) lines(level string) (out []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for line := range strings.Lines(r.String()) {
		if strings.Contains(line, "level="+level) {
			out = append(out, strings.TrimSpace(line))
		}
	}
	return out
}

// Who stops a cluster in order finds nothing in the log that asks for a person: whether all
// nodes stop at once, or one after the other, and with attempts under way.
func TestOrderlyShutdownLogsNoErrors(t *testing.T) {
	t.Parallel()
	rig.PromptFollowers(t)
	for _, c := range []struct {
		name  string
		apart time.Duration
	}{{"at once", 0}, {"shortly after each other", 300 * time.Millisecond}, {"one after the other", 20 * time.Second}} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log record
				team := rig.NewCluster(t, "a", "b", "c")
				team.Change = func(o *chronos.Options) {
					o.Logger = slog.New(slog.NewTextHandler(&log, nil)).With("on", o.Node)
				}
				team.Open(team.Names...)
				for _, n := range team.Names {
					team.Run(n, "h")
				}
				team.MustPut(chronos.Job{ID: "job", Handler: "h", Schedule: chronos.Every(time.Second), Overlap: chronos.OverlapAllowAll})
				time.Sleep(10*time.Second + 100*time.Millisecond)
				if early := log.lines("ERROR"); len(early) > 0 {
					t.Errorf("before the stop: %q", early)
				}
				var nodes sync.WaitGroup
				for i, n := range team.Names {
					nodes.Go(func() {
						time.Sleep(time.Duration(i) * c.apart)
						if err := team.EndRun(n); err != nil {
							t.Logf("Run of %s: %v", n, err)
						}
						if err := team.Nodes[n].Close(); err != nil {
							t.Errorf("Close of %s: %v", n, err)
						}
					})
				}
				nodes.Wait()
				if late := log.lines("ERROR"); len(late) > 0 {
					t.Errorf("%s", strings.Join(late, "\n"))
				}
			})
		})
	}
}
