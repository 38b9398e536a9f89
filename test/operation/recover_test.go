package operation

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// confirmation returns that of the plan to recover at a node.
func (n *night) confirmation(node string) chronos.RecoverRequest {
	n.T.Helper()
	plan, err := n.Nodes[node].Recover(n.T.Context(), chronos.RecoverRequest{})
	if err != nil {
		n.T.Fatal(err)
	}
	return chronos.RecoverRequest{Confirmation: plan.Confirmation}
}

func (n *night) recover(node string, req chronos.RecoverRequest) {
	n.T.Helper()
	if _, err := n.Nodes[node].Recover(n.T.Context(), req); err != nil {
		n.T.Fatal(err)
	}
}

func TestConfirmationOfAHealedPartitionIsVoid(t *testing.T) {
	atNight(t, func(n *night) {
		node := n.Follower()
		n.Net.Isolate("addr-" + node)
		time.Sleep(3 * time.Second)
		old := n.confirmation(node)
		n.Net.Join("addr-" + node)
		time.Sleep(5 * time.Second)
		n.put(node, "healed")
		n.Net.Isolate("addr-" + node)
		time.Sleep(3 * time.Second)
		if _, err := n.Nodes[node].Recover(n.T.Context(), old); !errors.Is(err, chronos.ErrConflict) {
			n.T.Errorf("Recover: %v", err)
		}
	})
}

// surviveBehindABackup leaves one node, which lacks the job "between" of the newest backup.
func (n *night) surviveBehindABackup() (survivor string) {
	n.backedUp("early")
	survivor, leader := n.Follower(), n.Leader()
	n.Net.Isolate("addr-" + survivor)
	n.put(leader, "between")
	time.Sleep(nightInterval + time.Second)
	n.lose(n.but(survivor)...)
	n.Net.Join("addr-" + survivor)
	n.shelf.fail(shelfFaults{down: true}) // or the survivor may take the lost leader for a copy of itself, and pass over it
	time.Sleep(nightInterval)
	n.shelf.fail(shelfFaults{})
	time.Sleep(nightInterval)
	return survivor
}

func TestBackupsGoOnAfterARecoveryBehindTheNewest(t *testing.T) {
	for name, storeIsDown := range map[string]bool{"at once": false, "when it is repeated with a store that works": true} {
		t.Run(name, func(t *testing.T) {
			atNight(t, func(n *night) {
				survivor := n.surviveBehindABackup()
				s, req := n.Nodes[survivor], n.confirmation(survivor)
				if storeIsDown {
					n.shelf.fail(shelfFaults{down: true})
					n.recover(survivor, req)
					wantCount(n.T, "errors", len(n.log.about("cannot continue the backups")), 1)
					n.shelf.fail(shelfFaults{})
					time.Sleep(nightInterval + time.Second)
					if err := s.Status().Backup.Err; !errors.Is(err, chronos.ErrConflict) || !strings.Contains(err.Error(), "recovery") {
						n.T.Errorf("the status: %v", err)
					}
				}
				before := n.shelf.names()
				n.recover(survivor, req)
				time.Sleep(time.Second)
				if err := s.Status().Backup.Err; err != nil {
					n.T.Errorf("the status: %v", err)
				}
				n.backedUp("recovered")
				n.recover(survivor, req)
				wantCount(n.T, "warnings", len(n.log.about("the newest backup has writes that the recovery")), 1)
				n.lose(survivor)
				n.wantRestored("early", "recovered")
				if after := n.shelf.names(); !slices.Contains(after, slices.Max(before)) {
					n.T.Errorf("the backup of the lost nodes is gone: %v", after)
				}
			})
		})
	}
}

func TestRecoveryLeavesTheStoreOfAnotherScheduler(t *testing.T) {
	atNight(t, func(n *night) {
		other, err := rig.New(n.T, chronos.Options{InMemory: true, Logger: rig.Quiet, Backups: &chronos.Backups{Store: n.shelf}})
		if err != nil {
			n.T.Fatal(err)
		}
		_, err = other.Put(n.T.Context(), chronos.Job{ID: "other", Handler: "h"})
		if err := errors.Join(err, other.Close()); err != nil {
			n.T.Fatal(err)
		}
		n.put("a", "ours")
		n.lose("b", "c")
		time.Sleep(3 * time.Second)
		n.recover("a", n.confirmation("a"))
		n.backedUp("recovered")
		n.wantRestored("other")
		rig.WantError(n.T, n.Nodes["a"].Close(), chronos.ErrConflict)
		delete(n.Nodes, "a")
	})
}

func TestRecoverReturnsWhenTheNodeTakesPart(t *testing.T) {
	atNight(t, func(n *night) {
		n.Run("a", "h")
		n.lose("b", "c")
		time.Sleep(10 * time.Second)
		n.recover("a", n.confirmation("a"))
		st := n.Nodes["a"].Status()
		if !st.Ready || slices.ContainsFunc(st.Members, func(m chronos.Member) bool { return m.Node == "a" && (m.Held || m.Expired) }) {
			n.T.Errorf("%+v", st)
		}
	})
}
