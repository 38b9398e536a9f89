package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// findUnfinishedInGroup returns the answer to a unique trigger whose group has an unfinished execution, or nil. It
// prefers an active execution to one in the line, and that to one which waits for its time.
func (e *entry) findUnfinishedInGroup(job *jobState, name string) (*command.Result, error) {
	exec, err := e.firstDueInGroup(job, name)
	if err == nil && exec == "" && job.state.WaitingTriggers > 0 {
		timed := store.Member{Group: store.GroupID{Job: job.id, Name: name}, List: store.TimedList}
		err = e.tx.Members(timed, func(m store.Member) bool {
			exec = m.Exec
			return false
		})
	}
	if err != nil || exec == "" {
		return nil, err
	}
	return &command.Result{Execution: exec, Status: store.Status_STATUS_PENDING}, nil
}

// firstDueInGroup returns the key of a group's first unfinished execution whose time has come, "" if there is none.
func (e *entry) firstDueInGroup(job *jobState, name string) (exec string, _ error) {
	ids, err := e.tx.GroupsNamed(job.id, name) // the job may run on every node, or have done so
	if err != nil || len(ids) == 0 {
		return "", err
	}
	g, err := e.loadGroup(ids[0])
	if err != nil {
		return "", err
	}
	list := store.ActiveList
	if g.Active == 0 {
		list = store.LineList
	}
	first, err := e.firstMember(g, list)
	return first.exec, err
}
