package sim

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/chronos-go/chronos"
)

// runSimulation starts the nodes, and lets them work under faults until the simulation's time has
// passed. Then it ends all faults, waits until nothing is left to do, and returns what the nodes
// say.
func (w *world) runSimulation() *dumps {
	w.startedAt = now()
	for _, n := range w.names {
		w.start(n)
	}
	w.startCallers()
	w.working.Go(w.injectFaults)
	w.working.Go(w.reportProgress)
	if w.lostWritesWindow > 0 {
		w.working.Go(w.keepOldStates)
	}
	time.Sleep(w.profile.Length)
	close(w.ended)
	w.working.Wait()
	w.log.say(noNode, noJob, "the simulation's time is over; everything is mended")
	w.heal()
	d := w.bringToRest()
	w.closeAll()
	w.running.Wait()
	return d
}

// reportProgress notes how far the simulation is.
func (w *world) reportProgress() {
	begun := time.Now()
	for w.sleep(w.profile.Length / 1000) {
		w.progress.Store(int64(time.Since(begun)))
	}
}

// keepOldStates periodically copies the directory of each running node. A killed node then restarts
// from its outdated copy, as if its disk had lost acknowledged writes. This tests that the checker
// notices such a loss.
func (w *world) keepOldStates() {
	for w.sleep(w.lostWritesWindow) {
		w.whenAllBlocked(func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			for n, p := range w.procs {
				if p == nil || !p.up {
					continue
				}
				dir := w.newDir(n)
				if err := copyTree(p.dir, dir); err != nil {
					panic(err)
				}
				w.outdatedDirs[n] = dir
			}
		})
	}
}

// bringToRest brings the cluster to rest after the faults: it starts all nodes, pauses all jobs, and
// waits for all executions to end. It returns each node's data, or nil if a step fails.
func (w *world) bringToRest() *dumps {
	if !w.allUp() {
		return nil
	}
	// Let triggers for a future time become due first. In a paused job they would never finish.
	time.Sleep(w.maxTriggerDelay() + 2*w.profile.Lease + 5*time.Second)
	if !w.drainWorkflows() || !w.drainGroups() || !w.drainBatches() || !w.pauseAll() || !w.awaitFinished() {
		return nil
	}
	time.Sleep(2*w.profile.Commit + w.profile.Heartbeat) // followers learn of the last commit
	return w.dumpAll()
}

// allUp starts the nodes that are down or have stopped themselves, and waits until all are up.
func (w *world) allUp() bool {
	for _, n := range w.members() {
		w.mu.Lock()
		p := w.procs[n]
		w.mu.Unlock()
		if p != nil {
			p.disk.setSpaceAndWriteHook(ampleSpace, nil)
		}
		if p != nil && p.up && p.scheduler.Status().Err != nil {
			w.log.say(p.String(), noJob, "had stopped: %v", p.scheduler.Status().Err)
			w.kill(n)
			p = nil
		}
		if p == nil {
			w.start(n)
		}
	}
	for begun := time.Now(); len(w.upProcs()) < len(w.members()); time.Sleep(w.profile.Heartbeat) {
		if time.Since(begun) > 30*w.profile.Lease+5*time.Minute {
			w.log.violation("stuck", noJob, now(), "not all nodes come up: %d of %v", len(w.upProcs()), w.members())
			return false
		}
	}
	return true
}

// finalPauseActor is the actor of the pause that ends everything.
const finalPauseActor = "settler"

// pauseAll pauses all jobs at the end of the simulation, so that nothing new starts. It retries
// while the cluster recovers from the faults. If that takes too long, it reports a violation and
// returns false.
func (w *world) pauseAll() bool {
	ctx := chronos.WithActor(context.Background(), finalPauseActor)
	timeout := 20*w.profile.Lease + time.Minute
	var allJobs chronos.Selector // an empty selector matches every job
	var err error
	for begun := time.Now(); time.Since(begun) < timeout; time.Sleep(w.profile.Heartbeat) {
		s := w.upProcs()[0].scheduler
		if err = s.Sync(ctx); err != nil {
			continue
		}
		// Keep the time of the first try: a call that returns an error may still have paused jobs.
		if w.pausedAt == 0 {
			w.pausedAt = now()
		}
		if _, err = s.PauseAll(ctx, allJobs, ""); err == nil {
			return true
		}
	}
	w.log.violation("stuck", noJob, now(), "everything is mended, and calls fail: %v", err)
	return false
}

// awaitFinished waits until all executions have ended. After a generous time limit, it reports a
// violation and returns false.
func (w *world) awaitFinished() bool {
	limit := 20*w.profile.Lease + 10*w.profile.Stuck + 500*w.profile.Unit
	for begun := time.Now(); ; time.Sleep(w.profile.Lease / 4) {
		n, exampleJob, err := w.unfinished()
		if err == nil && n == 0 {
			return true
		}
		if time.Since(begun) > limit {
			w.log.violation("stuck", jobOf(exampleJob), now(), "after %v %d executions are unfinished, such as of %s (%v): %s", limit, n, exampleJob, err, w.describeUnfinished(exampleJob))
			return false
		}
	}
}

// describeUnfinished returns a job's state and its unfinished executions as text, for the report about a stuck
// job.
func (w *world) describeUnfinished(job string) (out string) {
	s := w.upProcs()[0].scheduler
	j, err := s.Get(context.Background(), job)
	out = fmt.Sprintf("%+v %v", j.State, err)
	for x, err := range s.Executions(context.Background(), chronos.Query{Job: job}) {
		if err != nil || !x.Final() {
			out += fmt.Sprintf("; %+v %v", x, err)
		}
	}
	return out
}

// unfinished counts the unfinished executions of the jobs that have some which no pause holds, and returns
// one of these jobs.
func (w *world) unfinished() (n int, example string, err error) {
	s := w.upProcs()[0].scheduler
	if err := s.Sync(context.Background()); err != nil {
		return 0, "", err
	}
	for j, err := range s.Jobs(context.Background(), nil) {
		if err != nil {
			return 0, "", err
		}
		unfinished := j.State.Unfinished + j.State.Buffered
		if unfinished == 0 {
			continue
		}
		resting, err := countResting(s, j.ID)
		if err != nil {
			return 0, "", err
		}
		if unfinished != resting {
			n, example = n+unfinished, j.ID
		}
	}
	return n, example, nil
}

// closeAll stops all nodes at the same time. It kills those that are still starting.
func (w *world) closeAll() {
	var wg sync.WaitGroup
	for _, n := range w.members() {
		w.mu.Lock()
		p := w.procs[n]
		w.mu.Unlock()
		if p == nil {
			continue
		}
		w.mu.Lock()
		up := p.up
		w.mu.Unlock()
		if !up {
			p.die()
			w.net.Drop(w.addr(n))
			continue
		}
		wg.Go(func() {
			_ = p.close() // may fail, because the last nodes have no quorum
			p.die()
		})
	}
	wg.Wait()
}
