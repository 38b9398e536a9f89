package machine

import (
	"strings"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A group can be paused in all jobs, also in those that do not exist yet. That pause has one record. A job inherits a
// copy as soon as the group has something there to hold, so readers know only the pauses of single jobs (pause_group.go).
//
// The job's own pause takes the place of the copy, and the copy returns when that ends. So neither ends the other.
//
// One command cannot visit all jobs. Its caller therefore aligns each job that has the group. If the caller stops
// halfway, a job still inherits the pause before the group gets its next contender. A contender from before the pause
// returns to its group when it would start.

// allJobsPause returns the pause of a group in all jobs, nil if it has none.
func (e *entry) allJobsPause(name string) (*store.GroupPause, error) {
	if e.m.allJobsPauses == 0 || name == "" {
		return nil, nil
	}
	return e.tx.AllJobsPause(name)
}

// passesAllJobsPause reports whether no pause in all jobs keeps the contender of a group from starting.
func (e *entry) passesAllJobsPause(g groupState) (bool, error) {
	pause, err := e.allJobsPause(g.id.Name)
	return pause == nil && err == nil, err
}

// pauseInAllJobs begins or ends the pause of a group in all jobs. A group has only one, whose note gets the further requests.
func (e *entry) pauseInAllJobs(c *command.PauseInAllJobs) (*command.Result, error) {
	if res := refuseGroupName(c.Group); res != nil {
		return res, nil
	}
	if c.Ends {
		return e.endAllJobsPause(c.Group)
	}
	old, err := e.allJobsPause(c.Group)
	if err != nil {
		return nil, err
	}
	if old != nil {
		return e.addToAllJobsPause(c.Group, old)
	}
	setValue(e, &e.m.allJobsPauses, e.m.allJobsPauses+1)
	pause := &store.GroupPause{Number: e.nextSequence(), At: e.now, Actor: e.cmd.Actor, Note: e.cmd.Note, Requested: true}
	return &command.Result{Changed: true}, e.tx.PutAllJobsPause(c.Group, pause)
}

// furtherNotesMax is the size of a note from which on further requests are only in the audit log.
const furtherNotesMax = 4 << 10

// addToAllJobsPause notes a further request, so that whoever resumes the group sees all reasons. Result.Count is 1.
func (e *entry) addToAllJobsPause(name string, pause *store.GroupPause) (*command.Result, error) {
	further := strings.TrimSuffix("also by "+e.cmd.Actor+": "+e.cmd.Note, ": ")
	notes := "; " + pause.Note + "; "
	isFirst := e.cmd.Actor == pause.Actor && (e.cmd.Note == "" || strings.HasPrefix(notes, "; "+e.cmd.Note+"; "))
	if isFirst || strings.Contains(notes, "; "+further+"; ") {
		return &command.Result{Count: 1}, nil
	}
	if len(pause.Note) < furtherNotesMax {
		pause.Note = strings.TrimPrefix(pause.Note+"; "+further, "; ")
	}
	return &command.Result{Count: 1, Changed: true}, e.tx.PutAllJobsPause(name, pause)
}

// endAllJobsPause removes the pause of a group in all jobs, and leaves its copies.
func (e *entry) endAllJobsPause(name string) (*command.Result, error) {
	if old, err := e.allJobsPause(name); err != nil || old == nil {
		return &command.Result{}, err
	}
	setValue(e, &e.m.allJobsPauses, e.m.allJobsPauses-1)
	return &command.Result{Changed: true}, e.tx.DeleteAllJobsPause(name)
}

// pauseOrInherit is groupPause, but first has the job inherit the pause in all jobs. It changes no record of the group
// itself, so the caller may have loaded that. The caller saves the job.
func (e *entry) pauseOrInherit(job *jobState, name string) (*store.GroupPause, error) {
	if own, err := e.groupPause(job, name); err != nil || own != nil {
		return own, err
	}
	inAll, err := e.allJobsPause(name)
	if err != nil || inAll == nil || !job.exists() {
		return nil, err
	}
	job.state.PausedGroups++
	pause := &store.GroupPause{Actor: inAll.Actor, Note: inAll.Note, Requested: true, Inherited: true}
	return pause, e.recordGroupPause(job, name, pause)
}

// inheritIfScheduled has the pause in all jobs take over from one that ends, if the group has a schedule. Its due times
// would otherwise become executions.
func (e *entry) inheritIfScheduled(job *jobState, name string) error {
	if e.m.allJobsPauses == 0 || job.state.GroupSchedules == 0 {
		return nil
	}
	g, err := e.loadGroupSchedule(job, name)
	if g != nil && !g.Removed {
		_, err = e.pauseOrInherit(job, name)
	}
	return err
}

// alignGroupPause gives a job its copy of a group's pause in all jobs, or ends the copy of one that has ended. It does
// that also in a removed job, which may come back with its pauses.
func (e *entry) alignGroupPause(c *command.AlignGroupPause) (*command.Result, error) {
	job, err := e.loadJob(c.Job)
	if err != nil || job.record == nil {
		return notFound("job", c.Job), err
	}
	pause, err := e.pauseOrInherit(job, c.Group)
	if err != nil || !pause.GetInherited() {
		return &command.Result{}, err
	}
	inAll, err := e.allJobsPause(c.Group)
	if err != nil {
		return nil, err
	}
	if inAll == nil {
		return e.resumeGroup(job, &command.ResumeGroup{Job: c.Job, Group: c.Group})
	}
	pause.Actor, pause.Note = inAll.Actor, inAll.Note
	if err := e.tx.PutGroupPause(job.id, c.Group, pause); err != nil {
		return nil, err
	}
	if err := e.holdBackGroup(job, c.Group); err != nil {
		return nil, err
	}
	return &command.Result{Changed: true}, e.saveJob(job)
}
