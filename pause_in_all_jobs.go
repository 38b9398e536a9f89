package chronos

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// PauseInAllJobs is PauseGroup for every job, also for those that are added later. It reports whether the pause is new.
// After an error, call it again.
func (m moduleCalls) PauseInAllJobs(ctx context.Context, group, note string) (isNew bool, _ error) {
	c, err := m.s.beginCall(ctx, checkGroup(group), checkText("note", note, maxNote))
	if err != nil {
		return false, err
	}
	if err := c.RaiseLevel(ctx, commit.Need{Level: raftfsm.Level10, Field: "a pause in all jobs"}); err != nil {
		return false, c.Fail(err)
	}
	body := &raftfsm.Command_PauseInAllJobs{PauseInAllJobs: &raftfsm.PauseInAllJobs{Group: group}}
	out, err := c.Commit(ctx, commit.Fixed(&raftfsm.Command{Note: note, Body: body}))
	if err != nil {
		return false, err
	}
	jobs, err := ledger.JobsWithWorkOf(ctx, m.s.source(), group)
	if err == nil {
		err = alignGroupPauses(ctx, c, group, jobs)
	}
	return out.Res.GetCount() == 0, c.Fail(err)
}

// ResumeInAllJobs ends what PauseInAllJobs has begun, and leaves the pauses of single jobs. It reports whether there was
// such a pause, and since when it has held the group in each job. After an error, call it again.
func (m moduleCalls) ResumeInAllJobs(ctx context.Context, group string) (wasPaused bool, heldSince map[string]time.Time, _ error) {
	c, err := m.s.beginCall(ctx, checkGroup(group))
	if err != nil {
		return false, nil, err
	}
	if err := c.MakeCurrent(ctx); err != nil {
		return false, nil, err
	}
	pause, err := m.AllJobsPause(group)
	if pause != nil { // below feature level 10 there is none, and the command is unknown
		body := &raftfsm.Command_PauseInAllJobs{PauseInAllJobs: &raftfsm.PauseInAllJobs{Group: group, Ends: true}}
		_, err = c.Commit(ctx, commit.Fixed(&raftfsm.Command{Body: body}))
	}
	if err == nil {
		heldSince, err = m.s.inheritedPauses(ctx, group)
	}
	if pause != nil { // a job's own pause may have interrupted its copy
		for job := range heldSince {
			heldSince[job] = pause.PausedAt
		}
	}
	if err == nil {
		err = alignGroupPauses(ctx, c, group, slices.Sorted(maps.Keys(heldSince)))
	}
	return pause != nil || len(heldSince) > 0, heldSince, c.Fail(err)
}

// AllJobsPause returns the pause of a group in all jobs, nil if it has none.
func (m moduleCalls) AllJobsPause(group string) (pause *PausedGroup, _ error) {
	err := m.s.view(func(r *store.Reader) error {
		p, err := r.AllJobsPause(group)
		if p != nil {
			pause = new(allJobsPauseFrom(group, p))
		}
		return err
	})
	return pause, err
}

// AllJobsPauses returns up to limit groups that are paused in all jobs, by name, from a name on.
func (m moduleCalls) AllJobsPauses(first string, limit int) (pauses []PausedGroup, _ error) {
	err := m.s.view(func(r *store.Reader) error {
		return r.AllJobsPauses(first, func(group string, p *store.GroupPause) bool {
			pauses = append(pauses, allJobsPauseFrom(group, p))
			return len(pauses) < limit
		})
	})
	return pauses, err
}

func allJobsPauseFrom(group string, p *store.GroupPause) PausedGroup {
	pause := pausedGroupFrom("", group, p)
	pause.InAllJobs = true
	return pause
}

// inheritedPauses returns when each job that has a copy of a group's pause in all jobs has got it.
func (s *Scheduler) inheritedPauses(ctx context.Context, group string) (map[string]time.Time, error) {
	since := map[string]time.Time{}
	for job, err := range ledger.JobsPausing(ctx, s.source(), group) {
		if err != nil {
			return nil, err
		}
		err = s.view(func(r *store.Reader) error {
			pause, err := r.GroupPause(job, group)
			if pause.GetInherited() {
				since[job] = timeFrom(pause.At)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return since, nil
}

// alignGroupPauses has some jobs follow a group's pause in all jobs, or its end. The state machine decides which, so
// the calls of two people cannot leave a mixture.
func alignGroupPauses(ctx context.Context, c *commit.Call, group string, jobs []string) error {
	return c.CommitEach(ctx, commit.Changes{
		Count: len(jobs),
		Job:   func(int) string { return "" },
		Command: func(i int, _ planner.StoredJob) (*raftfsm.Command, error) {
			return &raftfsm.Command{Body: &raftfsm.Command_AlignGroupPause{AlignGroupPause: &raftfsm.AlignGroupPause{Job: jobs[i], Group: group}}}, nil
		},
		Done: func(_ int, o commit.Outcome) error {
			if errors.Is(o.Err, ErrNotFound) { // the job is gone
				return nil
			}
			return o.Err
		},
	})
}
