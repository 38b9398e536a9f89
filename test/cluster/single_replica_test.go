package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// platform deploys a single replica as docs/deploying.md describes it, and sends orders to its instances.
type platform struct {
	*rig.Fleet
	store     backup.Store
	instances map[string]*instance
	began     time.Time
	// hiddenUntil is the time, in Unix nanoseconds, until which each instance discovers only itself.
	hiddenUntil atomic.Int64

	mu     sync.Mutex
	orders map[string]string // the instance that has acknowledged each
}

// instance is one process of the replica.
type instance struct {
	backup.Store  // its way to the backups
	storeIsDown   atomic.Bool
	failedBackups atomic.Int32
	upload        atomic.Int64 // how long a backup takes
	mayRefuse     atomic.Bool
	probes        chronos.Probes
	endLoad       func()
}

var errStoreIsDown = errors.New("the store is down")

func (in *instance) Put(ctx context.Context, name string, r io.Reader) error {
	if in.storeIsDown.Load() {
		if strings.HasSuffix(name, ".backup") {
			in.failedBackups.Add(1)
		}
		return errStoreIsDown
	}
	if took := time.Duration(in.upload.Load()); took > 0 && strings.HasSuffix(name, ".backup") {
		select {
		case <-time.After(took):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return in.Store.Put(ctx, name, r)
}

func (in *instance) Delete(ctx context.Context, name string) error {
	if in.storeIsDown.Load() {
		return errStoreIsDown
	}
	return in.Store.Delete(ctx, name)
}

func passes(probe http.HandlerFunc) bool {
	answer := httptest.NewRecorder()
	probe(answer, nil)
	return answer.Code == http.StatusOK
}

// onPlatform runs a test in which the instance "old" is ready, and has acknowledged some orders.
func onPlatform(t *testing.T, voters int, test func(t *testing.T, p *platform)) {
	t.Helper()
	rig.InFleet(t, 1, func(t *testing.T, f *rig.Fleet) {
		p := &platform{Fleet: f, store: backup.Dir(t.TempDir()), instances: map[string]*instance{}, orders: map[string]string{}}
		f.Adjust = func(o *chronos.Options) {
			in := &instance{Store: p.store, endLoad: func() {}}
			p.instances[o.Node], o.Probes = in, &in.probes
			o.Cluster.Ephemeral, o.Cluster.Voters = true, voters
			o.Backups = &chronos.Backups{Store: in, Restore: &chronos.RestoreOptions{CarryOn: true}}
		}
		f.Answer = func(node string, listed []string) []string {
			if time.Now().UnixNano() < p.hiddenUntil.Load() {
				return []string{"addr-" + node}
			}
			return listed
		}
		defer func() {
			for _, in := range p.instances {
				in.endLoad()
			}
		}()
		p.Open("old")
		synctest.Wait() // for its first look at the store, which would otherwise sometimes write a backup of the jobs
		tick := eachSecond
		tick.Delivery = chronos.AtMostOnce
		p.MustPut(tick, chronos.Job{ID: "order", Handler: "h"}, chronos.Job{ID: "slow", Handler: "slow", Placement: chronos.Placement{EveryNode: true}})
		p.began = time.Now()
		p.serve("old")
		time.Sleep(2 * time.Second)
		test(t, p)
	})
}

// deploy starts an instance, and returns as soon as it is ready.
func (p *platform) deploy(name string) {
	p.T.Helper()
	p.Open(name)
	p.serve(name)
}

// serve runs an instance that is open, and sends it orders until it closes.
func (p *platform) serve(name string) {
	p.T.Helper()
	s, in := p.Nodes[name], p.instances[name]
	err := s.Handle("slow", func(ctx context.Context, _ chronos.Execution) error {
		select {
		case <-time.After(4 * time.Second):
		case <-ctx.Done():
		}
		return nil
	})
	if err != nil {
		p.T.Fatal(err)
	}
	p.Run(name, "h")
	p.await(name+" to be ready", 2*time.Second, func() bool { return passes(in.probes.Ready) })
	ctx, cancel := context.WithCancel(context.Background())
	var load sync.WaitGroup
	load.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(170 * time.Millisecond) {
			began := time.Now()
			x, err := s.Trigger(context.Background(), "order", chronos.TriggerRequest{At: began.Add(time.Hour)})
			if took := time.Since(began); (err != nil || took > time.Second) && !in.mayRefuse.Load() {
				p.T.Errorf("an order on %s, after %v: %v", name, took, err)
			}
			if err == nil {
				p.mu.Lock()
				p.orders[x.ID] = name
				p.mu.Unlock()
			}
		}
	})
	in.endLoad = func() {
		cancel()
		load.Wait()
	}
}

func (p *platform) await(what string, limit time.Duration, done func() bool) {
	p.T.Helper()
	for began := time.Now(); !done(); time.Sleep(5 * time.Millisecond) {
		if time.Since(began) > limit {
			p.T.Fatalf("waited %v for %s", limit, what)
		}
	}
}

// keepBusy gives each instance an attempt of four seconds, so that its drain takes that long.
func (p *platform) keepBusy() {
	p.T.Helper()
	if _, err := p.LeaderNode().Trigger(p.T.Context(), "slow", chronos.TriggerRequest{}); err != nil {
		p.T.Fatal(err)
	}
	time.Sleep(50 * time.Millisecond)
}

// stop ends an instance as SIGTERM does. It takes orders during its drain.
func (p *platform) stop(name string) {
	p.T.Helper()
	if err := p.EndRun(name); err != nil {
		p.T.Errorf("Run of %s: %v", name, err)
	}
	p.instances[name].endLoad()
	p.Stop(name)
}

// kill ends an instance without a word to the others or to the store.
func (p *platform) kill(name string) {
	in := p.instances[name]
	in.storeIsDown.Store(true)
	in.mayRefuse.Store(true)
	p.Net.Isolate("addr-" + name)
	p.List(name, false)
	p.Crash(name)
	in.endLoad()
}

// wantOrders checks that an instance has all orders that were acknowledged.
func (p *platform) wantOrders(name string) {
	p.T.Helper()
	p.instances[name].endLoad()
	if err := p.Nodes[name].Sync(p.T.Context()); err != nil {
		p.T.Fatal(err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	lost := map[string]int{}
	for id, by := range p.orders {
		if _, err := p.Nodes[name].Execution(p.T.Context(), id); err != nil {
			lost[by]++
		}
	}
	if len(lost) > 0 || len(p.orders) < 10 {
		p.T.Errorf("of %d orders, %s lacks %v", len(p.orders), name, lost)
	}
}

// wantAlone checks that an instance is all that is left of the replica, has lost nothing, and warns of nothing.
func (p *platform) wantAlone(name string) {
	p.T.Helper()
	p.wantOrders(name)
	time.Sleep(35 * time.Second) // a warning about voters takes 30 s
	wantSettled(p.T, p.Fleet, 1)
	st := p.Nodes[name].Status()
	if !passes(p.instances[name].probes.Ready) || len(st.Warnings) > 0 || st.Backup.Err != nil {
		p.T.Errorf("%s: ready %v, warnings %v, backups %v", name, st.Ready, st.Warnings, st.Backup.Err)
	}
}

// wantNoTickMissed checks that the handler has started once for each second, within a time.
func (p *platform) wantNoTickMissed(within time.Duration) {
	p.T.Helper()
	starts := map[int64]int{}
	for _, s := range p.Starts() {
		if starts[s.Due.Unix()]++; s.At.Sub(s.Due) > within {
			p.T.Errorf("%v has started %v late", s.Due, s.At.Sub(s.Due))
		}
	}
	for at := p.began.Add(2 * time.Second); time.Since(at) > 2*time.Second; at = at.Add(time.Second) {
		if starts[at.Unix()] != 1 {
			p.T.Errorf("%v has started %d times", at, starts[at.Unix()])
		}
	}
}

func (p *platform) wantQuietLog(name string) {
	p.T.Helper()
	if log := p.Log(name); strings.Count(log, "level=ERROR")+strings.Count(log, "level=WARN") > strings.Count(log, "starting election") {
		p.T.Errorf("the log of %s:\n%s", name, log)
	}
}

// withEachVoters runs a test with Cluster.Voters 1, and among the long tests also with the default.
func withEachVoters(t *testing.T, test func(t *testing.T, p *platform)) {
	for _, voters := range []int{0, 1} {
		t.Run(fmt.Sprint("Voters ", voters), func(t *testing.T) {
			if voters == 0 {
				testlong.SkipUnlessAsked(t)
			}
			onPlatform(t, voters, test)
		})
	}
}

func TestSingleReplicaHandsOver(t *testing.T) {
	withEachVoters(t, func(t *testing.T, p *platform) {
		old := "old"
		for i, overlap := range []time.Duration{0, 0, 300 * time.Millisecond, time.Second, 5 * time.Second, 0} {
			fresh := fmt.Sprint("new", i)
			p.deploy(fresh)
			time.Sleep(overlap)
			if i%2 == 1 {
				p.keepBusy()
			}
			p.stop(old)
			p.wantQuietLog(old)
			old = fresh
		}
		p.wantAlone(old)
		p.wantQuietLog(old)
		p.wantNoTickMissed(time.Second)
	})
}

func TestSingleReplicaLosesNothingOfACleanStopIfItsSuccessorCrashes(t *testing.T) {
	onPlatform(t, 1, func(t *testing.T, p *platform) {
		p.deploy("new")
		p.instances["new"].endLoad()
		p.keepBusy()
		p.stop("old")
		p.kill("new")
		p.deploy("next")
		p.wantOrders("next")
	})
}

// The drain has the time for a backup, and Close has not. That is no error, because the successor has everything.
func TestSingleReplicaHandsOverWithSlowBackups(t *testing.T) {
	for name, successorCrashes := range map[string]bool{"the successor crashes": true, "it stops": false} {
		t.Run(name, func(t *testing.T) {
			onPlatform(t, 1, func(t *testing.T, p *platform) {
				p.deploy("new")
				p.instances["new"].endLoad()
				p.instances["old"].endLoad()
				p.instances["old"].upload.Store(int64(3 * time.Second))
				p.keepBusy()
				if err := p.EndRun("old"); err != nil {
					t.Fatal(err)
				}
				p.instances["old"].upload.Store(int64(time.Minute))
				p.Stop("old")
				wantLogged(t, p.Fleet, "old", "cannot complete a last backup")
				if successorCrashes {
					p.kill("new")
				} else {
					p.stop("new")
				}
				p.deploy("next")
				p.wantOrders("next")
				if r := p.Nodes["next"].Status().Restored; r == nil || r.Complete == successorCrashes {
					t.Errorf("%+v", r)
				}
			})
		})
	}
}

// The successor acknowledges orders while the old instance writes its last backup, and is then killed.
func TestSingleReplicaLosesItsSuccessorDuringItsLastBackup(t *testing.T) {
	onPlatform(t, 1, func(t *testing.T, p *platform) {
		p.deploy("new")
		if err := p.EndRun("old"); err != nil {
			t.Fatal(err)
		}
		p.instances["old"].endLoad()
		time.Sleep(time.Second)
		p.instances["old"].upload.Store(int64(time.Second))
		var killing sync.WaitGroup
		killing.Go(func() {
			time.Sleep(500 * time.Millisecond)
			p.instances["new"].endLoad()
			time.Sleep(100 * time.Millisecond)
			p.kill("new")
		})
		p.Stop("old")
		killing.Wait()
		p.deploy("next")
		p.wantOrders("next")
	})
}

// A node with a volume, or one of several replicas, leaves the backups to those that go on.
func TestOthersWriteNoBackupWhenTheyHandOver(t *testing.T) {
	for name, adjust := range map[string]func(*chronos.Cluster){
		"not ephemeral": func(c *chronos.Cluster) { c.Ephemeral = false },
		"two replicas":  func(c *chronos.Cluster) { c.Replicas = 2 },
	} {
		t.Run(name, func(t *testing.T) {
			rig.InFleet(t, 1, func(t *testing.T, f *rig.Fleet) {
				store := backup.Dir(t.TempDir())
				f.Adjust = func(o *chronos.Options) {
					o.Cluster.Ephemeral, o.Backups = true, &chronos.Backups{Store: store}
					adjust(o.Cluster)
				}
				f.Start("a", "b", "c")
				time.Sleep(3 * time.Second)
				f.MustPut(eachSecond)
				f.Stop("c")
				if names, err := store.List(t.Context()); err != nil || strings.Contains(strings.Join(names, " "), ".backup") {
					t.Errorf("%v: %v", names, err)
				}
			})
		})
	}
}

func TestSingleReplicaIsKilledWhileItDrains(t *testing.T) {
	withEachVoters(t, func(t *testing.T, p *platform) {
		p.deploy("new")
		p.keepBusy()
		drained := make(chan error)
		go func() { drained <- p.EndRun("old") }()
		time.Sleep(time.Second)
		p.kill("old")
		<-drained
		p.wantAlone("new")
		p.wantNoTickMissed(time.Second)
	})
}

// The old instance keeps the only vote, however long the new one is ready beside it.
func TestSingleReplicaOutlivesItsSuccessor(t *testing.T) {
	withEachVoters(t, func(t *testing.T, p *platform) {
		p.Open("crashes-early", "stopped-early")
		p.kill("crashes-early")
		p.Stop("stopped-early")
		p.deploy("stopped")
		time.Sleep(3 * time.Second)
		p.stop("stopped")
		p.deploy("crashes")
		time.Sleep(35 * time.Second)
		if warnings := p.Nodes["old"].Status().Warnings; len(warnings) > 0 {
			t.Errorf("beside a successor: %v", warnings)
		}
		p.kill("crashes")
		p.deploy("crashes") // with its directory
		p.kill("crashes")
		p.wantAlone("old")
		wantEachSecondOnce(t, p.Fleet, p.began)
	})
}

// The vote is lost with the old instance. The new one saves what it has, and its restart restores that.
func TestSingleReplicaIsKilledBeforeItsStop(t *testing.T) {
	withEachVoters(t, func(t *testing.T, p *platform) {
		p.deploy("new")
		in := p.instances["new"]
		in.mayRefuse.Store(true)
		time.Sleep(200 * time.Millisecond)
		p.instances["old"].endLoad() // its last writes may be nowhere else
		time.Sleep(50 * time.Millisecond)
		p.kill("old")
		p.await("the new instance to stop", 15*time.Second, func() bool { return !passes(in.probes.Live) })
		if err := p.EndRun("new"); !errors.Is(err, chronos.ErrStopped) || !strings.Contains(err.Error(), "start it again") {
			t.Errorf("Run: %v", err)
		}
		p.stop("new")
		if log := p.Log("new"); strings.Contains(log, "last copy") {
			t.Errorf("the log:\n%s", log)
		}
		p.deploy("new")
		wantLogged(t, p.Fleet, "new", "has given way")
		p.deploy("next")
		p.stop("new")
		p.wantAlone("next")
	})
}

// For some round trips of a handover, both instances vote. Whichever is killed then, the other goes on or saves the state.
func TestSingleReplicaIsKilledAtEachStepOfItsHandover(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	for _, victim := range []string{"old", "new"} {
		for after := time.Duration(0); after < 200*time.Millisecond; after += 18 * time.Millisecond {
			t.Run(fmt.Sprint(victim, " after ", after), func(t *testing.T) {
				onPlatform(t, 1, func(t *testing.T, p *platform) { p.killInHandover(victim, after) })
			})
		}
	}
}

func (p *platform) killInHandover(victim string, after time.Duration) {
	p.deploy("new")
	p.Net.Delay("addr-old", "addr-new", 5*time.Millisecond)
	p.Net.Delay("addr-new", "addr-old", 5*time.Millisecond)
	p.instances["old"].mayRefuse.Store(true)
	p.instances["new"].mayRefuse.Store(true)
	time.Sleep(time.Second)
	p.instances[victim].endLoad() // its last writes may be nowhere else
	p.keepBusy()
	drained := make(chan error)
	go func() { drained <- p.EndRun("old") }()
	time.Sleep(after)
	p.kill(victim)
	<-drained
	if victim == "new" {
		p.instances["old"].endLoad()
		p.Stop("old")
		p.deploy("next")
		p.wantOrders("next")
		return
	}
	time.Sleep(15 * time.Second)
	if !passes(p.instances["new"].probes.Live) {
		_ = p.EndRun("new") // it says why it has stopped
		p.stop("new")
		p.deploy("new")
	}
	p.wantOrders("new")
}

// Only a single replica whose next start restores gives way. Any other survivor waits for its voters, or for a person.
func TestSurvivorsThatDoNotGiveWay(t *testing.T) {
	for name, c := range map[string]struct {
		nodes  int
		adjust func(*chronos.Options)
	}{
		"without Restore": {2, func(o *chronos.Options) { o.Backups.Restore = nil }},
		"a copy":          {2, func(o *chronos.Options) { o.Backups.ReadOnly = true }},
		"not ephemeral":   {2, func(o *chronos.Options) { o.Cluster.Ephemeral = false }},
		"two replicas":    {2, func(o *chronos.Options) { o.Cluster.Replicas = 2 }},
		"three voters":    {3, func(*chronos.Options) {}},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InFleet(t, 1, func(t *testing.T, f *rig.Fleet) {
				store := backup.Dir(t.TempDir())
				f.Adjust = func(o *chronos.Options) {
					ephemeral(o)
					o.Backups = &chronos.Backups{Store: store, Restore: &chronos.RestoreOptions{}}
					c.adjust(o)
				}
				names := numbered("n", c.nodes)
				f.Open(names...)
				time.Sleep(3 * time.Second)
				leader := f.Leader()
				others := slices.DeleteFunc(names, func(name string) bool { return name == leader })
				f.Crash(append(others[1:], leader)...)
				time.Sleep(17 * time.Second)
				if err := f.Nodes[others[0]].Status().Err; err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// An instance gives its directory up only when the store has its state.
func TestSingleReplicaKeepsWhatItCannotSave(t *testing.T) {
	onPlatform(t, 1, func(t *testing.T, p *platform) {
		p.deploy("new")
		in := p.instances["new"]
		in.endLoad()
		p.instances["old"].endLoad()
		time.Sleep(time.Second)
		in.storeIsDown.Store(true)
		p.kill("old")
		time.Sleep(time.Minute)
		if wantLogged(t, p.Fleet, "new", "cannot save the state"); !passes(in.probes.Live) {
			t.Error("it has stopped")
		}
		if tries := in.failedBackups.Load(); tries > 12 {
			t.Errorf("%d uploads in a minute", tries)
		}
		p.kill("new")
		if _, err := rig.New(t, p.Options("new")); !errors.Is(err, chronos.ErrStopped) {
			t.Errorf("the restart that saves the state: %v", err)
		}
		p.deploy("new")
		p.wantAlone("new")
	})
}

// The old instance is cut off for some seconds, and later its container is restarted at once, with its directory.
func TestSingleReplicaRestartsBesideItsSuccessor(t *testing.T) {
	onPlatform(t, 1, func(t *testing.T, p *platform) {
		p.deploy("new")
		p.instances["new"].mayRefuse.Store(true)
		p.Net.Isolate("addr-old")
		time.Sleep(7 * time.Second)
		p.Net.Join("addr-old")
		time.Sleep(5 * time.Second)
		p.kill("old")
		p.deploy("old")
		time.Sleep(12 * time.Second)
		p.stop("old")
		p.wantAlone("new")
	})
}

func TestSingleReplicaIsKilledWithoutSuccessor(t *testing.T) {
	testlong.SkipUnlessAsked(t) // it waits for a backup
	onPlatform(t, 1, func(t *testing.T, p *platform) {
		p.instances["old"].endLoad()
		time.Sleep(5*time.Minute + 10*time.Second) // for a backup
		p.kill("old")
		began := time.Now()
		p.deploy("new")
		if took := time.Since(began); took > 35*time.Second {
			t.Errorf("the start took %v", took)
		}
		p.wantAlone("new")
	})
}

// Two instances that start together are no safer with two votes.
func TestSingleReplicaFormsWithOneVote(t *testing.T) {
	rig.InFleet(t, 1, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = ephemeral
		f.Start("a", "b")
		time.Sleep(5 * time.Second)
		wantSettled(t, f, 1)
	})
}

// An instance that does not discover the old one in time forms a cluster of its own, which the lock on the store keeps
// from running. Its restart joins the old one.
func TestSingleReplicaDiscoversLate(t *testing.T) {
	for name, c := range map[string]struct{ hidden, failsAfter time.Duration }{
		"during its wait": {6 * time.Second, 15 * time.Second},
		"after its wait":  {65 * time.Second, 65 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			onPlatform(t, 1, func(t *testing.T, p *platform) {
				p.instances["old"].endLoad()
				began := time.Now()
				p.hiddenUntil.Store(began.Add(c.hidden).UnixNano())
				if _, err := rig.New(t, p.Options("new")); !errors.Is(err, chronos.ErrLocked) || time.Since(began) > c.failsAfter {
					t.Fatalf("New after %v: %v", time.Since(began), err)
				}
				time.Sleep(c.hidden - time.Since(began))
				p.deploy("new")
				time.Sleep(20 * time.Second)
				if warnings := p.Nodes["old"].Status().Warnings; len(warnings) > 0 {
					t.Errorf("the old instance warns: %v", warnings)
				}
				p.stop("old")
				p.wantAlone("new")
				p.wantNoTickMissed(time.Second)
			})
		})
	}
}

// Any other cluster may be meant to replace the one that it discovers, and waits for its lock.
func TestSecondClusterWaitsForOneThatItDiscoversLate(t *testing.T) {
	onPlatform(t, 1, func(t *testing.T, p *platform) {
		p.instances["old"].endLoad()
		began, o := time.Now(), p.Options("new")
		o.Cluster.Ephemeral, o.LockTimeout = false, 20*time.Second
		p.hiddenUntil.Store(began.Add(6 * time.Second).UnixNano())
		if _, err := rig.New(t, o); !errors.Is(err, chronos.ErrLocked) || time.Since(began) < o.LockTimeout {
			t.Errorf("New after %v: %v", time.Since(began), err)
		}
	})
}

// A cluster that has never had a job does not keep its node from joining the one that has.
func TestUnusedSingleReplicaGivesWay(t *testing.T) {
	rig.InFleet(t, 1, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = func(o *chronos.Options) { o.Cluster.Ephemeral = true }
		f.Open("new")
		f.Stop("new")
		f.Open("old")
		f.MustPut(eachSecond)
		f.Stop("old") // it has a job, and keeps it
		f.Open("old", "new")
		if _, err := f.Nodes["new"].Get(t.Context(), eachSecond.ID); err != nil || strings.Contains(f.Log("new"), "level=ERROR") {
			t.Errorf("%v\n%s", err, f.Log("new"))
		}
	})
}
