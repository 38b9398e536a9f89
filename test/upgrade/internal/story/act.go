package story

import (
	"context"
	"slices"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// act lets an event happen.
func (p *player) act(e Event) {
	j := p.jobs[e.Job]
	ctx := p.Ctx
	if e.Actor != "" {
		ctx = chronos.WithActor(ctx, e.Actor)
	}
	switch e.Action {
	case Kill, Stop:
		p.restart(e)
	case Leave, Return:
		j.isAbsent = e.Action == Leave
	case Break, Mend:
		p.during(p.life, func() { j.isBroken[e.Group] = e.Action == Break })
	case Redrive:
		for _, x := range p.list(j, chronos.StatusFailed) {
			p.redrive(ctx, e, x)
			synctest.Wait()
		}
	case RunSkipped:
		if skipped := p.list(j, chronos.StatusSkipped); len(skipped) > 0 {
			p.redrive(ctx, e, skipped[0])
		}
	case RunLeftOut, RunBehind:
		open := slices.DeleteFunc(p.list(j, chronos.StatusPending, chronos.StatusRunning), func(x chronos.Execution) bool { return x.Group != e.Group })
		if e.Action == RunLeftOut || len(open) == 1 && open[0].Attempt > 0 {
			_, err := p.RedriveAll(ctx, chronos.Query{Job: e.Job, Group: e.Group, NeverRan: true, From: rig.Epoch.Add(e.From), To: rig.Epoch.Add(e.To)})
			p.Must(err)
		}
	case SetMaxElapsed:
		j.Job.Retry.MaxElapsed = e.To // for the next Define
		job := p.MustGet(e.Job)
		job.Retry.MaxElapsed = e.To
		p.MustPut(job)
	default:
		answer := Answer{At: e.At, Action: e.Action, Group: e.Group}
		answer.Error = classOf(p.request(ctx, e, &answer))
		j.Answers = append(j.Answers, answer)
	}
}

// request makes the call of an event, and adds its results to the answer.
func (p *player) request(ctx context.Context, e Event, answer *Answer) (err error) {
	switch {
	case e.Action == Enqueue:
		err = p.enqueue(ctx, e, answer)
	case e.Action == Cancel:
		answer.Count, err = p.CancelGroup(ctx, e.Job, e.Group)
	case e.Action == Pause && e.Group != "":
		err = p.PauseGroup(ctx, e.Job, e.Group, "")
	case e.Action == Pause, e.Action == Hold:
		err = p.PauseWith(ctx, e.Job, chronos.PauseOptions{HoldAll: e.Action == Hold || e.HoldsAll})
	case e.Action == Resume && e.Group != "":
		err = p.ResumeGroup(ctx, e.Job, e.Group)
	case e.Action == Resume:
		err = p.Resume(ctx, e.Job)
	case e.Action == RepairFailed:
		answer.Count, err = p.RedriveAll(ctx, chronos.Query{Job: e.Job, Stage: chronos.StageFailed})
	case e.Action == Schedule && e.Group == "":
		err = p.putSchedule(ctx, e)
	case e.Action == Schedule, e.Action == Unschedule:
		answer.NextDue, err = p.changeSchedule(ctx, e)
	case e.Action == Repair:
		answer.Count, err = p.RedriveAll(ctx, chronos.Query{Job: e.Job, NeverRan: true})
	default:
		p.T.Fatalf("unknown action %q", e.Action)
	}
	return err
}

func (p *player) enqueue(ctx context.Context, e Event, answer *Answer) error {
	j := p.jobs[e.Job]
	requests := make([]chronos.TriggerRequest, len(e.Items))
	for i, it := range e.Items {
		requests[i] = chronos.TriggerRequest{Note: it.Name, Payload: j.payload(it.Name), Group: it.Group, Key: it.Key, Replace: it.Replace, Unique: it.Unique}
		if it.Delay > 0 {
			requests[i].At = time.Now().Add(it.Delay)
		}
	}
	stored, err := p.TriggerAll(ctx, e.Job, requests)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, x := range stored {
		answer.Runs = append(answer.Runs, j.name(x))
		if x.Duplicate {
			answer.Duplicates++
		}
	}
	return err
}

func (p *player) redrive(ctx context.Context, e Event, x chronos.Execution) {
	redriven, err := p.RedriveWith(ctx, x.ID, chronos.RedriveOptions{StartOver: e.StartOver})
	p.mu.Lock()
	defer p.mu.Unlock()
	j := p.jobs[e.Job]
	answer := Answer{At: e.At, Action: e.Action, Error: classOf(err), Spans: max(offset(x.RangeTo)-offset(x.Due), 0)}
	if err == nil {
		answer.Runs = []RunID{j.name(redriven)}
	}
	run := j.run(j.name(x))
	run.Redrives = append(run.Redrives, answer)
}

// changeSchedule stores or removes the schedule of a group, and returns its next due time.
func (p *player) changeSchedule(ctx context.Context, e Event) (time.Duration, error) {
	if e.Action == Unschedule {
		return 0, p.Unschedule(ctx, e.Job, e.Group)
	}
	schedule := scheduleOf(e)
	if e.StartsNow {
		schedule = schedule.StartingAt(time.Now())
	}
	next, err := p.Schedule(ctx, e.Job, e.Group, schedule, p.jobs[e.Job].payload(e.Payload))
	return offset(next), err
}
