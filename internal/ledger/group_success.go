package ledger

import (
	"context"

	"github.com/chronos-go/chronos/store"
)

// SuccessOfGroup returns the previous success of an unfinished execution within its group. The row has no record if there
// is none.
func SuccessOfGroup(ctx context.Context, s Source, job, exec string) (Row, error) {
	var x, named *store.Execution
	var state *store.Schedule
	var schedule *store.GroupSchedule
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
		schedule, err = r.GroupSchedule(job, x.Group)
		return err
	})
	if x == nil || err != nil {
		return Row{}, err
	}
	isOwn := func(old *store.Execution) bool {
		return old.GetStatus() == store.Status_STATUS_SUCCEEDED && old.Generation == x.Generation && old.Group == x.Group && old.Target == x.Target
	}
	if isOwn(named) && !named.OutputShed {
		return Row{Exec: x.PreviousSuccessUpTo, Record: named}, nil
	}
	if beganUnderSchedule(x, schedule) { // a schedule names its own success, and earlier ones may be another account's
		return Row{}, nil
	}
	succeeded := &Statuses{Final: []store.Status{store.Status_STATUS_SUCCEEDED}}
	all := Query{Job: job, Group: x.Group, Statuses: succeeded, Due: store.Always, Ended: store.Always, Limit: successesRead, WithoutReasons: true}
	earlier := all
	earlier.Due.To = max(x.Due, x.TriggerTime) // this also spares the items that wait behind x
	if len(x.History) > 0 {                    // all attempts get the same
		earlier.Ended.To = x.History[0].Started
	}
	row, err := firstOwn(ctx, s, earlier, isOwn)
	if row.Record == nil && err == nil && state.GetSuccessRemoved() { // the group's newest stands in
		row, err = firstOwn(ctx, s, all, isOwn)
	}
	if row.Record.GetOutputShed() { // a handler must not continue from an empty cursor
		return Row{}, nil
	}
	return row, err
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

// successesRead is how many successes of a group SuccessOfGroup reads. The first serves, unless it was on another node.
const successesRead = 16
