package commit

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
)

// A Need is the feature level that a change needs, and the field or call that needs it. The level says
// which commands the log may hold, so it rises only when all members' programs know it. The zero need
// is always met.
type Need struct {
	Level uint32
	Field string
}

// enableLevels raises the feature level for changes that need it. That cannot be undone, and ends the
// time in which a user can go back to the previous release. So it is done only for a command that the state
// machine accepts in a rehearsal. Other changes get their outcome here, and must not be proposed: answered
// has their indexes.
func (c *Call) enableLevels(ctx context.Context, all *Changes) (answered map[int]bool, err error) {
	l := c.log
	if own := all.Needs; c.Needs.Level > l.Node().Level() {
		all.Needs = func(i int) Need {
			if own != nil && own(i).Level >= c.Needs.Level {
				return own(i)
			}
			return c.Needs
		}
	}
	at, highest := highestNeed(l.Node().Level(), all.Count, all.Needs)
	if highest.Level == 0 {
		return nil, nil
	}
	if err := l.AwaitMembers(ctx, highest, LevelPatience); err != nil {
		if all.Count > 1 && all.Job(at) != "" {
			err = fmt.Errorf("job %s: %w", all.Job(at), err)
		}
		return nil, err
	}
	if l.Clustered { // a rehearsal uses this node's state
		if err := l.barrier(ctx, nil); err != nil {
			return nil, err
		}
	}
	request := c.Scope.Request
	c.Scope.Request = nil // rehearsals must take no IDs from it, because its later copies do not rehearse
	defer func() { c.Scope.Request = request }()
	answered = map[int]bool{}
	// The highest level comes first, so that one step is enough and no refusal follows it.
	for level := highest.Level; level > l.Node().Level() && err == nil; level-- {
		var candidates []int
		for i := range all.Count {
			if all.Needs(i).Level == level {
				candidates = append(candidates, i)
			}
		}
		for len(candidates) > 0 && level > l.Node().Level() && err == nil {
			n := min(len(candidates), BatchSize)
			var stale []int
			stale, err = c.raiseIfAccepted(ctx, all, candidates[:n], answered)
			candidates = append(candidates[n:], stale...)
		}
	}
	return answered, err
}

// raiseIfAccepted rehearses changes that need the same feature level, and raises it for the first that is
// accepted. It answers those that are refused or have nothing to do, and returns those that were stale.
func (c *Call) raiseIfAccepted(ctx context.Context, all *Changes, candidates []int, answered map[int]bool) (stale []int, err error) {
	var indexes []int
	var cmds []*raftfsm.Command
	for _, i := range candidates {
		switch cmd, err := c.rebuildCommand(all, i); {
		case err != nil:
			return nil, err
		case cmd == nil:
			answered[i] = true
		default:
			indexes = append(indexes, i)
			cmds = append(cmds, cmd)
		}
	}
	if len(cmds) == 0 {
		return nil, nil
	}
	results, err := c.log.Node().Rehearse(ctx, all.Needs(indexes[0]).Level, cmds)
	if err != nil {
		return nil, errs.Translate(err)
	}
	for n, res := range results {
		switch i := indexes[n]; {
		case res.Code == raftfsm.Code_CODE_OK || waitsForDeletion(res):
			if err := c.refuseIfLevelIsKept(all.Needs(i)); err != nil {
				return nil, err
			}
			return nil, c.log.RaiseLevel(ctx, all.Needs(i))
		case res.Code == raftfsm.Code_CODE_STALE:
			stale = append(stale, i)
		default:
			answered[i] = true
			if err := c.answer(all, i, cmds[n], res); err != nil {
				return nil, err
			}
		}
	}
	return stale, nil
}

// highestNeed returns the first of count needs that has the highest level, and its index. It returns
// the zero need if the level in use meets them all.
func highestNeed(inUse uint32, count int, needs func(i int) Need) (at int, highest Need) {
	if needs == nil {
		return 0, Need{}
	}
	for i := range count {
		if n := needs(i); n.Level > max(inUse, highest.Level) {
			at = i
			highest = n
		}
	}
	return at, highest
}

// RaiseLevel raises the feature level because the caller asks for just that.
func (c *Call) RaiseLevel(ctx context.Context, n Need) error {
	if err := c.log.AwaitMembers(ctx, n, LevelPatience); err != nil {
		return err
	}
	if err := c.refuseIfLevelIsKept(n); err != nil {
		return err
	}
	return c.log.RaiseLevel(ctx, n)
}

// RaiseLevel raises the feature level to meet a need, unless a member does not know that level. It checks the
// members again, because a node may have joined since the caller has checked them.
func (l *Log) RaiseLevel(ctx context.Context, n Need) error {
	if err := l.checkMembers(n); err != nil || l.Node().Level() >= n.Level {
		return err
	}
	return errs.Translate(l.Node().RaiseTo(ctx, n.Level, n.Field+" needs it"))
}

// refuseIfLevelIsKept refuses a need that would raise the feature level, if the call's scope keeps the level.
func (c *Call) refuseIfLevelIsKept(n Need) error {
	if inUse := c.log.Node().Level(); inUse < n.Level && c.Scope.KeepLevel {
		return &bridge.LevelError{InUse: inUse, Needed: n.Level, Cause: n.Field}
	}
	return nil
}

// checkMembers refuses a need that a member of the cluster does not know.
func (l *Log) checkMembers(n Need) error {
	if l.Node().Level() >= n.Level {
		return nil
	}
	tooOld, err := l.Node().Below(n.Level)
	if err != nil || len(tooOld) == 0 {
		return errs.Translate(err)
	}
	return l.memberTooOld(n.Field, n.Level, tooOld)
}

// LevelPatience is how long a call waits until all members report their feature level. They do
// so shortly after a cluster starts or is upgraded.
const LevelPatience = 5 * time.Second

// AwaitMembers waits for some time until all members know the level of a need, and then refuses the need.
func (l *Log) AwaitMembers(ctx context.Context, n Need, patience time.Duration) error {
	for deadline := time.Now().Add(patience); ; {
		err := l.checkMembers(n)
		if !errors.Is(err, errs.ErrInvalid) || time.Now().After(deadline) {
			return err
		}
		_ = sleep.For(ctx, 20*time.Millisecond)
		if err := l.Begin(ctx); err != nil {
			return err
		}
	}
}

// memberTooOld is the error that names a member whose version prevents the use of a field. tooOld has
// the feature level of each such member, 0 if it has announced none.
func (l *Log) memberTooOld(field string, level uint32, tooOld map[string]uint32) error {
	node := slices.Min(slices.Collect(maps.Keys(tooOld)))
	if tooOld[node] == 0 {
		return l.Invalid(field, "needs feature level %d, and member %q has not said yet what it knows; start it, or remove it", level, node)
	}
	return l.Invalid(field, "needs feature level %d, and member %q runs an older Chronos, which knows level %d; upgrade it, or remove it", level, node, tooOld[node])
}
