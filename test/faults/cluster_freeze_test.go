package faults

import (
	"fmt"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

// frozen is what became of the attempts that a node ran when it stood still.
type frozen struct {
	node           string
	running        []*attempt
	canceled       int // their contexts had ended when they came back
	refused        int // they succeeded, and the ledger says otherwise
	accepted       int // they succeeded, and nobody else had them
	duration       time.Duration
	untilNewWork   time.Duration // until the first start committed by another leader
	longestSilence time.Duration // the longest time without any start, until a while after it
	violations     []string
}

// findFreezes finds every time in the journal at which the process of a node was suspended, and
// checks what happened then.
func findFreezes(k *checker) (all []*frozen) {
	for i, e := range k.journal {
		if e.Kind != "frozen" {
			continue
		}
		to := slices.IndexFunc(k.journal, func(t event) bool { return t.Kind == "thaw" && t.Node == e.Node && t.pos > i })
		if to >= 0 {
			all = append(all, checkFreeze(k, e.Node, i, to))
		}
	}
	return all
}

// checkFreeze examines a period in which the test had suspended a node's process with SIGSTOP. It
// returns what became of the node's running attempts, and how soon other nodes took over. frozenPos
// and thawPos are the indexes of the suspension and resumption in the event log.
func checkFreeze(k *checker, node string, frozenPos, thawPos int) *frozen {
	f := &frozen{node: node, duration: time.Duration(k.journal[thawPos].Mono - k.journal[frozenPos].Mono)}
	f.collectRunning(k.journal, node, frozenPos)
	for _, a := range f.running {
		f.classify(k, a, frozenPos, thawPos)
	}
	f.checkOthers(k, node, frozenPos, thawPos)
	f.measureSilence(k.journal, frozenPos, thawPos)
	return f
}

// collectRunning collects the attempts that a node had started but not ended when its process was
// suspended, at journal[frozenPos]. If such an attempt ended later, it gets that end event.
func (f *frozen) collectRunning(journal []event, node string, frozenPos int) {
	open := map[string]*attempt{}
	key := func(e event) string { return fmt.Sprint(e.Exec, e.Token) }
	for i := range journal {
		e := journal[i]
		switch {
		case e.Node != node:
		case e.Kind == "start" && i < frozenPos:
			open[key(e)] = &attempt{start: e}
		case e.Kind == "end" && i < frozenPos:
			delete(open, key(e))
		case e.Kind == "end" && open[key(e)] != nil:
			open[key(e)].end = &journal[i]
		}
	}
	for _, a := range open {
		f.running = append(f.running, a)
	}
}

// classify counts the outcome of an attempt that was running when its node's process was suspended,
// or notes a violation. The handler must return after the process resumes, at the event thawPos.
// The scheduler may accept its success only if no later attempt has replaced it.
func (f *frozen) classify(k *checker, a *attempt, frozenPos, thawPos int) {
	switch recorded, _ := ledgerEnd(k.dump.Jobs[a.start.Job], a); {
	case a.end == nil:
		f.violations = append(f.violations, fmt.Sprintf("the handler did not come back: %s", a.start))
	case a.end.pos < thawPos:
		f.violations = append(f.violations, fmt.Sprintf("ended while its process stood still: %s", a.end))
	case recorded == chronos.StatusSucceeded && f.superseded(k, a):
		f.violations = append(f.violations, fmt.Sprintf("succeeded by the ledger, but somebody else had it: %s", a.end))
	case recorded == chronos.StatusSucceeded:
		f.accepted++
	case a.end.Cause != "": // the handler's context had ended
		f.canceled++
	default: // the handler finished, but no success was recorded
		f.refused++
	}
}

// superseded reports whether an attempt of the same execution started with a higher fencing token.
func (f *frozen) superseded(k *checker, a *attempt) bool {
	return slices.ContainsFunc(k.byJob[a.start.Job], func(e event) bool {
		return e.Kind == "start" && e.Exec == a.start.Exec && e.Token > a.start.Token
	})
}

// checkOthers checks that a node started no attempt while its process was suspended, between the
// events at frozenPos and thawPos. It also measures how long other nodes took to start an execution
// that was created after the suspension.
func (f *frozen) checkOthers(k *checker, node string, frozenPos, thawPos int) {
	created := k.dump.creationTimes()
	for _, e := range k.journal[frozenPos:] {
		switch {
		case e.Kind != "start":
		case e.Node == node && e.pos < thawPos:
			f.violations = append(f.violations, fmt.Sprintf("started while its process stood still: %s", e))
		case e.Node != node && f.untilNewWork == 0 && created[e.Exec] > k.journal[frozenPos].T:
			f.untilNewWork = time.Duration(e.Mono - k.journal[frozenPos].Mono)
		}
	}
}

// measureSilence measures the longest gap between starts of attempts, on any node, after one node
// was suspended at journal[frozenPos]. It stops at the next suspension, or recoveryLimit after the
// node resumed at journal[thawPos].
func (f *frozen) measureSilence(journal []event, frozenPos, thawPos int) {
	lastStart := journal[frozenPos].Mono
	for _, e := range journal[frozenPos:] {
		if e.Kind == "start" {
			f.longestSilence = max(f.longestSilence, time.Duration(e.Mono-lastStart))
			lastStart = e.Mono
		}
		if e.Kind == "freeze" || e.Mono > journal[thawPos].Mono+int64(recoveryLimit) {
			return
		}
	}
}

func (f *frozen) String() string {
	return fmt.Sprintf("%s frozen for %v with %d attempts: %d canceled, %d refused, %d kept; first start committed elsewhere after %v; no start at all for %v at most",
		f.node, f.duration.Round(time.Millisecond), len(f.running), f.canceled, f.refused, f.accepted, f.untilNewWork.Round(time.Millisecond), f.longestSilence.Round(time.Millisecond))
}
