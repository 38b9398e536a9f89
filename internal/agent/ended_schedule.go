package agent

import (
	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/ledger/scheduleend"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// The edit of a job takes back the attempts that have not started, so an assignment has the end of the job's own
// schedule. The end of a group's schedule is read with its payload, just before the start.

// noteEnd keeps an attempt from starting if a version of its schedule has ended before its due time, and nobody has
// redriven the execution since.
func (a *Agent) noteEnd(at *dispatch.Attempt, end scheduleend.End, version uint64) {
	if !end.Excludes(at.Due.UnixNano()) {
		return
	}
	state := at.Tag.(*attemptState)
	state.isBeyondEnd = state.redrivenUnder != version
}

// cancelBeyondEnd ends the execution of an attempt that has not started.
func (a *Agent) cancelBeyondEnd(at *dispatch.Attempt) {
	job, exec, _ := store.SplitID(at.ID)
	a.log.Info("chronos: schedule has ended before this due time; canceling the execution", "job", job, "execution", at.ID)
	a.results.noteJob(job, at.Tag)
	a.results.add(&raftfsm.Command{Body: &raftfsm.Command_Finish{Finish: &raftfsm.Finish{
		Job: job, Execution: exec, Token: at.Token, Status: store.Status_STATUS_CANCELED, Ended: a.cfg.Now().UnixNano(),
		Error: scheduleend.Mark,
	}}})
}
