package machine

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A MakeUp is the redrive of work that never ran. Each due time leaves its record in the step that gives it an execution,
// under the key that it would have had on time. So the ledger has it once, and a second command does not find it.

// makeUp runs due times, or runs after other jobs, that a record has as skipped, missed or dropped.
func (e *entry) makeUp(c *command.MakeUp) (*command.Result, error) {
	job, x, err := e.loadExecution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	if x == nil {
		return notFound("execution", store.JoinID(c.Job, c.Execution)), nil
	}
	if err := e.planComeback(job, x); err != nil {
		return nil, err
	}
	one := ledgerRecord{c.Execution, x}
	switch {
	case job.deletedSince(x):
		return notFound("job", c.Job), nil
	case !store.NeverRan(x):
		return refusalOfMakeUp(c, x, "it has run already, or is about to"), nil
	case x.Dismissed && c.InBulk:
		return refusalOfMakeUp(c, x, "it is dismissed"), nil
	case store.WhyNoMakeUp(x) != "":
		return refusalOfMakeUp(c, x, store.WhyNoMakeUp(x)), nil
	case e.lostItsNode(x):
		return refusalOfMakeUp(c, x, "its node is no member any more"), nil
	case x.Origin == store.Origin_ORIGIN_SCHEDULE:
		return e.makeUpDueTimes(job, c, one)
	case x.ParentCount > 1 && store.IsRetired(job.definition()): // that definition does not say whether each gets a run
		return refusalOfRetired(job), nil
	case x.Reason == store.Reason_REASON_PAUSED && x.ParentCount > 1 && job.definition().GetFollow().GetEach():
		return e.makeUpEachResult(job, one)
	}
	return e.makeUpInPlace(job, c, one)
}

func refusalOfMakeUp(c *command.MakeUp, x *store.Execution, why string) *command.Result {
	return conflict("execution %s (%s) cannot run late: "+why, store.JoinID(c.Job, c.Execution), x.Status)
}

// makeUpInPlace runs the record of one execution like a trigger that never ran.
func (e *entry) makeUpInPlace(job *jobState, c *command.MakeUp, one ledgerRecord) (_ *command.Result, err error) {
	x := one.x
	if x.RedrivenUnder, err = e.redrivenUnder(job, x, c.InBulk); err != nil {
		return nil, err
	}
	x.KeptForRedrive = true
	e.noteRedriven(x, c.InBulk)
	e.setPriority(x, job.definition())
	res, err := e.runAgain(job, &command.Redrive{Job: job.id, Execution: one.exec}, x)
	if res.GetChanged() {
		res.Count = 1
	}
	return res, err
}

// makeUpDueTimes runs due times of a series. They count toward MaxRuns.
func (e *entry) makeUpDueTimes(job *jobState, c *command.MakeUp, one ledgerRecord) (*command.Result, error) {
	x := one.x
	s, err := e.loadSeries(job, x.Group)
	if err != nil {
		return nil, err
	}
	part := partOf(c, x)
	needsNodes := job.definition().EveryNode && !boundToNode(x)
	switch {
	case s.isOfGroup() && store.HasLeft(s.record, one.exec, x):
		return refusalOfMakeUp(c, x, "its schedule was removed"), nil
	case !part.isIn(x):
		return refusalOfMakeUp(c, x, "its due times have changed; try again"), nil
	case part.last() > e.now+rateSlack:
		return refusalOfMakeUp(c, x, "its due time is still to come"), nil
	case s.reachedMaxRuns():
		return refusalOfMakeUp(c, x, "the schedule has reached MaxRuns"), nil
	case needsNodes && len(e.eligibleNodes(job.definition())) == 0:
		return refusalOfMakeUp(c, x, "it is for every node, and no node is there"), nil
	case x.RangeCount == 0 && !needsNodes:
		s.state.Runs++
		return e.makeUpInPlace(job, c, one)
	}
	return e.runPart(s, c, one, part.limitedTo(s.runsLeft(len(part.due))))
}

// A rangePart is some consecutive due times of a record. The fields are as in a MakeUp.
type rangePart struct {
	due                    []int64
	countBefore            uint64
	lastBefore, firstAfter int64
}

// partOf returns the due times that a command runs. It need not name the only one of a record.
func partOf(c *command.MakeUp, x *store.Execution) rangePart {
	if len(c.Due) == 0 && x.RangeCount <= 1 {
		return rangePart{due: []int64{max(x.Due, x.RangeTo)}} // see findFreeRangeKey
	}
	return rangePart{c.Due, c.CountBefore, c.LastBefore, c.FirstAfter}
}

func (p rangePart) last() int64 { return p.due[len(p.due)-1] }

func (p rangePart) countUpToEnd() uint64 { return p.countBefore + uint64(len(p.due)) }

// isIn reports whether a record still has the part. A range changes only at its ends, so its bounds tell.
func (p rangePart) isIn(x *store.Execution) bool {
	isValid := len(p.due) > 0 && len(p.due) <= command.MaxRunsPerMakeUp && slices.IsSorted(p.due)
	return isValid && x.Due <= p.due[0] && p.last() <= max(x.Due, x.RangeTo) && p.countUpToEnd() <= max(x.RangeCount, 1)
}

func (p rangePart) limitedTo(n int) rangePart {
	if n < len(p.due) {
		p.firstAfter = p.due[n]
		p.due = p.due[:n]
	}
	return p
}

// runPart takes due times out of their record, and gives each an execution. The answer names the first.
func (e *entry) runPart(s series, c *command.MakeUp, one ledgerRecord, part rangePart) (*command.Result, error) {
	job := s.job
	redrivenUnder, err := e.redrivenUnder(job, one.x, c.InBulk)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(e.completeComeback(job), e.cutOut(s, one, part)); err != nil {
		return nil, err
	}
	res := &command.Result{Status: store.Status_STATUS_PENDING, Changed: true}
	for _, due := range part.due {
		newExecution := func() *store.Execution {
			x := &store.Execution{Generation: job.generation(), Group: s.group, Due: due, RedrivenUnder: redrivenUnder}
			e.noteRedriven(x, c.InBulk)
			return e.asLateRun(job, x, one.x)
		}
		keys, created, err := e.createExecutions(job, s.keyOf(due), newExecution, noPayload)
		if err != nil {
			return nil, err
		}
		res.Execution = cmp.Or(res.Execution, keys[0])
		res.Count += min(created, 1)
	}
	if err := e.removeIfDone(job); err != nil {
		return nil, err
	}
	return res, e.saveAndReleaseJob(job)
}

// asLateRun has a new execution, which makes up for a record, wait for its turn without a deadline. It returns x.
func (e *entry) asLateRun(job *jobState, x, leftOut *store.Execution) *store.Execution {
	x.ReadyAt = e.now
	x.KeptForRedrive = true
	x.RedrivenBy = e.cmd.Actor
	x.Obligation = leftOut.Obligation
	queueUnlessOverlapping(job, x)
	return x
}

// cutOut takes a part out of a record. The due times before it keep the record, and those after it get a new one.
func (e *entry) cutOut(s series, one ledgerRecord, part rangePart) error {
	x := one.x
	if part.last() < x.RangeTo && part.countUpToEnd() < x.RangeCount {
		if err := e.recordRest(s, x, part); err != nil {
			return err
		}
	}
	if part.countBefore == 0 {
		return e.removeRecord(s.job, one)
	}
	x.RangeTo = part.lastBefore
	x.RangeCount = part.countBefore
	x.RangeMore = false
	return e.tx.PutExecution(s.job.id, one.exec, x)
}

// recordRest writes the record for the due times of a range after a part.
func (e *entry) recordRest(s series, x *store.Execution, part rangePart) error {
	from := max(part.firstAfter, part.last()+1) // a pause may have extended the range since the proposer read it
	exec, from, count, err := e.findFreeRangeKey(s, &command.Span{From: from, Count: x.RangeCount - part.countUpToEnd()})
	if err != nil || count == 0 {
		return err
	}
	rest := proto.CloneOf(x)
	rest.Due = from
	rest.RangeCount = count
	rest.InEndedTriggers = false
	return e.insertRange(s.job, exec, rest)
}

// makeUpEachResult replaces the record of results that a pause has skipped by one run for each.
func (e *entry) makeUpEachResult(job *jobState, one ledgerRecord) (*command.Result, error) {
	var results []*endedExecution
	err := e.tx.Parents(job.id, one.exec, 0, func(_ uint64, p *store.Parent) (bool, error) {
		results = append(results, p)
		return true, nil
	})
	if err := cmp.Or(err, e.completeComeback(job), e.removeParents(job, one, one.x.ParentCount), e.removeRecord(job, one)); err != nil {
		return nil, err
	}
	for _, ended := range results {
		x := e.asLateRun(job, e.newFollowing(job, ended), one.x)
		if err := e.createFollowing(job, []*endedExecution{ended}, x); err != nil {
			return nil, err
		}
	}
	return &command.Result{Execution: one.exec, Status: store.Status_STATUS_PENDING, Count: uint64(len(results)), Changed: true}, e.saveJob(job)
}
