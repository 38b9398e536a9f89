package drill

import (
	"flag"
	"fmt"
	"syscall"
	"testing"
	"time"
)

var deployments = flag.Int("deployments", 0, "how often the tests of deployments deploy; 0 skips them, and from 3 on some end with a kill")

// afterKillMax is how long a successor may take after a kill: about half a minute, and something for a busy machine.
const afterKillMax = 45 * time.Second

func newDeployments(t *testing.T) *drill {
	if *deployments == 0 {
		t.Skip("make drill runs it")
	}
	d := newDrill(t)
	d.set(loadFile, true)
	return d
}

// keepBusy gives each node an attempt that outlasts its drain, until the returned function is called.
func (d *drill) keepBusy() (end func()) {
	d.set(busyFile, true)
	time.Sleep(1500 * time.Millisecond)
	return func() { d.set(busyFile, false) }
}

// awaitTakeover waits until the successors of processes that have ended at a time are ready.
func (d *drill) awaitTakeover(release int, how string, ended time.Time, fresh []*process) {
	d.t.Helper()
	d.awaitReady(fresh)
	took := time.Since(ended)
	d.t.Logf("deployment %d, %s: ready %.1f s later", release, how, took.Seconds())
	if len(d.excusedFrom) > 0 && took > afterKillMax { // the short drill has no kills, and may run on a machine that is overloaded
		d.t.Errorf("that is more than %v", afterKillMax)
	}
}

// deployThroughStore starts each release while the one before it runs, and ends that after overlap. They share only the store.
func deployThroughStore(t *testing.T, replicas int, overlap time.Duration) {
	d := newDeployments(t)
	old := d.start(0, replicas, "release0")
	d.awaitReady(old)
	for release := 1; release <= *deployments; release++ {
		fresh := d.start(release, replicas, fmt.Sprint("release", release))
		time.Sleep(overlap)
		how := "a clean stop"
		switch release % 7 {
		case 3:
			how = "a kill"
			d.awaitSavedWork(old, 10)
			d.lose(old)
		case 4:
			how = "a stop that takes the whole drain"
			end := d.keepBusy()
			d.stop(old)
			end()
		case 6:
			how = "a kill during the drain"
			end := d.keepBusy()
			d.signal(old, syscall.SIGTERM)
			time.Sleep(3 * time.Second)
			d.lose(old)
			end()
		default:
			d.stop(old)
		}
		d.awaitTakeover(release, how, time.Now(), fresh)
		old = fresh
	}
	d.finish(old, *deployments)
}

// TestDeploymentsOfOneProcess: the new process waits for the last backup of the old one.
func TestDeploymentsOfOneProcess(t *testing.T) { deployThroughStore(t, 0, 1500*time.Millisecond) }

// TestDeploymentsOfClusters: so does a new cluster, which has formed by the time that the old one is stopped.
func TestDeploymentsOfClusters(t *testing.T) { deployThroughStore(t, 3, 4*time.Second) }

// TestDeploymentsOfSingleReplica: the old instance ends only when the new one is ready. It hands over without a restore,
// and without refusing a call, unless it is killed before its stop.
func TestDeploymentsOfSingleReplica(t *testing.T) {
	d := newDeployments(t)
	old, restores := d.start(0, 1, "service"), 0
	d.awaitReady(old)
	mayRefuse := map[string]bool{}
	for release := 1; release <= *deployments; release++ {
		if release%7 == 4 { // a release that crashes, and one that is rolled back
			for i, end := range []func([]*process){d.kill, d.stop} {
				bad := d.start(100*release+i, 1, "service")
				d.awaitReady(bad)
				time.Sleep(time.Second)
				end(bad)
			}
		}
		fresh := d.start(release, 1, "service")
		d.awaitReady(fresh)
		how := "a clean stop"
		var ended time.Time
		switch release % 7 {
		case 3:
			mayRefuse[fresh[0].Name], restores = true, restores+1
			time.Sleep(time.Second)
			ended = time.Now()
			d.kill(old)
			d.excusedFrom[old[0].Name] = ended.Add(-500 * time.Millisecond) // the new instance has received the rest
			d.awaitEnd(fresh)
			how, ended = fmt.Sprintf("a kill, %.1f s after which the new one ends, too", time.Since(ended).Seconds()), time.Now()
			fresh = []*process{d.launch(fresh[0].nodeConfig)}
		case 6:
			how = "a kill during the drain"
			end := d.keepBusy()
			d.signal(old, syscall.SIGTERM)
			time.Sleep(3 * time.Second)
			d.kill(old)
			end()
			ended = time.Now()
		default:
			d.stop(old)
			ended = time.Now()
		}
		d.awaitTakeover(release, how, ended, fresh)
		time.Sleep(time.Second)
		old = fresh
	}
	d.finish(old, restores)
	for item := range d.journal("refused") {
		if !mayRefuse[nodeOf(item)] {
			t.Errorf("%s was refused", item)
		}
	}
}
