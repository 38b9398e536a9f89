package autobackup

import (
	"errors"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/backups/restore"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
)

func TestStartWritesOnlyAfterTheRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode(t, "a", newMemoryStore(), Options{Restore: &restore.Options{}})
		n.restore = func(restore.Start) error { return errBoom }
		if err := n.Start(t.Context()); !errors.Is(err, errBoom) {
			t.Errorf("a failed restore gives %v", err)
		}
		pass(time.Second)
		n.wantBackups(0)
		n.wantLock("")

		n.restore = func(restore.Start) error { return nil }
		n.start()
		n.wantBackups(1)
		n.wantLock("renewed")
	})
}

func TestRestoreGetsTheOptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before := time.Now()
		n := newFakeNode(t, "a", newMemoryStore(), Options{
			Restore: &restore.Options{Hold: true}, Required: true, ReadOnly: true, RestoreBefore: before, LockTimeout: time.Minute,
			Cluster: &Cluster{JoinTimeout: time.Hour},
		})
		var got restore.Start
		n.restore = func(start restore.Start) error {
			got = start
			return nil
		}
		n.start()
		got.LateDiscovery = nil // functions are never equal
		want := restore.Start{
			Options: restore.Options{Hold: true}, Store: n.files, Required: true, ReadOnly: true, RestoreBefore: before,
			LockTimeout: time.Minute, JoinTimeout: time.Hour,
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestOnlyASingleReplicaGivesUpAfterALateDiscovery(t *testing.T) {
	for name, c := range map[string]struct {
		cluster *Cluster
		warning raftfsm.Warning
		want    error
	}{
		"a single replica": {singleReplica, raftfsm.Warning{Kind: raftfsm.OtherCluster, Nodes: []string{"old"}}, errs.ErrLocked},
		"another warning":  {singleReplica, raftfsm.Warning{Nodes: []string{"old"}}, nil},
		"three replicas":   {ephemeral, raftfsm.Warning{Kind: raftfsm.OtherCluster, Nodes: []string{"old"}}, nil},
	} {
		inBubble(t, name, func(t *testing.T) {
			n := newFakeNode(t, "a", newMemoryStore(), Options{Restore: &restore.Options{}, Cluster: c.cluster})
			n.warnings = []raftfsm.Warning{c.warning}
			n.restore = func(start restore.Start) error { return start.LateDiscovery() }
			if err := n.Start(t.Context()); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}
