//go:build campaign

package campaign

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
)

// An order tells a node to take back the work of a group. The zero order asks for all items, once they have ended.
type order struct {
	Way        way
	Job, Group string // Erase ignores the job
	AwaitsIdle bool   // instead: wait for a leader, and fail unless the database soon owes the node no answer
}

// An outcome is a node's answer to an order.
type outcome struct {
	Error        string
	Took         time.Duration
	Returned     time.Time // by the machine's clock, which all nodes share
	AfterSilence bool      // the node has given up on the database at some time
	Erased       int       // items
	Items        []item    // that the group has right afterwards
}

var hadSilence atomic.Bool

// silenceWatch reads the log of a node, and sets hadSilence.
type silenceWatch struct{}

func (silenceWatch) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("the database has not answered in time")) {
		hadSilence.Store(true)
	}
	return len(line), nil
}

// answer says that the node is ready, and then carries out the orders of its input.
func answer(ctx context.Context, s *chronos.Scheduler, db *sql.DB) error {
	err := say("ready")
	for orders := json.NewDecoder(os.Stdin); err == nil; {
		var o order
		if err = orders.Decode(&o); err == nil {
			err = say(o.carryOut(ctx, s, db))
		}
	}
	return err
}

func (o order) carryOut(ctx context.Context, s *chronos.Scheduler, db *sql.DB) (out outcome) {
	var err error
	began := time.Now()
	switch o.Way {
	case byCancel:
		_, err = s.CancelGroup(ctx, o.Job, o.Group)
	case byEndGroup:
		err = s.EndGroup(ctx, o.Job, o.Group)
	case byErase:
		out.Erased, err = s.Erase(ctx, o.Group)
	}
	out.Returned = time.Now()
	out.Took = out.Returned.Sub(began)
	awaitLeader(ctx, s)
	out.AfterSilence = hadSilence.Load()
	if o.AwaitsIdle {
		err = awaitIdle(db)
	} else if err == nil {
		out.Items, err = o.list(ctx, s)
	}
	if err != nil {
		out.Error = err.Error()
	}
	return out
}

// awaitLeader also lets this node read all that was committed before.
func awaitLeader(ctx context.Context, s *chronos.Scheduler) {
	for s.Sync(ctx) != nil {
		time.Sleep(50 * time.Millisecond)
	}
}

func awaitIdle(db *sql.DB) error {
	for deadline := time.Now().Add(300 * time.Millisecond); db.Stats().InUse > 0; time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			return errors.New("a statement still waits for the database")
		}
	}
	return nil
}

func (o order) list(ctx context.Context, s *chronos.Scheduler) (items []item, _ error) {
	for x, err := range s.Executions(ctx, chronos.Query{Group: o.Group}) {
		if err == nil && o == (order{}) && !x.Final() && x.At.Before(time.Now()) {
			x, err = s.Wait(ctx, x.ID)
		}
		if err != nil {
			return nil, err
		}
		items = append(items, item{ID: x.ID, Job: x.Job, Group: x.Group, Note: x.Note, Status: x.Status, Token: x.FencingToken, Created: x.CreatedAt.UnixNano()})
	}
	return items, nil
}
