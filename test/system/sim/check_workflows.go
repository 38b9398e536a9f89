package sim

import (
	"cmp"
	"slices"
	"strings"

	"github.com/chronos-go/chronos"
)

// workflowChecker checks signals and children. That none waits for ever, drainWorkflows has checked.
type workflowChecker struct {
	*checker
	byID     map[string]chronos.Execution
	byName   map[string]chronos.Execution
	redrives map[string][]*call // that may have had an effect, by execution
}

func (k *checker) checkWorkflows() {
	f := workflowChecker{k, map[string]chronos.Execution{}, map[string]chronos.Execution{}, map[string][]*call{}}
	noted := &k.log.workflows
	for _, c := range k.log.calls {
		if c.op == "redrive" && !c.refused() {
			f.redrives[c.arg] = append(f.redrives[c.arg], c)
		}
	}
	for _, r := range noted.records {
		if other, ok := f.byName[nameOf(r)]; ok {
			k.violation("twice", r.Job, nanos(r.CreatedAt), "%s was enqueued as %s and as %s", nameOf(r), other.ID, r.ID)
		}
		f.byID[r.ID], f.byName[nameOf(r)] = r, r
	}
	received, counted := map[signalRef][]waitResult{}, map[string][]waitResult{}
	for _, result := range noted.received {
		ref := signalRef{result.workflow, result.signal}
		received[ref] = append(received[ref], result)
	}
	for _, result := range noted.counted {
		counted[result.exec] = append(counted[result.exec], result)
	}
	for _, r := range noted.records {
		f.checkEnd(r)
		if r.Job == childJob {
			f.checkBirth(r)
		}
		if r.Job == waiterJob {
			for _, ref := range k.w.signalsOf(r.Key) {
				f.checkSignal(r, ref, received[ref])
			}
		} else if planned, isParent := k.w.childrenOf(nameOf(r)); isParent {
			f.checkList(r, planned, counted[r.ID])
		}
	}
}

// checkEnd checks that only a plan of the simulation has kept a workflow from succeeding.
func (f workflowChecker) checkEnd(r chronos.Execution) {
	top := r
	if r.Job == childJob {
		top = f.byName[familyOf(birthOf(r).parent)] // a cancel must not reach the child of another family that a key has found
	}
	switch {
	case r.Status == chronos.StatusSucceeded, r.Reason == chronos.ReasonMaxLost:
	case r.Status == chronos.StatusFailed && strings.Contains(r.Error, errWork.Error()):
	case r.Status == chronos.StatusCanceled && f.askedToEnd[top.ID]:
	default:
		f.violation("lost", r.Job, nanos(r.EndedAt), "%s has not run as it should (%s): %s", nameOf(r), r.Error, formatRecord(r))
	}
}

// checkSignal checks that the senders of a signal and all attempts agree on who has won.
func (f workflowChecker) checkSignal(r chronos.Execution, ref signalRef, results []waitResult) {
	sent := f.log.workflows.sent[ref]
	report := func(kind string, at int64, format string, args ...any) {
		f.violation(kind, r.Job, at, "signal %s of %s: "+format, append([]any{ref.signal, ref.workflow}, args...)...)
	}
	var accepted *call // the first to be acknowledged
	for _, c := range sent {
		if c.acked() && (accepted == nil || c.endPos < accepted.endPos) {
			accepted = c
		}
	}
	for _, c := range sent {
		if c.conflicts() && accepted != nil && c.beginPos > accepted.endPos {
			report("signal", c.end, "%s is refused after %s was accepted", c.id, accepted.id)
		}
	}
	if len(results) == 0 {
		if r.Status == chronos.StatusSucceeded {
			report("ledger", nanos(r.EndedAt), "no attempt has got a result: %s", formatRecord(r))
		}
		return
	}
	first := results[0]
	if i := slices.IndexFunc(results, func(later waitResult) bool { return later.value != first.value }); i >= 0 {
		report("attempts differ", results[i].at, "one has got %q, and a later one %q", first.value, results[i].value)
	}
	if first.value == timedOut {
		f.log.count("timeouts checked", 1)
		if accepted != nil {
			report("signal", first.at, "%s was accepted, and the timeout has won, too", accepted.id)
		}
		if timeout := f.w.timeoutOf(ref); timeout == 0 || first.at < f.log.workflows.began[ref]+int64(timeout) {
			report("early", first.at, "it has timed out before its timeout of %v", timeout)
		}
		return
	}
	f.log.count("signals checked", 1)
	at := slices.IndexFunc(sent, func(c *call) bool { return c.id == first.value })
	switch {
	case at < 0 || sent[at].refused():
		report("signal", first.at, "the handler has got %q, which was refused or never sent", first.value)
	case accepted != nil && sent[at].beginPos > accepted.endPos:
		report("signal", first.at, "the handler has got %s, which came after %s", first.value, accepted.id)
	case !f.askedToEnd[r.ID] && slices.ContainsFunc(sent, (*call).conflicts):
		report("signal", first.at, "the handler has got %s, and another sender has heard that it is too late", first.value)
	}
}

// checkBirth checks that a child is in the list of the parent that has enqueued it.
func (f workflowChecker) checkBirth(child chronos.Execution) {
	f.log.count("children checked", 1)
	if parent := f.byName[birthOf(child).parent]; !slices.Contains(f.log.workflows.children[parent.ID], child.ID) {
		f.violation("children", child.Job, nanos(child.CreatedAt), "%q is not among the children of its parent: %s", child.Note, formatRecord(child))
	}
}

// checkList checks that the children of a parent are those of one of its lists, and that its attempts have counted them alike.
func (f workflowChecker) checkList(parent chronos.Execution, planned []string, results []waitResult) {
	name, listed := nameOf(parent), f.log.workflows.children[parent.ID]
	var token uint64
	for _, id := range listed {
		b := birthOf(f.byID[id])
		if !slices.Contains(planned, b.name) {
			f.violation("children", parent.Job, nanos(parent.CreatedAt), "%s has the child %s (%q), and has not asked for it", name, id, b.name)
		}
		if b.parent != name {
			continue
		}
		if token = cmp.Or(token, b.token); b.token != token {
			f.violation("children", parent.Job, nanos(parent.CreatedAt), "%s has children from the lists of the tokens %d and %d", name, token, b.token)
			break
		}
	}
	if len(results) == 0 {
		if parent.Status == chronos.StatusSucceeded {
			f.violation("ledger", parent.Job, nanos(parent.EndedAt), "no attempt of %s has got a count: %s", name, formatRecord(parent))
		}
		return
	}
	for _, child := range planned {
		if !slices.Contains(listed, f.byName[child].ID) {
			f.violation("lost", parent.Job, results[0].at, "%s has gone on without its child %s", name, child)
			return
		}
	}
	firsts := map[string]waitResult{} // by redrive
	for _, result := range results {
		if first, ok := firsts[result.redrive]; !ok {
			firsts[result.redrive] = result
			f.checkCount(parent, planned, result)
		} else if result.ended != first.ended {
			f.violation("attempts differ", parent.Job, result.at, "one attempt of %s has got %+v, and a later one %+v", name, first.ended, result.ended)
		}
	}
}

// checkCount holds a count against the records of the children. A child's last end is the one that was counted, unless the
// child may have been redriven after the count could begin. Then it can have counted as failed, although it has succeeded.
func (f workflowChecker) checkCount(parent chronos.Execution, planned []string, result waitResult) {
	f.log.count("counts checked", 1)
	beginPos := 0
	if redrive := f.calls[result.redrive]; redrive != nil {
		f.log.count("counts checked after a redrive", 1)
		beginPos = redrive.beginPos
	}
	var least, most int
	for _, name := range planned {
		child := f.byName[name]
		isSettled := !slices.ContainsFunc(f.redrives[child.ID], func(c *call) bool { return !c.acked() || c.endPos > beginPos })
		hadEnded := nanos(child.EndedAt) <= result.at
		if isSettled && !hadEnded {
			f.violation("early", parent.Job, result.at, "%s has gone on before the end of %s: %s", result.workflow, name, formatRecord(child))
			return
		}
		if child.Status == chronos.StatusSucceeded && hadEnded {
			if most++; isSettled {
				least++
			}
		}
	}
	if got := result.ended; got.Succeeded < least || got.Succeeded > most || got.Succeeded+got.Failed != len(planned) {
		f.violation("count", parent.Job, result.at, "%s has got %+v, and %d to %d of its %d children had succeeded", result.workflow, got, least, most, len(planned))
	}
}
