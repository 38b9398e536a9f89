package chronos

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/disk/duties"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// A program that sets no retention, such as a maintenance command, must not remove what the service wants to keep. So
// each program leaves the limits that it has set in the node's notes, and in the state, which other nodes and backups
// have, too. The state has room for them from feature level 10 on, and then it decides.

const (
	defaultKeepAge   = 30 * 24 * time.Hour
	defaultKeepCount = 1_000

	// shareRetentionEvery is how often a node tries again to store its limits in the state.
	shareRetentionEvery = time.Minute
)

// over returns r, with the fields of last in place of its zero ones.
func (r Retention) over(last Retention) Retention {
	return Retention{Age: cmp.Or(r.Age, last.Age), Count: cmp.Or(r.Count, last.Count)}
}

// atLeastDefault returns the limits that a program without its own applies, if r was set last. The default keeps all versions.
func (r Retention) atLeastDefault() Retention {
	return Retention{Age: longerLimit(r.Age, defaultKeepAge), Count: longerLimit(r.Count, defaultKeepCount)}
}

func longerLimit[T int | time.Duration](limit, byDefault T) T {
	if limit < 0 {
		return -1
	}
	return max(limit, byDefault)
}

func (r Retention) record() *store.Retention {
	return &store.Retention{Age: int64(r.Age), Count: int64(r.Count)}
}

func retentionOf(age, count int64) Retention {
	return Retention{Age: time.Duration(age), Count: int(min(count, math.MaxInt))}
}

// notedRetention returns the limits in the node's notes.
func (s *Scheduler) notedRetention() (noted Retention) {
	s.notes().Edit(func(n *duties.Notes) { noted = retentionOf(n.Retention.Age, n.Retention.Count) })
	return noted
}

// readRetention returns the limits for the jobs that have none of their own.
func (s *Scheduler) readRetention(r *store.Reader) (planner.Retention, error) {
	stored, err := r.Retention()
	last := retentionOf(stored.GetAge(), stored.GetCount())
	if stored == nil {
		last = s.notedRetention()
	}
	limits := s.options.Retention.over(last.atLeastDefault())
	limits.Versions = s.options.Retention.Versions
	return limits.forPlanner(), err
}

// noteRetention leaves the limits of this program in the node's notes.
func (s *Scheduler) noteRetention() {
	last := s.options.Retention.over(s.notedRetention())
	s.notes().Edit(func(n *duties.Notes) { n.Retention = duties.Limits{Age: int64(last.Age), Count: int64(last.Count)} })
}

// shareRetention leaves the limits of this program in the state. While that cannot take them, it goes on in the background.
func (s *Scheduler) shareRetention(ctx context.Context) {
	if s.tryToShareRetention(ctx) {
		return
	}
	s.background.Go(func() {
		for shared := false; !shared; shared = s.tryToShareRetention(context.WithoutCancel(ctx)) {
			select {
			case <-time.After(shareRetentionEvery):
			case <-s.node.Stopped():
				return
			}
		}
	})
}

// tryToShareRetention reports whether the state has what a program without limits needs. It commits only what changes that.
func (s *Scheduler) tryToShareRetention(ctx context.Context) bool {
	var stored *store.Retention
	err := s.view(func(r *store.Reader) (err error) {
		stored, err = r.Retention()
		return err
	})
	noted := s.notedRetention()
	last := retentionOf(stored.GetAge(), stored.GetCount())
	wanted := s.options.Retention.over(last)
	if stored == nil {
		wanted = noted
	}
	if isShared := wanted.atLeastDefault() == last.atLeastDefault(); err != nil || isShared || s.node.Level() < raftfsm.Level10 {
		return err == nil && isShared
	}
	ctx, cancel := context.WithTimeout(ctx, commit.LevelPatience)
	defer cancel()
	note := &raftfsm.NoteRetention{Set: s.options.Retention.record(), Inherited: noted.record()}
	res, err := s.commits.Propose(ctx, &raftfsm.Command{Body: &raftfsm.Command_NoteRetention{NoteRetention: note}})
	return err == nil && errs.ResultError(res) == nil
}
