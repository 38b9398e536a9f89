package autobackup

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/backups/restore"
)

func TestOnlyAnIntactEphemeralNodeSavesAFailedStart(t *testing.T) {
	for name, c := range map[string]struct {
		cluster *Cluster
		nodeErr error
		backups int
	}{
		"ephemeral":         {ephemeral, nil, 1},
		"with a directory":  {durable, nil, 0},
		"stopped by itself": {ephemeral, errBoom, 0},
	} {
		inBubble(t, name, func(t *testing.T) {
			n := newFakeNode(t, "a", newMemoryStore(), Options{Cluster: c.cluster})
			n.err = c.nodeErr
			n.SaveFailedStart()
			n.wantBackups(c.backups)
		})
	}
}

func TestOrphanIsSavedWithoutACommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if New(Options{Store: newMemoryStore(), Cluster: singleReplica}, Node{}).CanSaveOrphan() {
			t.Error("an orphan abandons its directory although its next start restores nothing")
		}
		n := newFakeNode(t, "a", newMemoryStore(), Options{Cluster: singleReplica, Restore: &restore.Options{}})
		before := n.state.Index()
		if err := n.SaveOrphan(t.Context()); err != nil || !n.CanSaveOrphan() {
			t.Errorf("CanSaveOrphan is %t; %v", n.CanSaveOrphan(), err)
		}
		n.wantBackups(1)
		if n.state.Index() != before {
			t.Error("a node without a leader has committed a claim")
		}
	})
}

func TestBackupsGoOnAfterARecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const warning = "has writes that the recovery has lost"
		lost := runningNode(t, Options{Cluster: durable})
		lost.Stop()
		lost.release()
		n := newFakeNode(t, "b", lost.files, Options{Cluster: durable})
		n.start()
		if n.Status().Err == nil {
			t.Fatal("the survivor knows the backup of the lost node")
		}
		n.ContinueAfterRecovery(t.Context())
		pass(time.Second)
		if err := n.Status().Err; err != nil {
			t.Error(err)
		}
		n.wantLogged(warning, 1)
		n.ContinueAfterRecovery(t.Context())
		n.wantLogged(warning, 1)
	})
}
