package ledger

import (
	"context"
	"slices"

	"github.com/chronos-go/chronos/store"
)

// SuccessOfGroup returns the previous success of an unfinished execution within its group. The row has no record if there
// is none.
func SuccessOfGroup(ctx context.Context, s Source, job, exec string) (Row, error) {
	var x, named *store.Execution
	var state *store.Schedule
	var schedule *store.GroupSchedule
	var record *store.Job
	err := s.View(func(r *store.Reader) (err error) {
		if x, err = r.Execution(job, exec); x == nil {
			return err
		}
		if named, err = r.Execution(job, x.PreviousSuccessUpTo); err != nil {
			return err
		}
		if state, err = r.Schedule(job); err != nil {
			return err
		}
		if record, err = r.Job(job); err != nil {
			return err
		}
		schedule, err = r.GroupSchedule(job, x.Group)
		return err
	})
	if x == nil || err != nil {
		return Row{}, err
	}
	isOwn := func(old *store.Execution) bool {
		return old.GetStatus() == store.Status_STATUS_SUCCEEDED && old.Generation == x.Generation && old.Group == x.Group && old.Target == x.Target
	}
	var fixed Row
	if isOwn(named) && !named.OutputShed {
		fixed = Row{Exec: x.PreviousSuccessUpTo, Record: named}
	}
	if beganUnderSchedule(x, schedule) { // a schedule names its own success, and earlier ones may be another account's
		return fixed, nil
	}
	succeeded := &Statuses{Final: []store.Status{store.Status_STATUS_SUCCEEDED}}
	all := Query{Job: job, Group: x.Group, Statuses: succeeded, Due: store.Always, Ended: store.Always, Limit: successesRead, WithoutReasons: true}
	earlier := all
	earlier.Due.To = max(x.Due, x.TriggerTime) // this also spares the items that wait behind x
	row, err := firstOwn(ctx, s, earlier, func(old *store.Execution) bool { return isOwn(old) && cameBefore(old, x, record.GetDefinition()) })
	if row.Record == nil {
		row = fixed
	}
	if row.Record == nil && err == nil && state.GetSuccessRemoved() { // the group's newest stands in
		row, err = firstOwn(ctx, s, all, isOwn)
	}
	if row.Record.GetOutputShed() { // a handler must not continue from an empty cursor
		return Row{}, nil
	}
	return row, err
}

// cameBefore reports whether a success was there at the first attempt of x, so that all attempts of x get the same one. Lost
// attempts do not count, because the crash may also have made the item ahead of x run again.
func cameBefore(success, x *store.Execution, def *store.Definition) bool {
	first := slices.IndexFunc(x.History, func(a *store.Attempt) bool { return a.Status != store.Status_STATUS_LOST })
	allowsAll := slices.Contains([]store.Overlap{x.Overlap, def.GetTriggerOverlap(), def.GetOverlap()}, store.Overlap_OVERLAP_ALLOW_ALL)
	switch {
	case first < 0:
		return true
	case def.GetPerGroup() > 1, def.GetPerGroup() == 0 && allowsAll:
		return success.EndedAt <= x.History[first].Started
	}
	// In a group that runs one at a time, tokens give the order without comparing the clocks of nodes.
	return store.NewestAttempt(success).GetToken() < x.History[first].Token
}

// firstOwn returns the first execution of a list that isOwn accepts. The row has no record if there is none.
func firstOwn(ctx context.Context, s Source, q Query, isOwn func(*store.Execution) bool) (Row, error) {
	for row, err := range Executions(ctx, s, q) {
		if err != nil {
			return Row{}, err
		}
		if isOwn(row.Record) {
			return row, nil
		}
	}
	return Row{}, nil
}

// beganUnderSchedule reports whether the group of an execution had a schedule at its first attempt. g is the present one, or
// nil. For an item that began below format 9, only g can tell that.
func beganUnderSchedule(x *store.Execution, g *store.GroupSchedule) bool {
	isOlder := g != nil && !g.Removed && g.CreatedAt <= x.CreatedAt
	return store.IsGroupRun(x) || x.ScheduleCreatedAt != 0 || isOlder
}

// successesRead is how many successes of a group SuccessOfGroup reads. The first serves, unless it was on another node or too late.
const successesRead = 16
