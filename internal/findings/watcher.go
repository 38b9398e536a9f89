package findings

import (
	"log/slog"
	"sync"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// lookEvery is the shortest time between two looks of a Watcher. It applies after a change that may begin or end a finding.
	lookEvery = time.Minute
	// calmLookEvery applies after routine work, which needs longWait to become a finding.
	calmLookEvery = longWait
	// quickLooksMax is how many looks in a row may follow lookEvery without news. Then such changes count as routine.
	quickLooksMax = 120
)

// A Watcher logs when findings begin and end. It looks only when the state has changed, or a threshold has passed.
type Watcher struct {
	finder     *Finder
	journal    journal
	polls      bool
	quickLooks int // in a row, without a line

	routine, notable chan struct{} // each has a value after such a change
	quit             chan struct{}
	stop             func()
	done             sync.WaitGroup

	atOnce chan struct{} // see LookNow
}

// NewWatcher returns a Watcher that writes its lines with say. With polls, it also looks every calmLookEvery, for what
// changes outside the state: disks, backups and the clock.
func NewWatcher(f *Finder, say func(level slog.Level, message string, args ...any), polls bool) *Watcher {
	w := &Watcher{
		finder: f, journal: journal{entries: map[identity]*entry{}}, polls: polls,
		routine: make(chan struct{}, 1), atOnce: make(chan struct{}, 1), notable: make(chan struct{}, 1), quit: make(chan struct{}),
	}
	w.journal.say = func(level slog.Level, message string, args ...any) {
		w.quickLooks = 0
		say(level, message, args...)
	}
	w.stop = sync.OnceFunc(func() { close(w.quit) })
	return w
}

// Start begins to watch.
func (w *Watcher) Start() { w.done.Go(w.run) }

// Stop ends the Watcher's goroutine.
func (w *Watcher) Stop() {
	w.stop()
	w.done.Wait()
}

// Observe takes a committed batch. The state machine calls it, so it does not wait for a look.
func (w *Watcher) Observe(eff *raftfsm.Effects) {
	w.finder.starts.observe(eff, w.finder.now)
	if isNotable(eff) {
		w.LookSoon()
	} else {
		raise(w.routine)
	}
}

// LookSoon tells the Watcher of a change that may begin or end a finding.
func (w *Watcher) LookSoon() { raise(w.notable) }

// LookNow asks for a look without the usual delay, which a short process would not outlive.
func (w *Watcher) LookNow() { raise(w.atOnce) }

func raise(signal chan struct{}) {
	select {
	case signal <- struct{}{}:
	default:
	}
}

// isNotable reports whether a batch has more than work that starts and succeeds.
func isNotable(eff *raftfsm.Effects) bool {
	for i := range eff.Changes {
		x := eff.Changes[i].Execution
		goesWell := x.GetStatus() == store.Status_STATUS_PENDING && x.Failures+x.Losses == 0
		if !goesWell && x.GetStatus() != store.Status_STATUS_SUCCEEDED {
			return true
		}
	}
	return len(eff.GroupPauses)+len(eff.Opened)+len(eff.Expired) > 0 || eff.Restored || eff.Loaded
}

func (w *Watcher) run() {
	for wait := lookEvery; w.await(wait); {
		wait = w.lookOnce()
	}
}

// never is a wait that only a change ends.
const never = 100 * 365 * 24 * time.Hour

// await waits for the time of the next look, which changes bring forward. It returns false after Stop.
func (w *Watcher) await(wait time.Duration) bool {
	deadline := time.Now().Add(wait)
	timer := time.NewTimer(wait)
	defer timer.Stop()
	routine := w.routine
	notable := w.notable
	isUrgent := false
	for {
		select {
		case <-w.quit:
			return false
		case <-timer.C:
			w.quickLooks++
			if !isUrgent {
				w.quickLooks = 0
			}
			return true
		case <-w.atOnce:
			return true
		case <-notable:
			notable = nil
			isUrgent = true
		case <-routine:
			routine = nil
			isUrgent = isUrgent || w.journal.hasOpen() // a success may be the repair
		}
		sooner := calmLookEvery
		if isUrgent && w.quickLooks < quickLooksMax {
			sooner = lookEvery
		}
		if sooner < time.Until(deadline) {
			deadline = time.Now().Add(sooner)
			timer.Reset(sooner)
		}
	}
}

// lookOnce updates the log, and returns how long the next look can wait if nothing changes.
func (w *Watcher) lookOnce() time.Duration {
	for _, signal := range []chan struct{}{w.routine, w.notable} { // this look sees their changes
		select {
		case <-signal:
		default:
		}
	}
	node := w.finder.node()
	l, err := w.finder.look(node, node.Leads)
	if err != nil { // the store logs its own failures
		return calmLookEvery
	}
	w.journal.update(l)
	wait := never
	if l.nextChange != 0 {
		wait = max(-l.age(l.nextChange), lookEvery)
	}
	switch {
	case w.polls && (l.isCut || w.journal.hasOpenAboutNode()):
		return lookEvery
	case w.polls || w.journal.hasOpenAboutNode():
		return min(wait, calmLookEvery)
	}
	return wait
}
