package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/dbos-inc/dbos-transact-golang/dbos"
)

const (
	shortWorkflow, longWorkflow = 5, 900 // steps
	workflowCallers             = 20
	stepResult                  = 100 // bytes
)

// workflowsCase is the benchmark of durable steps. A step of a long workflow must cost no more than one of a short workflow.
func workflowsCase() bench {
	withLength := func(run func(*child, *workflows) error, length int) func(*child) error {
		return func(c *child) error {
			return run(c, &workflows{length: length, count: c.Settings.Sizes.Steps / length})
		}
	}
	return bench{
		name: "workflows", about: "steps of 100 bytes in 20 workflows at once, of 900 steps or of 5", mainFigure: "rate", ratioTo: "dbos",
		engines: []engine{
			{name: "chronos", run: withLength(workflowsChronos, longWorkflow)},
			{name: "dbos", needs: needPostgres, run: withLength(workflowsDBOS, longWorkflow)},
			{name: "chronos-short", run: withLength(workflowsChronos, shortWorkflow)},
			{name: "dbos-short", needs: needPostgres, run: withLength(workflowsDBOS, shortWorkflow)},
		},
		goals: []goal{
			{figure: "rate", engine: "chronos", higherIsBetter: true, timesPeer: 3, peerPattern: "^dbos$"},
			{figure: "in write calls", engine: "chronos", timesPeer: 2, peerPattern: "^chronos-short$"},
		},
	}
}

// workflows is a number of workflows of the same length.
type workflows struct {
	length, count int
	ran           atomic.Int64 // steps
}

func (w *workflows) step(context.Context) (string, error) {
	w.ran.Add(1)
	return newItem(0, stepResult).Text, nil
}

// measureWorkflows lets each caller run one workflow after the other, and adds the rate. It returns what this process has spent.
func (c *child) measureWorkflows(w *workflows, runOne func() error) (spent, error) {
	began, before := time.Now(), spentSoFar()
	err := shareAmongCallers(w.count, func(int) error { return runOne() })
	steps := w.count * w.length
	c.addFigure("rate", float64(steps)/time.Since(began).Seconds(), "/s")
	c.checkCount("steps that ran", c.minusSimulatedLoss(w.ran.Load()), int64(steps))
	return before.since(), err
}

func workflowsChronos(c *child, w *workflows) error {
	s, err := c.open(chronos.Options{Dir: c.path("data")})
	if err != nil {
		return err
	}
	defer s.Close()
	job := chronos.Job{ID: "import", Parallel: workflowCallers, Retention: keepAllRecords}
	queue := chronos.Define(s.Scheduler, job, func(ctx context.Context, _ chronos.Execution, length int) error {
		for i := range length {
			if _, err := chronos.Step(ctx, fmt.Sprint("page ", i), w.step); err != nil {
				return err
			}
		}
		return nil
	})
	stop, err := s.startRun()
	if err != nil {
		return err
	}
	cost, err := c.measureWorkflows(w, func() error {
		x, err := queue.Trigger(c.ctx, w.length, chronos.TriggerRequest{})
		if err == nil {
			_, err = s.Wait(c.ctx, x.ID)
		}
		return err
	})
	c.addCost(cost, w.count*w.length)
	recorded, countErr := s.countSucceeded(c.ctx)
	c.checkCount("successes that are recorded", recorded, int64(w.count))
	return errors.Join(err, countErr, stop())
}

func workflowsDBOS(c *child, w *workflows) error {
	d, err := c.openDBOS()
	if err != nil {
		return err
	}
	defer d.close()
	workflow := func(ctx dbos.Context, length int) (bool, error) {
		for range length {
			if _, err := dbos.RunAsStep(ctx, w.step); err != nil {
				return false, err
			}
		}
		return true, nil
	}
	dbos.RegisterWorkflow(d.ctx, workflow, dbos.WithWorkflowName("import"))
	if err := dbos.Launch(d.ctx); err != nil {
		return err
	}
	_, err = c.measureWorkflows(w, func() error {
		handle, err := dbos.RunWorkflow(d.ctx, workflow, w.length)
		if err == nil {
			_, err = handle.GetResult()
		}
		return err
	})
	recorded, countErr := d.count("operation_outputs")
	c.checkCount("steps that are recorded", recorded, int64(w.count*w.length))
	return errors.Join(err, countErr)
}
