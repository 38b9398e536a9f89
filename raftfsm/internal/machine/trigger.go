package machine

import (
	"cmp"
	"fmt"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// trigger creates an execution outside the schedule, because somebody asked for it. If an earlier
// trigger had the same idempotency key, it returns the execution of that one instead.
func (e *entry) trigger(c *command.Trigger) (*command.Result, error) {
	s, err := e.loadJob(c.Job)
	if err != nil {
		return nil, err
	}
	if s.job == nil {
		return notFound("job", c.Job), nil
	}
	if first, err := e.findTriggered(s, c); first != nil || err != nil {
		return first, err
	}
	if c.At != 0 && (c.At > e.now || s.st.Paused) {
		return e.triggerLater(s, c)
	}
	keys, x, err := e.triggerEach(s, c)
	if err != nil {
		return nil, err
	}
	if len(keys) == 0 {
		return &command.Result{Code: command.Code_CODE_CONFLICT, Text: fmt.Sprintf("job %q is for every node, and no node is there to run it", c.Job)}, nil
	}
	if c.Key != "" {
		if err := e.tx.PutTriggerKey(s.id, c.Key, keys[0]); err != nil {
			return nil, err
		}
	}
	return &command.Result{Execution: keys[0], Status: x.Status, Changed: true}, e.saveJob(s)
}

// triggerEach creates the execution that a trigger asks for. If the job runs on every node, it
// creates one for each. It returns their keys and the first of them.
func (e *entry) triggerEach(s *jobState, c *command.Trigger) (keys []string, first *store.Execution, err error) {
	s.keep = true
	keys, _, err = e.createPerNode(s, c.Execution, func() *store.Execution {
		x := e.newTriggered(s, c)
		if first == nil {
			first = x
		}
		return x
	}, func(exec string) error {
		if !c.HasPayload {
			return nil
		}
		return e.tx.PutPayload(s.id, exec, c.Payload)
	})
	if err == nil && first == nil && len(keys) > 0 {
		err = fmt.Errorf("trigger made nothing of %v", keys)
	}
	return keys, first, err
}

// newTriggered returns the execution of a trigger.
func (e *entry) newTriggered(s *jobState, c *command.Trigger) *store.Execution {
	return &store.Execution{
		Generation: s.job.Generation, Due: e.cmd.Now, ReadyAt: cmp.Or(c.At, e.cmd.Now), At: c.At, Origin: store.Origin_ORIGIN_TRIGGER,
		HasPayload: c.HasPayload, HasOverlap: c.HasOverlap, Overlap: c.Overlap,
		Key: c.Key, Actor: e.cmd.Actor, Note: e.cmd.Note,
	}
}

// triggerLater creates an execution that starts at the time which the trigger names. If the job is
// paused, it waits for the resume.
func (e *entry) triggerLater(s *jobState, c *command.Trigger) (*command.Result, error) {
	x := e.newTriggered(s, c)
	x.Status, x.Version, x.CreatedAt, x.Priority = store.Status_STATUS_PENDING, s.job.Version, e.now, s.job.Definition.Priority
	s.st.Rows++
	e.reportWithJob(s, command.ExecutionCreated, c.Execution, x)
	if c.HasPayload {
		if err := e.tx.PutPayload(s.id, c.Execution, c.Payload); err != nil {
			return nil, err
		}
	}
	if c.Key != "" {
		if err := e.tx.PutTriggerKey(s.id, c.Key, c.Execution); err != nil {
			return nil, err
		}
	}
	if err := e.awaitTime(s, c.Execution, x); err != nil {
		return nil, err
	}
	return &command.Result{Execution: c.Execution, Status: x.Status, Changed: true}, e.saveJob(s)
}

// findTriggered returns the answer to a trigger that was carried out before, and nil for a new one.
// It knows a trigger by its idempotency key, or else by the key of its execution.
func (e *entry) findTriggered(s *jobState, c *command.Trigger) (*command.Result, error) {
	exec := c.Execution
	if c.Key != "" {
		ref, err := e.tx.TriggerKey(s.id, c.Key)
		if err != nil {
			return nil, err
		}
		if ref != nil {
			exec = ref.Execution
		}
	}
	x, err := e.tx.Execution(s.id, exec)
	if err != nil || x == nil || x.Generation != s.job.Generation {
		return nil, err
	}
	return &command.Result{Execution: exec, Status: x.Status}, nil
}
