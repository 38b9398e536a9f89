package chronos

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
)

// levelPatience is how long a call waits until all members report their feature level. They do
// so shortly after a cluster starts or is upgraded.
const levelPatience = 5 * time.Second

// requireJobLevel enables the feature level that a job needs. It refuses a job that a member of the
// cluster would not understand.
func (s *Scheduler) requireJobLevel(ctx context.Context, j *Job) error {
	level, field := j.level()
	return s.requireLevel(ctx, level, field)
}

// checkLevel refuses a job that a member of the cluster would not understand. Unlike requireJobLevel,
// it changes nothing.
func (s *Scheduler) checkLevel(j *Job) error {
	level, field := j.level()
	if s.node.Level() >= level {
		return nil
	}
	tooOld, err := s.node.Below(level)
	if err != nil || len(tooOld) == 0 {
		return translate(err)
	}
	return memberTooOld(field, level, tooOld)
}

// requireLevel enables the feature level that a field or call needs. The level says which commands the
// log may hold, so it rises only when all members' programs know it. requireLevel waits up to
// levelPatience for that, and then refuses the field.
func (s *Scheduler) requireLevel(ctx context.Context, level uint32, field string) error {
	if s.node.Level() >= level {
		return nil
	}
	if err := s.begin(ctx); err != nil {
		return err
	}
	if _, err := actorOf(ctx); err != nil { // the call would fail, and a level cannot be lowered again
		return err
	}
	for deadline := time.Now().Add(levelPatience); s.node.Level() < level; {
		if s.closed() {
			return ErrClosed
		}
		tooOld, err := s.node.Below(level)
		if err != nil {
			return translate(err)
		}
		if len(tooOld) == 0 {
			return translate(s.node.RaiseTo(ctx, level, field+" needs it"))
		}
		if time.Now().After(deadline) {
			return memberTooOld(field, level, tooOld)
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// memberTooOld is the error that names a member whose version prevents the use of a field. tooOld has
// the feature level of each such member, 0 if it has announced none.
func memberTooOld(field string, level uint32, tooOld map[string]uint32) error {
	node := slices.Min(slices.Collect(maps.Keys(tooOld)))
	if tooOld[node] == 0 {
		return invalid(field, "needs feature level %d, and member %q has not said yet what it knows; start it, or remove it", level, node)
	}
	return invalid(field, "needs feature level %d, and member %q runs an older Chronos, which knows level %d; upgrade it, or remove it", level, node, tooOld[node])
}

// enableMax limits how long a call waits for a feature level that it can do without.
const enableMax = time.Second

// tryEnableLevel enables a feature level for a call that can do without it, if all members know the
// level.
func (s *Scheduler) tryEnableLevel(ctx context.Context, level uint32, call string) {
	if s.node.Level() >= level {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, enableMax)
	defer cancel()
	if tooOld, err := s.node.Below(level); err == nil && len(tooOld) == 0 {
		_ = s.node.RaiseTo(ctx, level, call+" needs it") // the next call tries again
	}
}

// level returns the feature level that a job needs, and the field that needs it. Each field needs the
// level that introduced it, because older programs in the cluster would not understand it.
func (j *Job) level() (level uint32, field string) {
	p := j.Placement
	switch {
	case j.Overlap == OverlapQueue:
		return raftfsm.Level4, "Job.Overlap"
	case j.TriggerOverlap != "":
		return raftfsm.Level4, "Job.TriggerOverlap"
	case !j.Follow.isZero():
		return raftfsm.Level4, "Job.Follow"
	case j.Concurrency.Rate != 0:
		return raftfsm.Level4, "Job.Concurrency.Rate"
	case j.PauseAfterFailures != 0:
		return raftfsm.Level4, "Job.PauseAfterFailures"
	case j.Retention.Versions != 0:
		return raftfsm.Level4, "Job.Retention.Versions"
	case j.Retry.MaxLost != 0:
		return raftfsm.Level3, "Job.Retry.MaxLost"
	case schedule.NeedsLevel3(j.Schedule.builder.Specs()):
		return raftfsm.Level3, "Job.Schedule"
	case j.Webhook != nil && len(j.Webhook.RetryCodes) > 0:
		return raftfsm.Level3, "Job.Webhook.RetryCodes"
	case j.RunOnFullDisk:
		return raftfsm.Level3, "Job.RunOnFullDisk"
	case len(p.Labels) > 0 || p.EveryNode || p.Sticky:
		return raftfsm.Level2, "Job.Placement"
	case j.Concurrency.Key != "":
		return raftfsm.Level2, "Job.Concurrency"
	case j.SucceedWithin != 0:
		return raftfsm.Level2, "Job.SucceedWithin"
	}
	return raftfsm.LevelFirst, ""
}

// requireJobLevels enables the feature levels that jobs need. It fails if a member of the cluster does
// not support them.
func (s *Scheduler) requireJobLevels(ctx context.Context, jobs []Job) error {
	if atHighestLevel := s.node.Level() == raftfsm.Level; atHighestLevel { // saves going through a long list
		return nil
	}
	for i := range jobs {
		if err := s.requireJobLevel(ctx, &jobs[i]); err != nil {
			return fmt.Errorf("job %s: %w", jobs[i].ID, err)
		}
	}
	return nil
}

// requireOverlapLevel enables the feature level that the overlap policy of a request needs. Only
// OverlapQueue needs one, because older programs do not know it.
func (s *Scheduler) requireOverlapLevel(ctx context.Context, overlap Overlap, field string) error {
	if overlap != OverlapQueue {
		return nil
	}
	return s.requireLevel(ctx, raftfsm.Level4, field)
}
