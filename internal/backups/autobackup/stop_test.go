package autobackup

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/backups/restore"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
)

func TestDrainBringsABackupForward(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := runningNode(t, Options{})
		pass(time.Second)
		n.wantBackups(1)
		n.BeginDrain()
		pass(time.Second)
		n.wantBackups(2)
	})
}

func TestLastBackup(t *testing.T) {
	restores := &restore.Options{}
	for name, c := range map[string]struct {
		options             Options
		othersGoOn, refused bool
		nodeErr             error

		backups, seals int
		lock           string
		err            error
	}{
		"alone":                        {backups: 2, seals: 1, lock: "closed"},
		"others go on":                 {options: Options{Cluster: ephemeral}, othersGoOn: true, backups: 1},
		"a single replica hands over":  {options: Options{Cluster: singleReplica}, othersGoOn: true, backups: 2, seals: 1},
		"it fails during a handover":   {options: Options{Cluster: singleReplica}, othersGoOn: true, refused: true, backups: 1, seals: 1},
		"it fails beside a directory":  {options: Options{Cluster: durable}, refused: true, backups: 1, seals: 1, lock: "unsaved"},
		"it fails before a restore":    {options: Options{Restore: restores}, refused: true, backups: 1, seals: 1, lock: "unsaved", err: errBoom},
		"it fails on an ephemeral one": {options: Options{Cluster: ephemeral}, refused: true, backups: 1, seals: 1, lock: "unsaved", err: errBoom},
		"the node has stopped itself":  {options: Options{Restore: restores}, nodeErr: raftfsm.ErrStopped, backups: 1, seals: 1, lock: "unsaved", err: errs.ErrStopped},
		"the node was a saved orphan":  {options: Options{Restore: restores}, nodeErr: raftfsm.ErrSaved, backups: 1, seals: 1, lock: "closed"},
	} {
		inBubble(t, name, func(t *testing.T) {
			n := runningNode(t, c.options)
			n.othersGoOn = c.othersGoOn
			n.err = c.nodeErr
			if c.refused {
				n.files.refuseBackups()
			}
			n.Stop()
			n.release()
			n.wantLock(c.lock)
			if n.seals != c.seals {
				t.Errorf("the log was sealed %d times, want %d", n.seals, c.seals)
			}
			err := n.CloseError()
			if !errors.Is(err, c.err) || (err != nil && !strings.Contains(err.Error(), "may lack the changes since 2000-01-01T00:00:00Z")) {
				t.Errorf("Close returns %v, want %v", err, c.err)
			}
			pass(2 * time.Hour) // no further backup follows a stop
			n.wantBackups(c.backups)
		})
	}
}

func TestLastNodeSavesWhatTheOthersHaveLeft(t *testing.T) {
	for name, c := range map[string]struct {
		othersWentOn, refused bool

		backups int
		logged  string
		err     error
	}{
		"after an optional backup": {othersWentOn: true, backups: 3, logged: "a backup has its state"},
		"with a store that fails":  {othersWentOn: true, refused: true, backups: 2, logged: "may have the last copy", err: errBoom},
		"after a final backup":     {backups: 2, logged: "may have the last copy"},
	} {
		inBubble(t, name, func(t *testing.T) {
			n := runningNode(t, Options{Cluster: singleReplica})
			n.othersGoOn = c.othersWentOn
			n.Stop()
			n.change()
			if c.refused {
				n.files.refuseBackups()
			}
			n.CloseAsLastNode()
			n.wantBackups(c.backups)
			n.wantLogged("closes without a successor", 1)
			n.wantLogged(c.logged, 1)
			if err := n.CloseError(); !errors.Is(err, c.err) {
				t.Errorf("Close returns %v, want %v", err, c.err)
			}
		})
	}
}

func TestHangingStoreGetsItsShareOfTheStop(t *testing.T) {
	for name, c := range map[string]struct{ closeTimeout, timeToClose, backup, release time.Duration }{
		"without a drain":    {0, 10 * time.Second, 7 * time.Second, 3 * time.Second},
		"after a long drain": {0, 2800 * time.Millisecond, 1400 * time.Millisecond, 1400 * time.Millisecond},
		"with CloseTimeout":  {5 * time.Second, 10 * time.Second, 5 * time.Second, 3 * time.Second},
	} {
		inBubble(t, name, func(t *testing.T) {
			n := runningNode(t, Options{CloseTimeout: c.closeTimeout})
			n.timeToClose = c.timeToClose
			n.files.slowDown(time.Hour)
			wantDuration(t, "the last backup", n.Stop, c.backup)
			wantDuration(t, "the call of ReleaseLock", n.ReleaseLock, 0)
			wantDuration(t, "the release", n.Wait, c.release)
		})
	}
}

// The file "closed" tells the next start that the backup is complete.
func TestReleaseGetsTheTimeThatTheLastBackupHasLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := runningNode(t, Options{CloseTimeout: time.Minute})
		n.Stop()
		n.files.slowDown(5 * time.Second)
		n.release()
		n.wantLock("closed")
	})
}

// wantDuration checks how much time passes on the fake clock during a call.
func wantDuration(t *testing.T, what string, call func(), want time.Duration) {
	t.Helper()
	began := time.Now()
	call()
	if took := time.Since(began); took != want {
		t.Errorf("%s has taken %v, want %v", what, took, want)
	}
}
