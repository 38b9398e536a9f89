package chronos

import (
	"context"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// PutUnchecked puts a job that is due every second and has any ID.
func PutUnchecked(ctx context.Context, s *Scheduler, id, handler string) error {
	def := &store.Definition{Schedule: Every(time.Second).String(), Handler: handler, Retry: &store.Retry{MaxAttempts: 1}}
	body := &raftfsm.Put{Job: id, Definition: def, NextDue: time.Now().Add(time.Second).UnixNano()}
	_, err := s.commitCall(ctx, &raftfsm.Command{Body: &raftfsm.Command_Put{Put: body}})
	return err
}

// TriggerUnchecked triggers such a job.
func TriggerUnchecked(ctx context.Context, s *Scheduler, id string) error {
	exec := store.ExecutionKey(time.Now().UnixNano(), store.Origin_ORIGIN_TRIGGER, "1")
	_, err := s.commitCall(ctx, &raftfsm.Command{Body: &raftfsm.Command_Trigger{Trigger: &raftfsm.Trigger{Job: id, Execution: exec}}})
	return err
}
