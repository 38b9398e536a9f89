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
	w.born = now()
	for _, n := range w.names {
		w.start(n)
	}
	w.startCallers()
	w.working.Go(w.nemesis)
	w.working.Go(w.reportProgress)
	if w.lies > 0 {
		w.working.Go(w.keepOldStates)
	}
	time.Sleep(w.pro.Length)
	close(w.ended)
	w.working.Wait()
	w.log.say("", "", "the simulation's time is over; everything is mended")
	w.heal()
	d := w.settle()
	w.closeAll()
	w.running.Wait()
	return d
}

// reportProgress notes how far the simulation is.
func (w *world) reportProgress() {
	begun := time.Now()
	for w.sleep(w.pro.Length / 1000) {
		w.progress.Store(int64(time.Since(begun)))
	}
}

// keepOldStates keeps copies of the directories, for disks that lose acknowledged writes.
func (w *world) keepOldStates() {
	for w.sleep(w.lies) {
		w.atRest(func() {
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
				w.old[n] = dir
			}
		})
	}
}

// settle brings everybody up and waits until nothing is unfinished. It answers with
// what each node says then, nil if it does not come to that.
func (w *world) settle() *dumps {
	if !w.allUp() {
		return nil
	}
	// A pause holds triggers that wait for their time, so the last of them has to be due first.
	time.Sleep(w.maxTriggerDelay() + 2*w.pro.Lease + 5*time.Second)
	if !w.pauseAll() || !w.awaitFinished() {
		return nil
	}
	time.Sleep(2*w.pro.Commit + w.pro.Heartbeat)
	return w.dumpAll()
}

// allUp starts the nodes that are down or have stopped themselves, and waits until all are up.
func (w *world) allUp() bool {
	for _, n := range w.members() {
		w.mu.Lock()
		p := w.procs[n]
		w.mu.Unlock()
		if p != nil {
			p.disk.set(plenty, nil)
		}
		if p != nil && p.up && p.s.Status().Err != nil {
			w.log.say(p.String(), "", "had stopped: %v", p.s.Status().Err)
			w.kill(n)
			p = nil
		}
		if p == nil {
			w.start(n)
		}
	}
	for begun := time.Now(); len(w.up()) < len(w.members()); time.Sleep(w.pro.Heartbeat) {
		if time.Since(begun) > 30*w.pro.Lease+5*time.Minute {
			w.log.fault("stuck", "", now(), "not all nodes come up: %d of %v", len(w.up()), w.members())
			return false
		}
	}
	return true
}

// settler is the actor of the pause that ends everything.
const settler = "settler"

// pauseAll pauses all jobs, so that nothing new starts.
func (w *world) pauseAll() bool {
	ctx := chronos.WithActor(context.Background(), settler)
	var err error
	for begun := time.Now(); time.Since(begun) < 20*w.pro.Lease+time.Minute; time.Sleep(w.pro.Heartbeat) {
		s := w.up()[0].s
		if err = s.Sync(ctx); err != nil {
			continue
		}
		if w.pausedAt == 0 { // what is answered with an error may have been done
			w.pausedAt = now()
		}
		if _, err = s.PauseAll(ctx, nil, ""); err == nil {
			return true
		}
	}
	w.log.fault("stuck", "", now(), "everything is mended, and calls fail: %v", err)
	return false
}

// awaitFinished waits until no execution is unfinished.
func (w *world) awaitFinished() bool {
	limit := 20*w.pro.Lease + 10*w.pro.Stuck + 500*w.pro.Unit
	for begun := time.Now(); ; time.Sleep(w.pro.Lease / 4) {
		n, example, err := w.unfinished()
		if err == nil && n == 0 {
			return true
		}
		if time.Since(begun) > limit {
			w.log.fault("stuck", jobOf(example), now(), "after %v %d executions are unfinished, such as of %s (%v): %s", limit, n, example, err, w.waiting(example))
			return false
		}
	}
}

// waiting says what the unfinished executions of a job wait for.
func (w *world) waiting(job string) (out string) {
	s := w.up()[0].s
	j, err := s.Get(context.Background(), job)
	out = fmt.Sprintf("%+v %v", j.State, err)
	for x, err := range s.Executions(context.Background(), chronos.Query{Job: job}) {
		if err != nil || !x.Final() {
			out += fmt.Sprintf("; %+v %v", x, err)
		}
	}
	return out
}

// unfinished counts the unfinished executions, and returns a job that has some.
func (w *world) unfinished() (n int, example string, err error) {
	s := w.up()[0].s
	if err := s.Sync(context.Background()); err != nil {
		return 0, "", err
	}
	for j, err := range s.Jobs(context.Background(), nil) {
		if err != nil {
			return 0, "", err
		}
		if j.State.Unfinished+j.State.Buffered > 0 {
			n += j.State.Unfinished + j.State.Buffered
			example = j.ID
		}
	}
	return n, example, nil
}

// closeAll stops all nodes at the same time.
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
			_ = p.close() // the last ones have nobody to tell
			p.die()
		})
	}
	wg.Wait()
}
