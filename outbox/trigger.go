package outbox

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/json"
	"fmt"
	"reflect"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/agent/typedjson"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/tracing"
)

// Tx is a transaction of the outbox's database: a *sql.Tx, a *sqlx.Tx, or the Statement.ConnPool of a transaction of
// GORM. The value must also have a method Commit, with or without a context. That tells it from a *sql.DB, which would
// commit the row at once. The outbox never calls Commit, and ignores the result of ExecContext.
type Tx interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
}

// Trigger writes one item for a job in a transaction. The item exists once that commits. The job need not exist yet.
// After an error, roll the transaction back; a mistake in the arguments matches chronos.ErrInvalid.
//
// All fields of req mean what they do in [chronos.Scheduler.Trigger], but a temporary key is refused. Without At, the item
// gets the time of this call. So Job.Expires and Job.StartDeadline count from now, and the item waits while its job is
// paused or busy. If the job has OverlapCancelOther or OverlapTerminateOther, a newer item ends it instead.
//
// Without At, the items of a job's group keep their order if they are of one transaction, or if the first transaction has
// committed before the second began. Items without a Group have no order, so use one if req.Overlap ends earlier items.
//
// The item gets the actor and the trace of ctx, and the time of this call as its Due.
func (b *Outbox) Trigger(ctx context.Context, tx Tx, job string, req chronos.TriggerRequest) error {
	if err := cmp.Or(checkTx(tx), checkJob(job), checkRequest(req)); err != nil {
		return err
	}
	return b.write(ctx, tx, itemVersion, line{Job: job, Group: req.Group}, storedRequestOf(req, tracing.OfCall(ctx)), req.Payload)
}

// write writes a row with the actor of ctx.
func (b *Outbox) write(ctx context.Context, tx Tx, version int, l line, request storedRequest, payload []byte) error {
	token, values, err := newRow(ctx, version, l, request, payload)
	if err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, b.table.insertion, values...); err != nil {
		return fmt.Errorf("outbox: writing a row for job %s: %w", l.Job, err)
	}
	b.writes.add(tx, token)
	return nil
}

// newRow returns the values for insertInto, with the actor of ctx.
func newRow(ctx context.Context, version int, l line, request storedRequest, payload []byte) (token string, values []any, _ error) {
	request.Actor = bridge.ActorOf(ctx)
	if err := checkText("actor", request.Actor, maxName); err != nil {
		return "", nil, err
	}
	text, err := json.Marshal(request)
	token = rand.Text()
	return token, []any{token, version, l.Job, l.Group, string(text), payload, len(payload), time.Now().UnixNano()}, err
}

func checkTx(tx Tx) error {
	if value := reflect.ValueOf(tx); tx == nil || (value.Kind() == reflect.Pointer && value.IsNil()) {
		return invalid("tx", "is nil")
	}
	switch tx.(type) {
	case interface{ Commit() error }, interface{ Commit(context.Context) error }:
		return nil
	}
	return invalid("tx", "is a %T, which has no method Commit, so a rollback would leave the item; pass a transaction", tx)
}

// TypedJob writes items for a job whose payload is a T. [For] returns it.
type TypedJob[T any] struct {
	box     *Outbox
	id      string
	mistake error // in T
}

// For returns a job whose payloads are written as JSON, which is what a function of chronos.Queue or chronos.Define expects.
func For[T any](b *Outbox, job string) *TypedJob[T] {
	j := &TypedJob[T]{box: b, id: job}
	if err := typedjson.CheckType(reflect.TypeFor[T]()); err != nil {
		j.mistake = invalid("payload", "%v", err)
	}
	return j
}

// Enqueue writes one item with the payload in a transaction. It is [TypedJob.Trigger] without options. The item waits while
// its job is busy, even if that job skips other items.
func (j *TypedJob[T]) Enqueue(ctx context.Context, tx Tx, payload T) error {
	return j.Trigger(ctx, tx, payload, chronos.TriggerRequest{})
}

// Trigger writes one item with the payload in a transaction. Leave req.Payload nil. See [Outbox.Trigger].
func (j *TypedJob[T]) Trigger(ctx context.Context, tx Tx, payload T, req chronos.TriggerRequest) error {
	if j.mistake != nil {
		return j.mistake
	}
	if req.Payload != nil {
		return invalid("TriggerRequest.Payload", "must be nil: the typed payload takes its place")
	}
	var err error
	if req.Payload, err = typedjson.EncodeUnescaped(&payload); err != nil {
		return invalid("payload", "%v", err)
	}
	return j.box.Trigger(ctx, tx, j.id, req)
}

// Cancel writes a row that cancels a group of this job, if the transaction commits. The group's earlier rows become void, and
// its unfinished executions are canceled when a relay passes the row, as by [chronos.Scheduler.CancelGroup]. That happens
// exactly once, and never reaches the items of later rows. [Outbox.Trigger] says which rows are earlier.
//
// It needs feature level 10, to which the relay raises the scheduler. It refuses an empty name.
func (j *TypedJob[T]) Cancel(ctx context.Context, tx Tx, group string) error {
	if err := cmp.Or(checkTx(tx), checkJob(j.id), checkGroup(group)); err != nil {
		return err
	}
	return j.box.write(ctx, tx, cancelVersion, line{Job: j.id, Group: group}, storedRequest{}, nil)
}
