package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/dbos-inc/dbos-transact-golang/dbos"
)

const (
	signalName    = "paid"
	signalTimeout = time.Hour
)

// signalsCase is the benchmark of signals. A workflow is started, waits, gets its signal, and ends.
//
// A real signal comes long after the start. So all workflows are started before the first is signalled: a signal that comes
// at once would spare both engines the wait.
func signalsCase() bench {
	return bench{
		name: "signals", about: "20 callers start workflows that wait, then signal each with 100 bytes and await its end", mainFigure: "rate", ratioTo: "dbos",
		engines: []engine{{name: "chronos", run: signalsChronos}, {name: "dbos", needs: needPostgres, run: signalsDBOS}},
		goals:   []goal{{figure: "rate", engine: "chronos", higherIsBetter: true, timesPeer: 2, peerPattern: "^dbos$"}},
	}
}

// signalled is what an engine does in the benchmark of signals.
type signalled struct {
	start   func(n int) error
	waiting func() (int64, error) // how many workflows have stored their wait
	finish  func(n int) error     // sends the signal, and returns when the workflow's end is stored

	received atomic.Int64
}

func workflowKey(n int) string { return fmt.Sprint("order/", n) }

func signalValue() string { return newItem(0, stepResult).Text }

// receive counts the result of a wait.
func (s *signalled) receive(value string, err error) error {
	if err == nil && len(value) == stepResult {
		s.received.Add(1)
	}
	return err
}

// measureSignals adds the rate of whole workflows, and those of their two halves. It returns what this process has spent.
func (c *child) measureSignals(s *signalled) (spent, error) {
	count := c.Settings.Sizes.Signals
	began, before := time.Now(), spentSoFar()
	err := shareAmongCallers(count, s.start)
	for waiting := int64(0); err == nil && waiting < int64(count); {
		if waiting, err = s.waiting(); waiting < int64(count) {
			time.Sleep(10 * time.Millisecond)
			err = errors.Join(err, c.ctx.Err())
		}
	}
	if err != nil {
		return spent{}, err
	}
	allWait := time.Now()
	err = shareAmongCallers(count, s.finish)
	c.addFigure("rate", float64(count)/time.Since(began).Seconds(), "/s")
	c.addFigure("until they wait", float64(count)/allWait.Sub(began).Seconds(), "/s")
	c.addFigure("from the signal", float64(count)/time.Since(allWait).Seconds(), "/s")
	c.checkCount("signals that were received", c.minusSimulatedLoss(s.received.Load()), int64(count))
	return before.since(), err
}

// shareAmongCallers calls do with each number below count. Each caller makes one call after the other.
func shareAmongCallers(count int, do func(n int) error) error {
	var taken atomic.Int64
	errs := make([]error, workflowCallers)
	var callers sync.WaitGroup
	for i := range errs {
		callers.Go(func() {
			for errs[i] == nil {
				n := int(taken.Add(1))
				if n > count {
					return
				}
				errs[i] = do(n - 1)
			}
		})
	}
	callers.Wait()
	return errors.Join(errs...)
}

func signalsChronos(c *child) error {
	s, err := c.open(chronos.Options{Dir: c.path("data")})
	if err != nil {
		return err
	}
	defer s.Close()
	var w signalled
	job := chronos.Job{ID: "order", Parallel: workflowCallers, Retention: keepAllRecords}
	orders := chronos.Define(s.Scheduler, job, func(ctx context.Context, _ chronos.Execution, _ int) error {
		return w.receive(chronos.Await[string](ctx, signalName, signalTimeout))
	})
	stop, err := s.startRun()
	if err != nil {
		return err
	}
	ids := make([]string, c.Settings.Sizes.Signals)
	w.start = func(n int) error {
		x, err := orders.Trigger(c.ctx, n, chronos.TriggerRequest{Key: workflowKey(n)})
		ids[n] = x.ID
		return err
	}
	w.waiting = func() (int64, error) {
		n, err := s.CountExecutions(c.ctx, chronos.Query{Job: job.ID, Phase: chronos.PhaseSleeping})
		return int64(n), err
	}
	w.finish = func(n int) error {
		err := orders.Signal(c.ctx, workflowKey(n), signalName, signalValue())
		if err == nil {
			_, err = s.Wait(c.ctx, ids[n])
		}
		return err
	}
	cost, err := c.measureSignals(&w)
	c.addCost(cost, len(ids))
	recorded, countErr := s.countSucceeded(c.ctx)
	c.checkCount("successes that are recorded", recorded, int64(len(ids)))
	return errors.Join(err, countErr, stop())
}

// signalsDBOS uses the default of Recv, which keeps a goroutine for each workflow that waits.
func signalsDBOS(c *child) error {
	d, err := c.openDBOS()
	if err != nil {
		return err
	}
	defer d.close()
	var w signalled
	workflow := func(ctx dbos.Context, _ int) (bool, error) {
		return true, w.receive(dbos.Recv[string](ctx, signalName, signalTimeout))
	}
	dbos.RegisterWorkflow(d.ctx, workflow, dbos.WithWorkflowName("order"))
	if err := dbos.Launch(d.ctx); err != nil {
		return err
	}
	handles := make([]dbos.WorkflowHandle[bool], c.Settings.Sizes.Signals)
	w.start = func(n int) (err error) {
		handles[n], err = dbos.RunWorkflow(d.ctx, workflow, n, dbos.WithWorkflowID(workflowKey(n)))
		return err
	}
	w.waiting = func() (int64, error) { return d.count("operation_outputs") } // Recv stores its timeout as a step
	w.finish = func(n int) error {
		err := dbos.Send(d.ctx, workflowKey(n), signalValue(), signalName)
		if err == nil {
			_, err = handles[n].GetResult()
		}
		return err
	}
	_, err = c.measureSignals(&w)
	recorded, countErr := d.count("workflow_status WHERE status = 'SUCCESS'")
	c.checkCount("successes that are recorded", recorded, int64(len(handles)))
	return errors.Join(err, countErr)
}
