// Package backlog surveys the unfinished work of each kind, for the metrics. It reads no history, so it costs less than
// Scheduler.Kinds. It also tells what a person has paused from what is stuck, which the stored counts cannot: a pause does
// not change the executions that it holds.
package backlog

import (
	"context"
	"errors"
	"time"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/ledger/kinds"
	"github.com/chronos-go/chronos/store"
)

// A Cause is what a part of a backlog waits for.
type Cause string

// The causes. Paused and Failure have all that a pause holds, also the executions behind the first of a group.
const (
	Room    Cause = "room"
	Key     Cause = "key"
	Overlap Cause = "overlap" // another execution of the job or the group
	Instant Cause = "instant" // the planner, which has not started a trigger whose time has passed
	Paused  Cause = "paused"  // the end of a pause that somebody has asked for
	Failure Cause = "failure" // the end of a pause that a failure has caused
)

var causeOfTally = map[store.Tally]Cause{
	store.TallyBooked: Instant, store.TallyRoom: Room, store.TallyKey: Key, store.TallyOverlap: Overlap, store.TallyPaused: Paused,
}

// Part is the executions that wait for one cause.
type Part struct {
	Count int
	Age   time.Duration // of the oldest, at the time of the survey
}

// Parts is a backlog by its causes.
type Parts map[Cause]Part

// Add adds executions to the part of a cause.
func (p Parts) Add(c Cause, more Part) {
	if more.Count > 0 {
		p[c] = Part{p[c].Count + more.Count, max(p[c].Age, more.Age)}
	}
}

// Kind is the unfinished work of one kind.
type Kind struct {
	Backlog                                   Parts
	Jobs, Running, Retrying, Sleeping, Booked int
	// LatenessP99 is of the attempts that have ended in the last latenessMinutes. It leaves out Batch.Wait.
	LatenessP99 time.Duration
	// Attempts counts those attempts, and Calls the calls of a BatchQueue that they were in.
	Attempts, Calls int
}

const latenessMinutes = 15

// Survey has the unfinished work of all kinds.
type Survey struct {
	Kinds map[string]Kind
	// Counted reports whether the state has counts by kind. Without them, as while they are being built, a Kind has
	// only a Backlog, and that has only the executions in Lines.
	Counted bool
}

// Take surveys a scheduler. Its cost depends on the number of kinds and, while executions wait for each other or for a
// pause, on the number of pauses and of the executions in them. Without counts by kind, it depends on the number of groups.
func Take(ctx context.Context, s *bridge.Bridge) (Survey, error) {
	if err := s.Source.CheckOpen(ctx); err != nil {
		return Survey{}, err
	}
	survey, err := readCounts(s.Source, nil)
	if errors.Is(err, kinds.ErrNotCounted) {
		return surveyLines(ctx, s)
	}
	if err != nil || !survey.mayHaveHeld() {
		return survey, err
	}
	held, err := readHeld(ctx, s.Source)
	if err != nil || len(held) == 0 {
		return survey, err
	}
	return readCounts(s.Source, held)
}

// mayHaveHeld reports whether a part of the backlog may be held by a pause.
func (s Survey) mayHaveHeld() bool {
	for _, k := range s.Kinds {
		if k.Backlog[Overlap].Count+k.Backlog[Instant].Count+k.Backlog[Paused].Count > 0 {
			return true
		}
	}
	return false
}
