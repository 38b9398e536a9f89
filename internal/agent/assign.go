package agent

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/ledger/scheduleend"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Causes that a handler sees (context.Cause) when its attempt is ended. The root package
// explains them.
var (
	ErrCanceled = errors.New("chronos: execution was canceled")
	ErrRevoked  = errors.New("chronos: attempt was revoked")
)

// startAheadMax is how far ahead of this node's clock an attempt may start: due attempts are
// assigned a moment before.
const startAheadMax = time.Minute

// applyEffects passes to the dispatcher what a committed batch asks of this node: to start, withdraw,
// cancel or revoke attempts. A canceled attempt stops and reports its result. A revoked one stops and
// reports nothing, because it no longer belongs to this node.
func (a *Agent) applyEffects(eff *raftfsm.Effects) {
	a.requeueChanged(eff)
	a.assign(eff)
	for _, h := range eff.Recalled {
		if a.isMine(h) {
			a.answerRecall(h)
		}
	}
	// The newest come first, or an attempt on standby could take the slot of one that has just been stopped.
	for _, h := range slices.Backward(eff.Canceled) {
		if a.isMine(h) {
			a.cancel(h)
		}
	}
	for _, h := range slices.Backward(eff.Revoked) {
		if a.isMine(h) {
			a.revoke(h)
		}
	}
}

func (a *Agent) cancel(h raftfsm.Holding) {
	if it := a.calls.item(h.Token); it != nil {
		it.cancel()
		return
	}
	a.dispatcher.Cancel(store.JoinID(h.Job, h.Exec), h.Token, ErrCanceled)
}

func (a *Agent) revoke(h raftfsm.Holding) {
	if it := a.calls.item(h.Token); it != nil {
		it.revoke(h.ErasedFrom != 0)
		return
	}
	a.dispatcher.Revoke(store.JoinID(h.Job, h.Exec), h.Token, ErrRevoked)
}

// isMine reports whether an attempt is assigned to this node, and not from before its last start or
// loss of lease (an earlier incarnation).
func (a *Agent) isMine(h raftfsm.Holding) bool {
	return h.Node == a.cfg.Name && h.Incarnation == a.Incarnation()
}

// assign gives the dispatcher the attempts that a batch has assigned to this node, except those
// that the same batch has revoked already.
func (a *Agent) assign(eff *raftfsm.Effects) {
	revoked := tokensOf(eff.Revoked)
	recalled := tokensOf(eff.Recalled)
	canceled := tokensOf(eff.Canceled)
	erased := map[uint64]bool{} // calls
	for _, h := range eff.Revoked {
		erased[h.ErasedFrom] = h.ErasedFrom != 0
	}
	var mine []*dispatch.Attempt
	calls := map[uint64]*Call{}
	webhooks := map[*store.Webhook]*dispatch.Webhook{}
	for _, as := range eff.Assigned {
		x := as.Execution
		if x.Node != a.cfg.Name || x.Incarnation != a.Incarnation() || revoked[x.Token] {
			continue
		}
		var at *dispatch.Attempt
		if def := as.Record.Definition; def.Webhook == nil && a.calls.takes(def.Handler) {
			number := cmp.Or(x.Call, x.Token) // both are sequence numbers
			if calls[number] == nil {
				calls[number] = a.newCall(as)
				mine = append(mine, calls[number].attempt)
			}
			calls[number].add(as)
			at = calls[number].attempt
		} else {
			at = a.attemptFrom(as, webhooks)
			mine = append(mine, at)
		}
		if recalled[x.Token] || (canceled[x.Token] && CallOf(at) == nil) { // it must not start before applyEffects withdraws it
			at.StartAt = time.Now().Add(startAheadMax)
		}
	}
	for number, c := range calls {
		a.calls.add(c)
		if erased[number] {
			a.requeue(c.attempt)
		}
		for _, it := range c.items {
			if canceled[it.Attempt.Token] { // the others must not wait
				it.cancel()
			}
		}
	}
	if len(mine) > 0 {
		if a.standbys.add(mine) {
			signal(a.results.wake)
		}
		a.dispatcher.Assign(mine)
	}
}

func tokensOf(attempts []raftfsm.Holding) map[uint64]bool {
	tokens := map[uint64]bool{}
	for _, h := range attempts {
		tokens[h.Token] = true
	}
	return tokens
}

// attemptFrom converts an assignment of the log to an attempt for the dispatcher. webhooks has those that
// are converted already, so that the attempts of a job share one.
func (a *Agent) attemptFrom(as raftfsm.Assignment, webhooks map[*store.Webhook]*dispatch.Webhook) *dispatch.Attempt {
	x := as.Execution
	def := as.Record.Definition
	id := store.JoinID(as.Job, as.Exec)
	out := &dispatch.Attempt{
		ID: id, Job: as.Job, Labels: a.cfg.LabelMap(def.Labels),
		Generation: x.Generation, Version: x.Version, Number: int(x.Attempts), Token: x.Token, Session: x.Incarnation,
		Due: timeOf(x.Due), StartAt: a.startAt(x.ReadyAt), Priority: int(x.Priority), Origin: a.cfg.OriginName(x.Origin),
		At: timeOf(x.TriggerTime), Key: x.Key, Group: x.Group, Actor: x.Actor, Note: x.Note, Parents: int(x.ParentCount),
		Handler: def.Handler, Timeout: store.TimeoutOf(def, x),
		AtMostOnce:    def.Delivery == store.Delivery_DELIVERY_AT_MOST_ONCE,
		HasCheckpoint: x.HasCheckpoint, Previous: x.PreviousSuccessUpTo, Slots: int(x.Standby),
		Tag: &attemptState{
			failures: int(x.Failures), retry: def.Retry, delay: retryDelay(def.Retry, int(x.Failures)+1, a.jitter(id, x.Attempts)), firstStart: x.FirstStart, trace: x.Trace,
			wokenFrom: store.WokenFrom(x), redrive: store.LastRedrive{Attempts: x.AttemptsBeforeRedrive, FailedSteps: x.RepeatsFailedSteps},
			jobBytes: len(def.Payload), lane: x.Lane, interrupted: interruptedInARow(x), startBy: deadlineOf(def, x), mayRenew: store.MayRenewPayload(x),
			redrivenUnder: x.RedrivenUnder, expiry: store.ExpiryOf(def, x), ownAttempts: x.MaxAttempts, ownTimeout: time.Duration(x.Timeout),
			createdAt: x.CreatedAt, hasPayload: x.HasPayload, earlier: earlierOf(x),
		},
	}
	if def.Webhook != nil {
		if webhooks[def.Webhook] == nil {
			webhooks[def.Webhook] = WebhookFrom(def.Webhook)
		}
		out.Webhook = webhooks[def.Webhook]
	}
	if store.IsForDueTime(x) && x.Group == "" {
		a.noteEnd(out, scheduleend.OfJob(def), as.Record.Version)
	}
	a.arrangePayload(out, as)
	return out
}

// TraceOf returns the trace context of the call that has triggered an attempt, nil if there is none.
func TraceOf(at *dispatch.Attempt) *store.Trace { return at.Tag.(*attemptState).trace }

// startAt returns when the dispatcher starts an attempt: normally at readyAt. Attempts are assigned
// only shortly before their start, so a readyAt far ahead comes from a wrong clock. Such an attempt
// starts at once, or it would keep its job busy until then.
func (a *Agent) startAt(readyAt int64) time.Time {
	at := timeOf(readyAt)
	if now := a.cfg.Now(); at.Sub(now) > startAheadMax {
		at = now
	}
	return at.Add(-a.cfg.ClockAhead()) // 0 unless the node goes by its leader's clock
}

// timeOf is the time of stored nanoseconds; zero stays zero.
func timeOf(ns int64) time.Time {
	if ns == 0 {
		return time.Time{}
	}
	return time.Unix(0, ns).UTC()
}

// WebhookFrom converts a stored webhook to one that the dispatcher can send, secrets included.
func WebhookFrom(rec *store.Webhook) *dispatch.Webhook {
	w := &dispatch.Webhook{
		URL: rec.Url, SecretURL: rec.SecretUrl, Method: rec.Method, BasicUser: rec.BasicUser, BasicPassword: rec.BasicPassword,
		Bearer: rec.Bearer, Secrets: rec.Secrets, MaxResponse: int(rec.MaxResponse),
		FollowRedirects: int(rec.FollowRedirects), PauseOnGone: rec.PauseOnGone, ContentType: rec.ContentType,
		Headers: map[string]string{}, SecretHeaders: map[string]string{},
	}
	for _, h := range rec.Headers {
		w.Headers[h.Name] = h.Value
	}
	for _, h := range rec.SecretHeaders {
		w.SecretHeaders[h.Name] = h.Value
	}
	for _, c := range rec.SuccessCodes {
		w.SuccessCodes = append(w.SuccessCodes, int(c))
	}
	for _, c := range rec.RetryCodes {
		w.RetryCodes = append(w.RetryCodes, int(c))
	}
	return w
}

// requeue gives back an attempt that has not started. It is assigned again, under the job's newest
// definition.
func (a *Agent) requeue(at *dispatch.Attempt) {
	if c := CallOf(at); c != nil {
		for _, it := range c.takeItems() {
			a.requeue(it.Attempt)
		}
		return
	}
	job, exec, _ := store.SplitID(at.ID)
	a.results.noteJob(job, at.Tag)
	a.results.add(&raftfsm.Command{Body: &raftfsm.Command_HandBack{HandBack: &raftfsm.HandBack{Job: job, Execution: exec, Token: at.Token}}})
}

// answerRecall answers the request to give an attempt back, after an edit, pause or replacement. One that
// has not started is withdrawn. For a running one, the answer is that this node keeps it.
func (a *Agent) answerRecall(h raftfsm.Holding) {
	id := store.JoinID(h.Job, h.Exec)
	var withdrawn, running bool
	if it := a.calls.item(h.Token); it != nil {
		running = it.recall()
	} else {
		withdrawn = a.dispatcher.Recall(id, h.Token)
		running = !withdrawn && a.dispatcher.Started(id, h.Token)
	}
	if !withdrawn && !running {
		return // it has ended or its call is requeued, and that is the answer
	}
	if running && h.Reason == store.Reason_REASON_PAUSED {
		return // the state does not wait for an answer
	}
	answer := &raftfsm.HandBack{Job: h.Job, Execution: h.Exec, Token: h.Token, Started: running, Kept: running}
	a.results.add(&raftfsm.Command{Body: &raftfsm.Command_HandBack{HandBack: answer}})
}
