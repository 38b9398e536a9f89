package story

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
)

// name returns the RunID of an execution. An item keeps it when another replaces it.
func (j *job) name(x chronos.Execution) RunID {
	if j.names[x.ID] == "" {
		j.names[x.ID] = cmp.Or(RunID(x.Note), DueID(x.Group, offset(x.Due)))
	}
	return j.names[x.ID]
}

// DueID returns the RunID of a due time.
func DueID(group string, due time.Duration) RunID {
	return RunID(strings.TrimSpace(fmt.Sprint(group, " due ", due)))
}

// list returns a job's executions, or those with some statuses, by due time and group.
func (p *player) list(j *job, statuses ...chronos.Status) (all []chronos.Execution) {
	for x, err := range p.Executions(p.Ctx, chronos.Query{Job: j.Job.ID, Status: statuses}) {
		p.Must(err)
		all = append(all, x)
	}
	slices.Reverse(all)
	slices.SortStableFunc(all, func(a, b chronos.Execution) int { return cmp.Or(a.Due.Compare(b.Due), cmp.Compare(a.Group, b.Group)) })
	return all
}

// parents describes the results that an execution follows. The output of each is its name.
func (p *player) parents(s *chronos.Scheduler, x chronos.Execution) (all []string) {
	if x.Origin != chronos.OriginFollow {
		return nil
	}
	for parent, err := range s.Parents(p.Ctx, x.ID) {
		all = append(all, fmt.Sprintf("%s %s%s", parent.Output, parent.Status, classOf(err)))
	}
	return all
}

// readRecords adds the history of a job to its outcome.
func (p *player) readRecords(j *job) {
	for _, x := range p.list(j) {
		record := Record{
			Group: x.Group, Due: offset(x.Due), Status: x.Status, Reason: x.Reason, Attempt: x.Attempt, Key: x.Key,
			Actor: x.Actor, RedrivenBy: x.RedrivenBy, CanceledBy: x.CanceledBy, Parents: x.Parents, Kept: p.parents(p.Scheduler, x),
		}
		j.addRecord(j.name(x), record)
		for i := 1; i < x.Count; i++ {
			due := x.Due.Add(x.RangeTo.Sub(x.Due) * time.Duration(i) / time.Duration(x.Count-1))
			record.Due = offset(due)
			j.addRecord(DueID(x.Group, record.Due), record)
		}
	}
}

func (j *job) addRecord(name RunID, record Record) {
	for j.run(name).Record.Status != "" {
		name += " again"
	}
	j.run(name).Record = record
}

// readStates adds the state of a job and of its groups to its outcome.
func (p *player) readStates(j *job) {
	stored, err := p.Get(p.Ctx, j.Job.ID)
	j.States[""] = State{
		Error: classOf(err), Paused: stored.State.Paused, HoldsAll: stored.State.HoldsAll, PausedBy: stored.State.PausedBy,
		Schedule: stored.Schedule.String(), NextDue: offset(stored.State.NextDue),
	}
	if err != nil {
		return
	}
	p.readSchedules(j)
	for pause, err := range p.PausedGroups(p.Ctx, j.Job.ID) {
		p.Must(err)
		state := j.States[pause.Group]
		state.Paused = true
		state.PausedBy = pause.PausedBy
		j.States[pause.Group] = state
	}
}

func (p *player) readSchedules(j *job) {
	for g, err := range p.Schedules(p.Ctx, j.Job.ID, "") {
		p.Must(err)
		j.States[g.Group] = State{Paused: g.Paused, Schedule: g.Schedule.String(), Payload: j.textOf(g.Payload), NextDue: offset(g.NextDue)}
	}
}
