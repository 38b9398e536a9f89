package operation

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// onDisk replaces the cluster with one whose nodes can start again.
func (n *night) onDisk() {
	n.CloseAll()
	n.Cluster = rig.NewCluster(n.T, "a", "b", "c")
	n.Change = func(o *chronos.Options) {
		n.ways[o.Node] = &cutOffShelf{shelf: n.shelf}
		o.Logger, o.Cluster.Ephemeral, o.Cluster.JoinTimeout = n.log.logger(o.Node), true, 5*time.Second
		o.Backups = &chronos.Backups{Store: n.ways[o.Node], Interval: nightInterval, Restore: &carryOn}
	}
	n.Open(n.Names...)
}

// startInVain starts a node that finds no leader, until it gives up or is interrupted after a time.
func (n *night) startInVain(name string, limit time.Duration, want error) {
	n.T.Helper()
	ctx, cancel := context.WithTimeout(n.T.Context(), limit)
	defer cancel()
	if _, err := chronos.NewContext(ctx, n.Options(name)); !errors.Is(err, want) {
		n.T.Fatalf("the start of %s: %v", name, err)
	}
}

func TestRestartedSurvivorWritesALastBackup(t *testing.T) {
	for name, c := range map[string]struct {
		limit                time.Duration
		want                 error
		young, stateIsBehind bool
	}{
		"interrupted":                       {limit: time.Second, want: context.DeadlineExceeded},
		"timed out":                         {limit: time.Hour, want: chronos.ErrNoLeader},
		"before the first backup":           {limit: time.Second, want: context.DeadlineExceeded, young: true},
		"only its log has the newest claim": {limit: time.Second, want: context.DeadlineExceeded, stateIsBehind: true},
	} {
		t.Run(name, func(t *testing.T) {
			atNight(t, func(n *night) {
				n.onDisk()
				n.shelf.fail(shelfFaults{down: c.young})
				n.backedUp("early")
				survivor := n.loseAllButAFollower("last")
				n.lose(survivor)
				n.shelf.fail(shelfFaults{})
				if c.stateIsBehind { // as after a kill, which loses what the state has not flushed
					if err := os.RemoveAll(filepath.Join(n.Dir, survivor, "state")); err != nil {
						n.T.Fatal(err)
					}
				}
				puts := n.shelf.count(&n.shelf.puts)
				for range 3 {
					n.startInVain(survivor, c.limit, c.want)
				}
				wantCount(n.T, "backups of three starts", n.shelf.count(&n.shelf.puts)-puts, 1)
				n.wantRestored("early", "last")
			})
		})
	}
}

func TestRestartedNodeWritesNoBackupOverANewerOne(t *testing.T) {
	atNight(t, func(n *night) {
		n.onDisk()
		n.backedUp("early")
		behind := n.loseOneAfter("between")
		n.backedUp("late")
		n.lose(n.but(behind)...)
		puts := n.shelf.count(&n.shelf.puts)
		n.startInVain(behind, time.Second, context.DeadlineExceeded)
		wantCount(n.T, "backups of the start", n.shelf.count(&n.shelf.puts)-puts, 0)
		n.wantRestored("between", "early", "late")
	})
}

// loseOneAfter puts a job, and ends a follower.
func (n *night) loseOneAfter(job string) (lost string) {
	lost = n.Follower()
	n.put(lost, job)
	n.lose(lost)
	return lost
}

// The way of docs/runbook.md#restore-from-a-file.
func TestRescuedBackupGetsIntoANewCluster(t *testing.T) {
	atNight(t, func(n *night) {
		n.backedUp("early")
		survivor := n.loseAllButAFollower("last")
		var file bytes.Buffer
		if err := bridge.Of(n.Nodes[survivor]).BackupOwnState(n.T.Context(), &file); err != nil {
			n.T.Fatal(err)
		}
		n.lose(survivor)
		n.shelf = newShelf()
		s, err := rig.New(n.T, chronos.Options{InMemory: true, Logger: rig.Quiet, Backups: &chronos.Backups{Store: n.shelf}})
		if err != nil {
			n.T.Fatal(err)
		}
		if err := errors.Join(s.RestoreWith(n.T.Context(), &file, carryOn), s.Close()); err != nil {
			n.T.Fatal(err)
		}
		n.start("x", "y", "z")
		n.backedUp("new")
		n.wantRestored("early", "last", "new")
	})
}
