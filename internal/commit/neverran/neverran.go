// Package neverran redrives work that never ran. The state machine reads no schedules, so this package finds the due times
// in the record of a range, and names them in its commands.
//
// One record can stand for a range of due times. It stores the schedules that produced them, and whether they are owed
// (docs/policies.md#runs-that-must-not-be-lost). A command replaces a part of the range with executions, and is refused if the range has
// changed, so no due time runs twice. The findings and the bulk repairs both ask ledger.Obligations what needs a repair.
package neverran

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// A Repair makes up for some records, in the order in which it gets them. Call Finish after the last.
type Repair struct {
	Log       *commit.Log
	Call      *commit.Call
	Schedules *schedule.Cache
	// InBulk has it pass dismissed records, and what the state machine refuses.
	InBulk bool
	// Due and Limit restrict the due times that it takes out of ranges. A Limit of 0 is none.
	Due   store.Period
	Limit int

	Count int             // of the runs that it has begun
	First *raftfsm.Result // names the first of them

	asked    int   // runs of all commands
	flushed  int   // what asked was at the last flush
	unlisted error // about the first range whose due times are unknown
	pending  []*raftfsm.Command
}

// StandsForMany reports whether a record has several due times or parents.
func StandsForMany(x *store.Execution) bool { return x.RangeCount > 1 || x.ParentCount > 1 }

// Add makes up for a record. isMany is what StandsForMany has said of it. That saves a bulk repair, which selects only open
// records, from reading most of them again.
func (p *Repair) Add(ctx context.Context, job, exec string, isMany bool) error {
	whole := &raftfsm.MakeUp{Job: job, Execution: exec, InBulk: p.InBulk}
	if !isMany && p.InBulk {
		return p.add(ctx, whole)
	}
	var found dueRange
	err := p.Log.View(func(r *store.Reader) (err error) {
		found, err = readRange(r, job, exec)
		return err
	})
	switch {
	case err != nil:
		return err
	case found.record.GetRangeCount() <= 1:
		if !found.isOpen(found.record.GetDue()) {
			return nil
		}
		whole.ManyParents = isMany
		return p.add(ctx, whole)
	}
	due := dueTimesOf(p.Schedules, job, found.record, found.timings)
	if due == nil && p.unlisted == nil {
		p.unlisted = fmt.Errorf("%w: no known schedule has the %d due times of %s; run them with Backfill or Trigger, and dismiss the record",
			errs.ErrConflict, found.record.RangeCount, store.JoinID(job, exec))
	}
	return p.addRange(ctx, job, exec, found, due)
}

// addRange makes up for the open ones among the due times of a record. Each command leaves the later due times in a
// new record, which the next command names.
func (p *Repair) addRange(ctx context.Context, job, exec string, of dueRange, due []int64) error {
	mayRun := of.isOpen
	if p.InBulk {
		mayRun = of.isWanted
	}
	wanted := func(at int64) bool { return p.Due.Has(at) && mayRun(at) }
	for {
		c := &raftfsm.MakeUp{Job: job, Execution: exec, InBulk: p.InBulk}
		for ; len(due) > 0 && !wanted(due[0]); due = due[1:] {
			c.CountBefore++
			c.LastBefore = due[0]
		}
		for ; len(due) > 0 && wanted(due[0]) && len(c.Due)*of.runsEach < p.room(); due = due[1:] {
			c.Due = append(c.Due, due[0])
		}
		if len(c.Due) == 0 {
			return nil
		}
		if len(due) > 0 {
			c.FirstAfter = due[0]
			exec = store.ScheduledKey(due[0], store.KeyGeneration(exec))
		}
		if err := p.add(ctx, c); err != nil {
			return err
		}
	}
}

// room returns how many due times the next command may have.
func (p *Repair) room() int {
	if p.Limit == 0 {
		return raftfsm.MaxRunsPerMakeUp
	}
	return min(raftfsm.MaxRunsPerMakeUp, p.Limit-p.asked)
}

func (p *Repair) add(ctx context.Context, c *raftfsm.MakeUp) error {
	if p.room() == 0 {
		return nil
	}
	p.asked += max(len(c.Due), 1)
	p.pending = append(p.pending, &raftfsm.Command{Body: &raftfsm.Command_MakeUp{MakeUp: c}})
	if p.asked-p.flushed < commit.BatchSize {
		return nil
	}
	return p.flush(ctx)
}

// Finish commits the last commands. Only then does it report a range whose due times are unknown.
func (p *Repair) Finish(ctx context.Context) error {
	err := cmp.Or(p.flush(ctx), p.unlisted)
	if err == nil && p.First == nil && !p.InBulk {
		return fmt.Errorf("%w: a backfill has covered these due times, or their schedule has ended before them", errs.ErrConflict)
	}
	return err
}

func (p *Repair) flush(ctx context.Context) error {
	cmds := p.pending
	p.pending = nil
	p.flushed = p.asked
	return p.Call.CommitEach(ctx, commit.FixedAll(cmds, func(_ int, o commit.Outcome) error {
		isRefusal := errors.Is(o.Err, errs.ErrNotFound) || errors.Is(o.Err, errs.ErrConflict)
		switch {
		case isRefusal && (p.InBulk || p.First != nil): // another call, or MaxRuns, has taken the rest of a range
			return nil
		case o.Err == nil:
			p.First = cmp.Or(p.First, o.Res)
			p.Count += int(o.Res.Count)
		}
		return o.Err
	}))
}
