package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// ephemeralFleet opens ephemeral nodes that discover each other, or have a list of peers.
func ephemeralFleet(f *rig.Fleet, withPeers bool, names ...string) {
	f.Names, f.Adjust = names, func(o *chronos.Options) { o.Cluster.Ephemeral = true }
	if withPeers {
		f.Change = f.Adjust
	}
	f.Open(names...)
	time.Sleep(3 * time.Second)
}

// The nodes that a recovery gives up are only cut off. They remove the survivor, so no member connects to it any more.
func TestWarningOfTwoClustersAfterARecovery(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	for _, withPeers := range []bool{false, true} {
		t.Run(fmt.Sprint("with peers: ", withPeers), func(t *testing.T) {
			rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
				ephemeralFleet(f, withPeers, "a", "b", "c")
				survivor := f.Follower()
				others := slices.DeleteFunc(slices.Clone(f.Names), func(name string) bool { return name == survivor })
				f.Net.Isolate("addr-" + survivor)
				time.Sleep(3 * time.Second)
				recoverAt(t, f.Nodes[survivor])
				time.Sleep(time.Minute)
				f.Net.Join("addr-" + survivor)
				for _, wait := range []time.Duration{15 * time.Second, 90 * time.Second} {
					time.Sleep(wait)
					for name, s := range f.Nodes {
						foreigners := map[bool]string{true: strings.Join(others, " "), false: survivor}[name == survivor]
						if warningsOf(s) != "other_cluster "+foreigners+" no_spare_voter" {
							t.Fatalf("%s warns of %+v", name, s.Status().Warnings)
						}
						if advice := s.Status().Warnings[1].Advice; !strings.HasPrefix(advice, "start no more nodes") {
							t.Errorf("%s advises: %s", name, advice)
						}
					}
				}
				if !withPeers {
					wantLogged(t, f, survivor, "another cluster has the same ID")
				}
				f.Crash(survivor)
				if err := os.RemoveAll(filepath.Join(f.Dir, survivor)); err != nil {
					t.Fatal(err)
				}
				f.Open(survivor) // as the advice says
				time.Sleep(40 * time.Second)
				wantWarnings(t, f, "")
			})
		})
	}
}

// The operator keeps the old cluster. That it once met a recovered node must not stop it when it lacks a leader.
func TestTheKeptClusterForgetsARecovery(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Names = []string{"a", "b", "c"}
		f.Open(f.Names...)
		leader, survivor := f.Leader(), f.Follower()
		f.Net.Isolate("addr-" + survivor)
		time.Sleep(3 * time.Second)
		recoverAt(t, f.Nodes[survivor])
		f.Net.Join("addr-" + survivor)
		time.Sleep(15 * time.Second)
		f.Crash(survivor)
		time.Sleep(20 * time.Second)
		f.Net.Isolate("addr-" + leader)
		time.Sleep(10 * time.Second)
		f.Net.Join("addr-" + leader)
		time.Sleep(10 * time.Second)
		for name, s := range f.Nodes {
			if err := s.Sync(t.Context()); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

func TestNoWarningOfAnotherClusterInARecovery(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	for _, withPeers := range []bool{false, true} {
		t.Run(fmt.Sprint("with peers: ", withPeers), func(t *testing.T) {
			rig.InFleet(t, 5, func(t *testing.T, f *rig.Fleet) {
				ephemeralFleet(f, withPeers, "a", "b", "c", "d", "e")
				time.Sleep(10 * time.Second)
				_, voters := f.Members()
				f.Crash(voters[1:]...)
				time.Sleep(3 * time.Second)
				recoverAt(t, f.Nodes[voters[0]])
				for range 40 {
					time.Sleep(500 * time.Millisecond)
					for name, s := range f.Nodes {
						if strings.Contains(warningsOf(s), "other_cluster") {
							t.Fatalf("%s warns of %+v", name, s.Status().Warnings)
						}
					}
				}
			})
		})
	}
}

// Only a node that starts can be a survivor that lacks its peers file.
func TestAdviceForARunningNodeThatWasLeftBehind(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Start("a", "b", "c")
		f.Crash("c")
		f.Net.Isolate("addr-b")
		time.Sleep(3 * time.Second)
		recoverAt(t, f.Nodes["a"])
		f.Net.Join("addr-b")
		time.Sleep(20 * time.Second)
		if err := f.EndRun("b"); err == nil || !strings.HasSuffix(err.Error(), "with an empty directory to join again") {
			t.Errorf("b has ended with: %v", err)
		}
		_ = failedStart(t, f, "c", "with an empty directory to join again; only if you wrote a peers.json")
	})
}

func TestAWrongConfirmationNamesTheOnlySurvivor(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Open("a", "b", "c")
		f.Crash("a", "b")
		time.Sleep(3 * time.Second)
		_, err := f.Nodes["c"].Recover(t.Context(), chronos.RecoverRequest{Confirmation: "1-000000000000"})
		if err == nil || !strings.Contains(err.Error(), `in which "c" survives;`) {
			t.Error(err)
		}
	})
}
