package cluster

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func ephemeral(o *chronos.Options) {
	inMemory(o)
	o.Cluster.Ephemeral = true
}

func numbered(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint(prefix, i))
	}
	return names
}

// wantSettled checks that the members are the open nodes, of which some vote.
func wantSettled(t *testing.T, f *rig.Fleet, votes int) {
	t.Helper()
	members, voters := f.Members()
	if open := slices.Sorted(maps.Keys(f.Nodes)); !slices.Equal(members, open) || len(voters) != votes {
		t.Fatalf("open are %v, members %v, voters %v", open, members, voters)
	}
}

// wantEachSecondOnce checks that each due time of eachSecond since a time has one record, and none two starts.
func wantEachSecondOnce(t *testing.T, f *rig.Fleet, since time.Time) {
	t.Helper()
	f.WantComplete(f.Leader(), "tick", since.Add(2*time.Second), time.Now().Add(-2*time.Second))
	started := map[int64]bool{}
	for _, s := range f.Starts() {
		if started[s.Due.Unix()] {
			t.Errorf("%v has started twice", s.Due)
		}
		started[s.Due.Unix()] = true
	}
}

func TestRolloutsOfEphemeralNodes(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = ephemeral
		old := numbered("a", 3)
		f.Start(old...)
		f.MustPut(eachSecond)
		began := time.Now()
		for i, roll := range []func(old, fresh []string){
			func(old, fresh []string) { // new before old
				for i := range old {
					f.Start(fresh[i])
					f.Stop(old[i])
				}
			},
			func(old, fresh []string) { // old before new, two at a time
				f.Stop(old[:2]...)
				f.Start(fresh[:2]...)
				f.Stop(old[2])
				f.Start(fresh[2])
			},
			func(old, fresh []string) { // all at once
				f.Start(fresh...)
				f.Stop(old...)
			},
		} {
			fresh := numbered(string(rune('b'+i)), 3)
			roll(old, fresh)
			time.Sleep(3 * time.Second)
			wantSettled(t, f, 3)
			for _, name := range old {
				if strings.Contains(f.Log(name), "level=ERROR") {
					t.Errorf("%s:\n%s", name, f.Log(name))
				}
			}
			old = fresh
		}
		wantEachSecondOnce(t, f, began)

		f.Stop(old...)
		if log := f.Log(old[0]) + f.Log(old[1]) + f.Log(old[2]); strings.Count(log, "may have the last copy of the state") != 1 {
			t.Errorf("the last node:\n%s", log)
		}
	})
}

// Voters that can hand over their votes do not wait until the nodes that stay are idle, which they may never be.
func TestVotersStopWhileOthersAreBusy(t *testing.T) {
	for name, c := range map[string]struct {
		adjust      func(*chronos.Options)
		nodes, stop int
	}{"two of three ephemeral nodes": {ephemeral, 3, 2}, "all voters, with spares": {inMemory, 5, 3}} {
		t.Run(name, func(t *testing.T) {
			rig.InFleet(t, c.nodes, func(t *testing.T, f *rig.Fleet) {
				f.Adjust = c.adjust
				f.Start(numbered("n", c.nodes)...)
				f.MustPut(chronos.Job{ID: "busy", Handler: "h", Schedule: chronos.Every(time.Second), Placement: chronos.Placement{EveryNode: true}})
				time.Sleep(3 * time.Second)
				_, voters := f.Members()
				began := time.Now()
				f.Stop(voters[:c.stop]...)
				if took := time.Since(began); took > 2*time.Second {
					t.Errorf("the stop took %v", took)
				}
				f.MustPut(eachSecond)
				began = time.Now()
				f.Stop(slices.Collect(maps.Keys(f.Nodes))...)
				if took := time.Since(began); took > 2*time.Second {
					t.Errorf("the stop of the rest took %v", took)
				}
			})
		})
	}
}

// The last ephemeral node loses nothing if a backup has its state, and then logs no error.
func TestLastEphemeralNodeWithBackups(t *testing.T) {
	rig.InFleet(t, 1, func(t *testing.T, f *rig.Fleet) {
		backups := &chronos.Backups{Store: backup.Dir(t.TempDir()), Restore: &chronos.RestoreOptions{}}
		f.Adjust = func(o *chronos.Options) {
			ephemeral(o)
			o.Backups = backups
		}
		f.Start("a")
		f.MustPut(eachSecond)
		f.Stop("a")
		if log := f.Log("a"); strings.Contains(log, "level=ERROR") || !strings.Contains(log, "a backup has its state") {
			t.Errorf("with a backup:\n%s", log)
		}
		backups.ReadOnly = true
		f.Start("b")
		f.Stop("b")
		wantLogged(t, f, "b", "may have the last copy of the state")
	})
}

func TestKilledEphemeralNodesAreReplaced(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = func(o *chronos.Options) { o.Cluster.Ephemeral = true }
		f.Start("a", "b", "c")
		f.MustPut(eachSecond)
		killed := f.Leader()
		f.Crash(killed)
		time.Sleep(15 * time.Second)
		wantSettled(t, f, 2)
		f.Start(killed) // its container is restarted, with the directory
		time.Sleep(time.Second)
		wantSettled(t, f, 3)

		// One is killed just as another one leaves.
		leader := f.Leader()
		others := slices.DeleteFunc([]string{"a", "b", "c"}, func(name string) bool { return name == leader })
		f.Net.Isolate("addr-" + others[0])
		f.Stop(others[1])
		f.Crash(others[0])
		time.Sleep(12 * time.Second)
		wantSettled(t, f, 1)
	})
}

func TestLeaderKeepsThreeVotersOfTen(t *testing.T) {
	rig.InFleet(t, 10, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = inMemory
		f.Start(numbered("n", 10)...)
		wantSettled(t, f, 3)
		wantLiveVoters := func() []string {
			t.Helper()
			_, voters := f.Members()
			if len(voters) != 3 || slices.ContainsFunc(voters, func(name string) bool { return f.Nodes[name] == nil }) {
				t.Fatalf("voters: %v", voters)
			}
			return voters
		}
		for range 2 { // more than a minority of the first voters
			f.Crash(f.Leader())
			time.Sleep(4 * time.Second)
			wantLiveVoters()
		}
		f.Stop(wantLiveVoters()...)
		wantLiveVoters()
		f.MustPut(eachSecond)
	})
}

func TestOneProcessGrowsAndShrinks(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		single := func(name string) *rig.Node {
			r := &rig.Node{T: t, Ctx: t.Context(), Opts: chronos.Options{Dir: filepath.Join(f.Dir, name)}}
			r.Open()
			return r
		}
		r := single("local")
		r.MustPut(chronos.Job{})
		queued := r.MustTrigger("job", chronos.TriggerRequest{Payload: []byte("queued")})
		r.Stop()
		single("second").Stop()
		f.Adjust = func(o *chronos.Options) {
			if o.Node == "local" || o.Node == "second" {
				o.Node = "" // the directory has a name
			}
		}

		wantNoStart(t, f, chronos.ErrConflict, "another node has state already", "local", "second")
		f.Open("local", "b")
		time.Sleep(3 * time.Second)
		if _, voters := f.Members(); len(voters) != 1 { // a second one would only raise the majority
			t.Errorf("the voters are %v", voters)
		}
		f.Open("c")
		time.Sleep(3 * time.Second)
		wantSettled(t, f, 3)
		wantNoStart(t, f, chronos.ErrConflict, "another node has state already", "second")
		single("second").Stop() // it is what it was

		f.Stop("local")
		if _, err := rig.New(t, r.Opts); !errors.Is(err, chronos.ErrConflict) || !strings.Contains(err.Error(), "set Options.Cluster") {
			t.Errorf("a member without Cluster: %v", err)
		}
		f.Run("b", "h")
		time.Sleep(2 * time.Second)
		if x, err := f.Nodes["b"].Execution(t.Context(), queued.ID); err != nil || x.Status != chronos.StatusSucceeded {
			t.Errorf("the queued work: %+v, %v", x, err)
		}

		f.Open("local")
		for _, name := range []string{"local", "c"} {
			if err := f.Nodes["b"].RemoveMember(t.Context(), name); err != nil {
				t.Fatal(err)
			}
			f.Stop(name)
		}
		f.Stop("b")
		back := &rig.Node{T: t, Ctx: t.Context(), Opts: chronos.Options{Dir: filepath.Join(f.Dir, "b"), Node: "b"}}
		back.Open()
		back.MustExecution(queued.ID)
		back.MustPut(chronos.Job{ID: "more"})
		back.Stop()
	})
}

func TestLostMajorityIsReported(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = inMemory
		f.Open("a", "b", "c")
		f.Crash("b", "c")
		began := time.Now()
		if err := f.Nodes["a"].RemoveMember(t.Context(), "b"); !errors.Is(err, chronos.ErrNoLeader) || time.Since(began) > 7*time.Second {
			t.Errorf("RemoveMember: %v after %v", err, time.Since(began))
		}
		time.Sleep(70 * time.Second)
		if log := f.Log("a"); strings.Count(log, "level=ERROR") != 1 || !strings.Contains(log, "recover-from-a-lost-quorum") {
			t.Errorf("the log:\n%s", log)
		}
	})
}
