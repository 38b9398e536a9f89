package chronos

import (
	"context"
	"errors"
	"time"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Corrupt changes a scheduler's state beside the log, so that its own checks find
// nothing wrong with it. Nothing may be applied meanwhile.
func Corrupt(s *Scheduler) error {
	tx := s.node.Store().Begin()
	defer tx.Discard()
	if err := tx.PutHeld("ghost", &store.Held{Node: "nobody", Token: 1}); err != nil {
		return err
	}
	return tx.Commit()
}

// ExpireInPart ends the lease of a node and resolves nothing of what it held: what a
// leader leaves that dies after the first of several entries.
func ExpireInPart(ctx context.Context, leader *Scheduler, node string) error {
	sess := leader.agent.Sessions()[node]
	body := &raftfsm.Expire{
		Node: node, Incarnation: sess.GetIncarnation(), Term: leader.Status().Term, After: store.JoinID("zzz", "zzz"),
	}
	res, err := leader.commits.Propose(ctx, &raftfsm.Command{Body: &raftfsm.Command_Expire{Expire: body}})
	if err == nil && res.Code != raftfsm.Code_CODE_OK {
		err = errors.New(res.Code.String())
	}
	return err
}

// PutUnchecked puts a job that is due every second and has any ID.
func PutUnchecked(ctx context.Context, s *Scheduler, id, handler string) error {
	def := &store.Definition{Schedule: Every(time.Second).String(), Handler: handler, Retry: &store.Retry{MaxAttempts: 1}}
	body := &raftfsm.Put{Job: id, Definition: def, NextDue: time.Now().Add(time.Second).UnixNano()}
	_, err := s.commits.Call("").Commit(ctx, commit.Fixed(&raftfsm.Command{Body: &raftfsm.Command_Put{Put: body}}))
	return err
}

// TriggerUnchecked triggers such a job.
func TriggerUnchecked(ctx context.Context, s *Scheduler, id string) error {
	exec := store.ExecutionKey(time.Now().UnixNano(), store.Origin_ORIGIN_TRIGGER, "1")
	body := &raftfsm.Trigger{Job: id, Execution: exec}
	_, err := s.commits.Call("").Commit(ctx, commit.Fixed(&raftfsm.Command{Body: &raftfsm.Command_Trigger{Trigger: body}}))
	return err
}
