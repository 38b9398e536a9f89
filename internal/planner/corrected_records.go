package planner

import (
	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// correctedMax limits how many records one Fire corrects.
const correctedMax = 500

// correctMissedRecords returns the commands that remove wrong records of a job after the clock was
// set back. While the clock ran ahead, due times that are still to come were recorded as missed. They
// now run when they come. since is the time by the corrected clock, and next the job's next due time
// after the correction.
//
// Members below level 3 do not know such a command: there, both the wrong record and that of the
// execution stay.
func (p *Planner) correctMissedRecords(r *store.Reader, id string, job *store.Job, st *store.Schedule, sched *schedule.Schedule, since, next, now int64) []*raftfsm.Command {
	if r.Applied().GetLevel() < raftfsm.Level3 || st.LastDue <= since || job.Definition.FixedDelay > 0 {
		return nil
	}
	var spans []*raftfsm.Span
	alone := map[int64]bool{} // due times up to since that have a record of their own
	err := scheduledRecords(r, id, st.Generation, "", func(key string, x *store.Execution) bool {
		switch last := max(x.Due, x.RangeTo); {
		case last <= since || hasRun(x):
			alone[x.Due] = x.RangeTo == 0
		case x.Due > since:
			spans = append(spans, &raftfsm.Span{From: x.Due})
		default:
			spans = append(spans, &raftfsm.Span{From: x.Due, To: since})
		}
		return true
	})
	if err != nil {
		return nil // tick reports the error
	}
	var out []*raftfsm.Command
	for ; len(spans) > 0; spans = spans[min(len(spans), correctedMax):] {
		part := spans[:min(len(spans), correctedMax)]
		for _, span := range part {
			if span.To != 0 {
				p.recount(r, id, st, sched, span, alone)
			}
		}
		out = append(out, &raftfsm.Command{Now: now, Body: &raftfsm.Command_Fire{Fire: &raftfsm.Fire{
			Job: id, Generation: job.Generation, Version: job.Version, ExpectDue: next, NextDue: next, BaseWithdrawn: st.Withdrawn, Spans: part,
		}}})
	}
	return out
}

// recount counts the due times that remain in a record after its end was moved back. It leaves out
// those with a record of their own. It counts by the schedule that the job had when the record was
// made.
func (p *Planner) recount(r *store.Reader, id string, st *store.Schedule, sched *schedule.Schedule, span *raftfsm.Span, alone map[int64]bool) {
	if x, err := r.Execution(id, store.ScheduledKey(span.From, st.Generation)); err == nil && x != nil {
		version := x.Version
		if x.Reason == store.Reason_REASON_EDIT {
			version-- // it is about those of the schedule before the edit
		}
		if v, err := r.Version(id, version); err == nil && v.GetDefinition().GetSchedule() != "" {
			if old, err := p.cfg.Schedules.Get(v.Definition.Schedule, id); err == nil {
				sched = old
			}
		}
	}
	until := span.To
	span.To = span.From
	for due := span.From; due != 0 && due <= until; due = nextAfter(sched, due) {
		if span.Count == zoneMax {
			span.More, span.To = true, until
			return
		}
		if due == span.From || !alone[due] {
			span.Count, span.To = span.Count+1, due
		}
	}
}
