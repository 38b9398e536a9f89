package chronos

import (
	"cmp"
	"context"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/commit"
)

// beginCall begins a call that writes, with the actor, note and scope of ctx. It refuses the call if the scheduler
// is closed or ctx has ended, or else with the first error among the checks of its arguments.
func (s *Scheduler) beginCall(ctx context.Context, checks ...error) (*commit.Call, error) {
	actor, actorErr := actorOf(ctx)
	note, _ := ctx.Value(noteKey{}).(string)
	if err := cmp.Or(s.begin(ctx), cmp.Or(checks...), actorErr, checkText("note", note, maxNote)); err != nil {
		return nil, err
	}
	c := s.commits.Call(actor)
	c.Note = note
	c.Scope = bridge.ScopeOf(ctx)
	return c, nil
}

// Sync waits until this node has applied every change that any node acknowledged before the
// call. Reads after it are linearizable.
func (s *Scheduler) Sync(ctx context.Context) error {
	if _, err := s.beginCall(ctx); err != nil {
		return err
	}
	return s.commits.Sync(ctx)
}

type actorKey struct{}

// WithActor returns a context that names the person or program on whose behalf calls are made.
// Versions, pauses, triggers, backfills, cancels and redrives store the actor, and a handler sees it in
// Execution.Actor. At most 256 bytes.
func WithActor(ctx context.Context, actor string) context.Context {
	return context.WithValue(ctx, actorKey{}, actor)
}

// actorOf returns the actor that WithActor has set, "" if there is none, and an error if it is not
// valid.
func actorOf(ctx context.Context) (string, error) {
	actor, _ := ctx.Value(actorKey{}).(string)
	return actor, checkText("actor", actor, maxActor)
}
