package chronos

import (
	"context"
	"iter"
	"time"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// checkGroup refuses the name in a call for one group. An empty one is more likely a variable that was not set
// than an intention.
func checkGroup(group string) error {
	if group == "" {
		return invalid("group", "is empty")
	}
	return checkText("group", group, maxKey)
}

// PauseGroup stops one group of a job (TriggerRequest.Group), even if it has no executions yet. Until ResumeGroup,
// none of them gets an attempt: neither retries nor later triggers. Running attempts continue, and Trigger still
// accepts work. The note, at most 1 KiB, says why.
//
// Pausing a paused group changes nothing, unless it has paused itself (Job.PauseGroupOnFailure). Then it gets
// the note, and only ResumeGroup ends the pause.
func (s *Scheduler) PauseGroup(ctx context.Context, job, group, note string) error {
	c, err := s.beginCall(ctx, checkID("job", job), checkGroup(group), checkText("note", note, maxNote))
	if err != nil {
		return err
	}
	cmd := &raftfsm.Command{Note: note, Body: &raftfsm.Command_PauseGroup{PauseGroup: &raftfsm.PauseGroup{Job: job, Group: group}}}
	_, err = c.Commit(ctx, commit.Fixed(commit.Need{Level: raftfsm.Level6, Field: "PauseGroup"}, cmd))
	return err
}

// ResumeGroup lets a paused group go on, in its order. An execution whose failure has paused it stays failed: to run
// that one first, use Redrive. Resuming a group that is not paused changes nothing.
func (s *Scheduler) ResumeGroup(ctx context.Context, job, group string) error {
	c, err := s.beginCall(ctx, checkID("job", job), checkGroup(group))
	if err != nil {
		return err
	}
	if err := s.commits.CatchUp(ctx); err != nil {
		return err
	}
	_, err = c.Commit(ctx, commit.Change{Job: job, Command: func(old planner.StoredJob) (*raftfsm.Command, error) {
		switch {
		case old.Job == nil:
			return nil, noJob(job)
		case old.State.PausedGroups == 0: // the feature level may not know the command
			return nil, nil
		}
		return &raftfsm.Command{Body: &raftfsm.Command_ResumeGroup{ResumeGroup: &raftfsm.ResumeGroup{Job: job, Group: group}}}, nil
	}})
	return err
}

// CancelGroup is Cancel for each execution of a group that is unfinished when the call begins. It returns how many it has
// canceled or asked to end, also with an error. It refuses an empty name. A paused group stays paused.
//
// Programs cancel a group for each customer, so NotableChanges lists the call only with WithActor or WithNote.
func (s *Scheduler) CancelGroup(ctx context.Context, job, group string) (int, error) {
	c, err := s.beginCall(ctx, checkID("job", job), checkGroup(group))
	if err != nil {
		return 0, err
	}
	q := Query{Job: job, Group: group}
	if c.Actor != "" || c.Note != "" {
		c.PartOf = q.notable(c, store.NotableKind_NOTABLE_CANCELED)
	}
	n, err := s.cancelSelected(ctx, c, q)
	if n == 0 && err == nil { // a mistyped job must not look like an empty group
		_, err = s.Get(ctx, job)
	}
	return n, err
}

// PausedGroup describes the pause of a group.
type PausedGroup struct {
	Group               string
	PausedAt            time.Time
	PausedBy, PauseNote string
	// Failed is the ID of the execution whose failure has paused the group (Job.PauseGroupOnFailure), or of one
	// of several. It is empty after PauseGroup.
	Failed string
}

// PausedGroups lists the groups of a job that JobState.PausedGroups counts, sorted by name.
func (s *Scheduler) PausedGroups(ctx context.Context, job string) iter.Seq2[PausedGroup, error] {
	return func(yield func(PausedGroup, error) bool) {
		if err := checkID("job", job); err != nil {
			yield(PausedGroup{}, err)
			return
		}
		from := bridge.ScopeOf(ctx).FirstGroup
		ledger.Pages(ctx, s.source(), func(r *store.Reader) (items []PausedGroup, more bool, err error) {
			err = r.GroupPauses(job, from, func(name string, p *store.GroupPause) bool {
				if from, more = name, len(items) == ledger.PageSize; !more {
					items = append(items, pausedGroupFrom(job, name, p))
				}
				return !more
			})
			return items, more, err
		})(yield)
	}
}

func pausedGroupFrom(job, name string, p *store.GroupPause) PausedGroup {
	out := PausedGroup{Group: name, PausedAt: timeFrom(p.At), PausedBy: p.Actor, PauseNote: p.Note}
	if p.Failed != "" {
		out.Failed = store.JoinID(job, p.Failed)
	}
	return out
}
