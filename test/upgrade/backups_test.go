//go:build campaign

package upgrade

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// A service is a deployment without volumes: only its store lasts.
type service struct {
	t         *testing.T
	names     []string
	store     string
	reminders int
}

// start starts all nodes with new directories.
func (s *service) start(binary string, carryOn bool) *cluster {
	c := newCluster(s.t, s.names...)
	c.args = []string{"-store", s.store, fmt.Sprint("-carry-on=", carryOn)}
	for _, name := range s.names {
		c.start(name, binary)
	}
	return c
}

// deploy starts the service, checks that it has all reminders so far, and adds one. It returns the feature level.
func (s *service) deploy(binary string, carryOn bool) (c *cluster, level int) {
	s.t.Helper()
	c = s.start(binary, carryOn)
	for _, name := range s.names {
		c.awaitReady(name)
	}
	job := chronos.Job{ID: "remind", Handler: "work"}
	c.put("a", job)
	s.reminders++
	request := chronos.TriggerRequest{Key: fmt.Sprint(s.reminders), Group: "customer", At: time.Now().Add(time.Hour), Payload: []byte("payload")}
	if _, err := c.ask("a", order{Op: "trigger", Job: job, Trigger: request}); err != nil {
		s.t.Fatal(err)
	}
	c.awaitLedger("a", job.ID, fmt.Sprint(s.reminders, " waiting reminders"), func(rows []chronos.Execution) bool {
		return len(rows) == s.reminders && !slices.ContainsFunc(rows, func(x chronos.Execution) bool { return x.Status != chronos.StatusPending })
	})
	return c, c.level("a")
}

// stop ends all nodes. If they are killed, it first waits for a backup of all that they have.
func (s *service) stop(c *cluster, signal syscall.Signal) {
	if signal == syscall.SIGKILL {
		for before := len(s.files(".backup")); len(s.files(".backup")) < before+2; time.Sleep(200 * time.Millisecond) {
			c.put("a", chronos.Job{ID: fmt.Sprint("change-", time.Now().UnixNano()), Handler: "work"})
		}
	}
	for _, name := range s.names {
		c.stop(name, signal)
	}
}

func (s *service) files(suffix string) []string {
	names, _ := filepath.Glob(filepath.Join(s.store, "*"+suffix))
	return names
}

// TestStoreThereAndBack: the older program restores what this one has written since the upgrade, also from a store
// in which a killed process has left its lock.
func TestStoreThereAndBack(t *testing.T) {
	older, newer := programs(t)
	for _, names := range [][]string{{"a"}, {"a", "b", "c"}} {
		t.Run(strings.Join(names, ""), func(t *testing.T) {
			s := &service{t: t, names: names, store: t.TempDir()}
			c, olderLevel := s.deploy(older, true)
			s.stop(c, syscall.SIGTERM)
			for i, step := range []struct {
				binary  string
				carryOn bool
				signal  syscall.Signal
			}{
				{newer, true, syscall.SIGTERM}, {older, true, syscall.SIGTERM},
				{newer, false, syscall.SIGTERM}, {newer, true, syscall.SIGKILL}, {older, false, syscall.SIGTERM},
			} {
				c, level := s.deploy(step.binary, step.carryOn)
				if level != olderLevel {
					t.Fatalf("deployment %d has feature level %d, the older program %d", i, level, olderLevel)
				}
				if line := c.firstError("a"); line != "" {
					t.Errorf("deployment %d: %s", i, line)
				}
				s.stop(c, step.signal)
			}
			if len(s.files(".lock")) == 0 {
				t.Error("the killed processes have left no lock")
			}
		})
	}
}

// firstError returns the first error in a node's log, "" if there is none.
func (c *cluster) firstError(node string) string {
	for line := range strings.Lines(c.logOf(node)) {
		if strings.Contains(line, "level=ERROR") {
			return line
		}
	}
	return ""
}

// TestOlderProgramRefusesNewerBackup: it must not take one for damaged, and start from an older one.
func TestOlderProgramRefusesNewerBackup(t *testing.T) {
	older, newer := programs(t)
	alone := newCluster(t, "a")
	alone.start("a", older)
	alone.awaitReady("a")
	olderLevel := alone.level("a")
	alone.stop("a", syscall.SIGTERM)
	s := &service{t: t, names: []string{"a"}, store: t.TempDir()}
	c, level := s.deploy(newer, true)
	if s.stop(c, syscall.SIGTERM); level == olderLevel {
		t.Skip("both programs have the same feature level")
	}
	c = s.start(older, true)
	select {
	case <-c.nodes["a"].ready:
		t.Fatal("the older program starts")
	case <-c.nodes["a"].gone:
	}
	if log := c.logOf("a"); !strings.Contains(log, "upgrade the module") || strings.Contains(log, "damaged") {
		t.Error(log)
	}
}
