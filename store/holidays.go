package store

import (
	"math"
	"slices"
)

// A holiday is a pause of a group that somebody has requested. The due times that it skips are not owed.

// ChronosActor is the actor of the changes that Chronos makes by itself.
const ChronosActor = "chronos"

// IsHoliday reports whether the pause of a group is a holiday. p may be nil. Without withRequested, which is the rule
// of log entries in format 8, only the program's own pauses are. The pause of an unfinished EndGroup is none, because
// the customer may be back before somebody ends it.
func IsHoliday(p *GroupPause, withRequested bool) bool {
	if !withRequested {
		return IsByProgram(p)
	}
	return p != nil && !IsEnding(p) && (p.Requested || p.Actor != ChronosActor) // formats 1 to 8 store only the actor
}

// Holidays returns at least the holidays in which a group's schedule has due times to plan, oldest first. g and the
// group's present pause may be nil. withRequested is as for IsHoliday.
func Holidays(g *GroupSchedule, present *GroupPause, withRequested bool) []*Holiday {
	all := slices.Clone(g.GetEarlierHolidays())
	if g.GetExcusedThrough() != 0 {
		all = append(all, &Holiday{From: g.ExcusedFrom, Through: g.ExcusedThrough})
	}
	if IsHoliday(present, withRequested) {
		all = append(all, &Holiday{From: present.At, Through: math.MaxInt64 - 1}) // leaves room for the moment after it
	}
	return all
}
