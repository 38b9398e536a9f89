package chronoshttp

import (
	"cmp"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

// executionQuery reads from the parameters of a request which executions it asks for.
func (c *call) executionQuery() (q chronos.Query, err error) {
	q = chronos.Query{Job: c.param("job"), Kind: c.param("kind"), Group: c.param("group"), Key: c.param("key"), Origin: chronos.Origin(c.param("origin")), After: c.param("cursor")}
	q.Phase = chronos.Phase(c.param(paramPhase.name))
	if q.Replaced, err = c.flag("replaced"); err != nil {
		return q, err
	}
	if q.Dismissed, err = c.flag("dismissed"); err != nil {
		return q, err
	}
	if q.AwaitsRetry, err = c.isTrue("awaits_retry"); err != nil {
		return q, err
	}
	if q.Owed, err = c.isTrue(paramOwed.name); err != nil {
		return q, err
	}
	if q.Wanted, err = c.isTrue(paramWanted.name); err != nil {
		return q, err
	}
	if q.Expired, err = c.flag(paramExpired.name); err != nil {
		return q, err
	}
	if q.KeptSteps, err = c.isTrue(paramKeptSteps.name); err != nil {
		return q, err
	}
	q.ID = c.param("id")
	if err := c.limitToAmong(); err != nil {
		return q, err
	}
	if q.AwaitedBy, err = c.parentToSelect(); err != nil {
		return q, err
	}
	q.Error = c.param("error")
	if q.Payload, err = c.searchPayloads(); err != nil {
		return q, err
	}
	if q.NeverRan, err = c.isTrue(paramNeverRan.name); err != nil {
		return q, err
	}
	switch q.Origin {
	case "", chronos.OriginSchedule, chronos.OriginTrigger, chronos.OriginBackfill, chronos.OriginFollow:
	default:
		return q, invalid("origin", fmt.Sprintf("%q is none", q.Origin))
	}
	q.ErrorGroup = c.param("error_group")
	q.Stage = chronos.Stage(c.param("stage"))
	if q.Stage != "" && !slices.Contains(stages, q.Stage) {
		return q, invalid("stage", fmt.Sprintf("%q is none", q.Stage))
	}
	if q.Labels, err = chronos.ParseLabels(c.param("labels")); err != nil {
		return q, err
	}
	for _, s := range c.params("status") {
		if !statuses[chronos.Status(s)] {
			return q, invalid("status", fmt.Sprintf("%q is none", s))
		}
		q.Status = append(q.Status, chronos.Status(s))
	}
	if q.From, err = c.timeParam("from"); err != nil {
		return q, err
	}
	if q.To, err = c.timeParam("to"); err != nil {
		return q, err
	}
	if q.EndedFrom, err = c.timeParam("ended_from"); err != nil {
		return q, err
	}
	q.EndedTo, err = c.timeParam("ended_to")
	return q, err
}

var statuses = map[chronos.Status]bool{
	chronos.StatusPending: true, chronos.StatusRunning: true, chronos.StatusSucceeded: true, chronos.StatusFailed: true,
	chronos.StatusCanceled: true, chronos.StatusTerminated: true, chronos.StatusTimedOut: true, chronos.StatusLost: true,
	chronos.StatusSkipped: true, chronos.StatusMissed: true, chronos.StatusDropped: true,
}

// listExecutions answers with one page of executions, newest first.
func listExecutions(c *call) error {
	limit, err := c.pageSize()
	if err != nil {
		return err
	}
	q, err := c.executionQuery()
	if err != nil {
		return err
	}
	previews, err := c.newPreviewer()
	if err != nil {
		return err
	}
	onNode := bridge.WithScope(c.ctx, func(s *bridge.Scope) { s.Node = c.param("node") })
	out := apijson.Executions{Items: []apijson.Execution{}}
	list := func(after chronos.Execution, n int) iter.Seq2[chronos.Execution, error] {
		q.After = cmp.Or(after.ID, q.After)
		q.Limit = n
		return c.sched().Executions(onNode, q)
	}
	for x, err := range readOn(limit+1, list) {
		if err != nil {
			return err
		}
		if !c.canRead(x.Job) {
			continue
		}
		if len(out.Items) == limit {
			out.NextCursor = out.Items[limit-1].ID
			break
		}
		shown, err := previews.show(x)
		if err != nil {
			return err
		}
		out.Items = append(out.Items, shown)
	}
	if err := c.addPruned(&out, q); err != nil { // last, so that it covers what retention has removed meanwhile
		return err
	}
	out.PayloadsHidden = c.payloadsHidden
	return c.send(out)
}

// getExecution answers with an execution, including its output, its steps and the log of each attempt.
func getExecution(c *call) error {
	x, err := c.sched().Execution(c.ctx, c.id)
	if err != nil {
		return err
	}
	interim, err := c.sched().InterimLogs(c.ctx, c.id)
	if err != nil {
		return err
	}
	final, err := c.sched().Logs(c.ctx, c.id) // read later, so an attempt that ends meanwhile is in one of them
	if err != nil {
		return err
	}
	out := showExecution(x, true)
	c.addCalls(&out)
	if x.Final() && x.Status != chronos.StatusSucceeded {
		risks, err := bridge.Of(c.sched()).RedriveRisks(x.ID)
		if err != nil {
			return err
		}
		out.Expired = risks.Expired
		out.KeptSteps = risks.KeptSteps
	}
	if x.HasCheckpoint {
		finished, unhandled, err := bridge.CallsOf(c.sched()).Steps(c.ctx, c.id)
		if err != nil {
			return err
		}
		out.Steps = showSteps(finished, unhandled)
		out.Signal = c.awaitedSignal(x)
	}
	var logs []chronos.AttemptLog
	for _, l := range interim {
		if l.Attempt == x.Attempt && x.Status == chronos.StatusRunning {
			out.RunningLog = l.Text
			out.OutputTruncated = l.OutputTruncated
			out.Output, out.OutputBase64 = asText(l.Output)
		}
		logs = append(logs, l.AttemptLog)
	}
	for _, l := range append(logs, final...) {
		for i := range out.Attempts {
			if out.Attempts[i].Number == l.Attempt {
				out.Attempts[i].Log = l.Text
			}
		}
	}
	return c.send(out)
}

// cancelExecution cancels an execution. With unless_started=true, it cancels only a trigger that
// has not started.
func cancelExecution(c *call) error {
	unlessStarted, err := c.isTrue("unless_started")
	if err != nil {
		return err
	}
	if unlessStarted {
		return c.sendExecutionAfter(c.sched().CancelTrigger(c.ctx, c.id))
	}
	return c.sendExecutionAfter(c.sched().Cancel(c.ctx, c.id))
}

func terminateExecution(c *call) error { return c.sendExecutionAfter(c.sched().Terminate(c.ctx, c.id)) }

// redriveExecution runs an ended execution again, and answers with the execution that will run.
func redriveExecution(c *call) error {
	var body apijson.Redrive
	if err := c.readBody(&body); err != nil {
		return err
	}
	x, err := c.sched().RedriveWith(c.ctx, c.id, chronos.RedriveOptions{StartOver: body.StartOver, FailedSteps: body.FailedSteps})
	if err == nil {
		c.id = x.ID // a trigger for every node is replaced by one execution for each
	}
	return c.sendExecutionAfter(err)
}

// retryExecution ends the delay of one execution that waits for a retry.
func retryExecution(c *call) error {
	x, err := c.sched().Execution(c.ctx, c.id)
	if err != nil {
		return err
	}
	if x.Sleeping {
		return problem{Status: http.StatusConflict, Code: codeConflict, Detail: whyRetryLeavesSleep(x)}
	}
	n, err := c.sched().RetryNow(c.ctx, selectOnly(x))
	if err == nil && n == 0 {
		err = problem{Status: http.StatusConflict, Code: codeConflict, Detail: fmt.Sprintf("execution %s does not wait for the time of a retry (%s)", x.ID, x.Status)}
	}
	return c.sendExecutionAfter(err)
}

func whyRetryLeavesSleep(x chronos.Execution) string {
	switch x.Waiting {
	case chronos.WaitingSignal:
		return fmt.Sprintf("execution %s waits for a signal, and a retry does not end that wait", x.ID)
	case chronos.WaitingChildren:
		return fmt.Sprintf("execution %s waits for its children, and a retry does not end that wait", x.ID)
	default:
		return fmt.Sprintf("execution %s sleeps until %s, and a retry does not end a sleep", x.ID, x.ReadyAt.Format(time.RFC3339))
	}
}

// dismissExecution notes that one execution needs no repair.
func dismissExecution(c *call) error {
	x, err := c.sched().Execution(c.ctx, c.id)
	if err != nil {
		return err
	}
	n, err := c.sched().DismissAll(c.ctx, selectOnly(x))
	if err == nil && n == 0 && !x.Dismissed {
		err = problem{Status: http.StatusConflict, Code: codeConflict, Detail: fmt.Sprintf("execution %s has neither failed nor been left out (%s)", x.ID, x.Status)}
	}
	return c.sendExecutionAfter(err)
}

// selectOnly returns the query for one execution. Its job, group and time are for the audit log.
func selectOnly(x chronos.Execution) chronos.Query {
	return chronos.Query{ID: x.ID, Job: x.Job, Group: x.Group, From: x.Due, To: x.Due}
}

// sendExecutionAfter answers with the execution as it is after a call.
func (c *call) sendExecutionAfter(err error) error {
	if err != nil {
		return err
	}
	return getExecution(c)
}
