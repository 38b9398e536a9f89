package planner

import (
	"math"
	"slices"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// dropResultsCommands returns the commands that apply retention to the results that a paused follower has kept. These are
// owed, so only the limits that the program has set apply, and not the defaults.
func (j *janitor) dropResultsCommands(r *store.Reader, id string, job *store.Job, st *store.Schedule, now int64) (cmds []*raftfsm.Command, _ error) {
	def := job.Definition
	cutoff := retentionCutoff(job, effectiveLimit(def.GetKeepAge(), int64(j.cfg.ChosenRetention.Age)), now)
	maxRecords := effectiveLimit(def.GetKeepCount(), j.cfg.ChosenRetention.Count)
	mayKeepResults := st.Owed > 0 && (def.GetFollow() != nil || st.KeptResultBytes > 0)
	if !mayKeepResults || (cutoff == 0 && maxRecords == 0) {
		return nil, nil
	}
	keys, err := keysOfKeptResults(r, id, st)
	if err != nil {
		return nil, err
	}
	for i, exec := range keys {
		x, err := r.Execution(id, exec)
		if err != nil {
			return nil, err
		}
		drop := &raftfsm.DropResults{Job: id, Execution: exec, Before: cutoff}
		switch {
		case !store.KeepsResults(x) || x.Generation != st.Generation:
			continue
		case maxRecords > 0 && uint64(len(keys)-i) > maxRecords:
			drop.Before = math.MaxInt64
		case x.EndedAt < cutoff:
		case x.Due < cutoff && exec == st.SkippedFollowRun: // a trickle of results would keep it young
		default:
			return cmds, nil
		}
		cmds = append(cmds, &raftfsm.Command{Now: now, Body: &raftfsm.Command_DropResults{DropResults: drop}})
	}
	return cmds, nil
}

// keysOfKeptResults lists the owed records of a job's runs after other jobs, oldest first.
func keysOfKeptResults(r *store.Reader, id string, st *store.Schedule) (keys []string, err error) {
	err = r.EndedTriggers(id, store.OwedWork, func(t store.TriggerEntry) (bool, error) {
		if store.KeyIsOfFollower(t.Exec) && t.Exec != st.DroppedResults {
			keys = append(keys, t.Exec)
		}
		return true, nil
	})
	slices.Sort(keys)
	return keys, err
}
