package machine

import (
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// An execution can have attachments: separate records for data that would make its own record large.
// These are the payload of a trigger, a checkpoint, and what attempts have logged. They are removed
// when nobody needs them any more, at the latest with the execution's record.

// countAttachments counts the separate records that an ended execution has for its payload, checkpoint,
// logs and the values of signals. Retention removes only a few at a time, because they can be large.
func (e *entry) countAttachments(x *store.Execution) (n int) {
	if !e.follows(pruneCountsAttachments) {
		return 0
	}
	for _, has := range []bool{x.HasPayload || x.PayloadKept, x.HasCheckpoint, x.HasLogs, x.HasAwaits && x.Status != store.Status_STATUS_SUCCEEDED} {
		if has {
			n++
		}
	}
	return n
}

// removeAttachments removes the logs, checkpoint and payload of an execution whose record is about to
// be removed.
func (e *entry) removeAttachments(job *jobState, exec string, x *store.Execution) error {
	if x.HasLogs {
		if err := e.tx.DeleteLogs(job.id, exec); err != nil {
			return err
		}
	}
	if err := e.removeCheckpoint(job, exec, x); err != nil || !x.HasPayload {
		return err
	}
	return e.tx.DeletePayload(job.id, exec)
}

// removeUnneededAttachments removes the checkpoint and the payload of an execution that has ended,
// unless a caller may still run it again (a redrive). The caller writes the execution.
func (e *entry) removeUnneededAttachments(job *jobState, exec string, x *store.Execution) error {
	requested := x.Origin == store.Origin_ORIGIN_TRIGGER || (x.Origin == store.Origin_ORIGIN_FOLLOW && x.Reason == store.Reason_REASON_RESTORE)
	x.KeptForRedrive = jobRemains(job, x) && requested && neverRan(x.Status) && e.follows(unrunTriggersAreKept)
	redrivable := mayBeRedriven(job, x)
	if !redrivable {
		if err := e.removeCheckpoint(job, exec, x); err != nil {
			return err
		}
	}
	switch {
	case !x.HasPayload:
		return nil
	case !e.follows(failureKeepsPayload):
		return e.tx.DeletePayload(job.id, exec)
	case redrivable:
		return nil
	default:
		return e.removePayload(job, exec, x)
	}
}

// jobRemains reports whether the job of an execution exists, or a redrive can bring it back.
func jobRemains(job *jobState, x *store.Execution) bool {
	return !job.deletedSince(x) || mayComeBack(job, x)
}

// mayBeRedriven reports whether an ended execution can get further attempts.
func mayBeRedriven(job *jobState, x *store.Execution) bool {
	return jobRemains(job, x) && IsRedrivable(x)
}

// removePayload removes an execution's own payload. The caller writes the execution.
func (e *entry) removePayload(job *jobState, exec string, x *store.Execution) error {
	x.HasPayload = false
	p, err := e.tx.Payload(job.id, exec)
	if err != nil {
		return err
	}
	e.removedBytes += len(p.GetData()) // counts against the limits of this log entry
	return e.tx.DeletePayload(job.id, exec)
}

// canRunAgain reports whether an execution that has ended with a status can be run again.
func canRunAgain(status store.Status) bool {
	return failed(status) || status == store.Status_STATUS_CANCELED || status == store.Status_STATUS_TERMINATED
}

// IsRedrivable reports whether an ended execution can be run again. A trigger that never ran can only if
// it has ended at feature level 5 or later: older records do not say whether it had a payload.
func IsRedrivable(x *store.Execution) bool {
	return canRunAgain(x.Status) || (x.KeptForRedrive && neverRan(x.Status))
}

// lostPayload reports whether an execution cannot run again, because its own payload is gone. Below
// feature level 4, a payload was removed when its execution ended.
func (e *entry) lostPayload(c *command.Redrive, x *store.Execution) (bool, error) {
	if !x.HasPayload {
		return false, nil
	}
	p, err := e.tx.Payload(c.Job, c.Execution)
	return p == nil, err
}

// An attempt can save how far it has come, so that the next attempt of its execution continues from
// there. The checkpoint goes when the execution has succeeded. Otherwise it goes with the execution's
// record, because a redrive continues from it, too.

// saveCheckpoint saves a checkpoint of the newest attempt. It refuses one of any other attempt.
func (e *entry) saveCheckpoint(c *command.Checkpoint) (*command.Result, error) {
	x, err := e.tx.Execution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	if !isCurrentAttempt(x, c.Token) {
		return fenced(c.Token), nil
	}
	var old *store.Checkpoint
	if x.HasCheckpoint {
		if old, err = e.tx.CheckpointHead(c.Job, c.Execution); err != nil {
			return nil, err
		}
		if old.GetToken() == c.Token && old.GetNumber() >= c.Number { // a newer call has overtaken this one
			return &command.Result{}, nil
		}
	}
	appends := c.Offset > 0
	if appends && (store.CheckpointSize(old) != int(c.Offset) || old.Format != c.Format) {
		return conflict("execution %s is %s, but has another checkpoint than its attempt has read", store.JoinID(c.Job, c.Execution), x.Status), nil
	}
	saved := &store.Checkpoint{Data: c.Data, At: e.now, Version: x.Version, Attempt: x.Attempts, Token: c.Token, Number: c.Number, Format: c.Format}
	keepsWork := appends && !x.OnlySlept
	onlySlept := x.Superseded && e.follows(sleepingIsNoProgress) && !keepsWork && store.RecordsNoWork(saved)
	if !x.HasCheckpoint || x.OnlySlept != onlySlept {
		x.HasCheckpoint = true
		x.OnlySlept = onlySlept
		if err := e.tx.PutExecution(c.Job, c.Execution, x); err != nil {
			return nil, err
		}
	}
	if appends {
		return &command.Result{Changed: true}, e.tx.AppendCheckpoint(c.Job, c.Execution, old, saved)
	}
	if err := e.tx.DeleteCheckpointParts(c.Job, c.Execution, old); err != nil {
		return nil, err
	}
	return &command.Result{Changed: true}, e.tx.PutCheckpoint(c.Job, c.Execution, saved)
}

// keepPayload keeps later edits from changing the payload of an execution that is about to save its first checkpoint,
// or takes an edit after a failure. Only the attempt knows which payload it has got, because an edit may have come since.
func (e *entry) keepPayload(c *command.KeepPayload) (*command.Result, error) {
	x, err := e.tx.Execution(c.Job, c.Execution)
	switch {
	case err != nil:
		return nil, err
	case !isCurrentAttempt(x, c.Token):
		return fenced(c.Token), nil
	case x.HasPayload, x.PayloadKept && !c.Replace:
		return &command.Result{}, nil
	}
	x.PayloadKept = true
	if err := e.tx.PutPayload(c.Job, c.Execution, c.Payload); err != nil {
		return nil, err
	}
	return &command.Result{Changed: true}, e.tx.PutExecution(c.Job, c.Execution, x)
}

// removeCheckpoint removes the checkpoint of an execution, if it has one, and the payload that was kept for it. The caller
// writes or removes the execution.
func (e *entry) removeCheckpoint(job *jobState, exec string, x *store.Execution) error {
	if x.PayloadKept {
		x.PayloadKept = false
		if err := e.removePayload(job, exec, x); err != nil {
			return err
		}
	}
	if !x.HasCheckpoint {
		return nil
	}
	x.HasCheckpoint = false
	head, err := e.tx.CheckpointHead(job.id, exec)
	if err != nil {
		return err
	}
	e.removedBytes += store.CheckpointSize(head) // counts against the limits of this log entry
	if err := e.tx.DeleteCheckpointParts(job.id, exec, head); err != nil {
		return err
	}
	return e.tx.DeleteCheckpoint(job.id, exec)
}

// logsKept is how many attempts of an execution keep their logs.
const logsKept = 4

// addLog stores what the newest attempt of an execution has logged, when it has ended. The caller writes the
// execution.
func (e *entry) addLog(job *jobState, exec string, x *store.Execution, text []byte) error {
	if len(text) == 0 && !x.HasLogs { // there is no interim log to remove
		return nil
	}
	return e.putLog(job.id, exec, x, &store.AttemptLog{Number: x.Attempts, Text: text})
}

// putLog stores the log of an execution's newest attempt in place of its interim log. Only the last logsKept logs
// stay. The caller writes the execution.
func (e *entry) putLog(job, exec string, x *store.Execution, log *store.AttemptLog) error {
	logs := &store.Logs{}
	if x.HasLogs {
		old, err := e.tx.Logs(job, exec)
		if err != nil {
			return err
		}
		logs.Attempts = slices.DeleteFunc(old.GetAttempts(), func(l *store.AttemptLog) bool { return l.Interim && l.Number == log.Number })
	}
	if len(log.Text)+len(log.Output) > 0 {
		logs.Attempts = append(logs.Attempts, log)
	}
	x.HasLogs = len(logs.Attempts) > 0
	if !x.HasLogs {
		return e.tx.DeleteLogs(job, exec)
	}
	logs.Attempts = logs.Attempts[max(0, len(logs.Attempts)-logsKept):]
	return e.tx.PutLogs(job, exec, logs)
}

// reportProgress records how far an attempt has come, or what it has logged. It refuses a report of any but the newest attempt.
func (e *entry) reportProgress(c *command.ReportProgress) (*command.Result, error) {
	x, err := e.tx.Execution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	if !isCurrentAttempt(x, c.Token) {
		return fenced(c.Token), nil
	}
	if c.Log != nil && e.follows(interimLogsAreStored) {
		log := &store.AttemptLog{Number: x.Attempts, Text: c.Log.Text, Interim: true, Output: c.Log.Output, Truncated: c.Log.Truncated}
		if err := e.putLog(c.Job, c.Execution, x, log); err != nil {
			return nil, err
		}
	} else {
		x.Progress = c.Progress
	}
	return &command.Result{Changed: true}, e.tx.PutExecution(c.Job, c.Execution, x)
}
