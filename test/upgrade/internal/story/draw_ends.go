package story

import (
	"context"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// LastBill is the due time that fails or is skipped in the theme Ends.
const LastBill = 2 * time.Hour

// ends gives the schedule of a job or a customer an end at LastBill or just before, once that has passed.
func (d *draft) ends() {
	job := chronos.Job{Misfire: chronos.MisfireAll, Retry: chronos.Retry{MaxAttempts: pick(d, 1, 2), Initial: 4 * time.Minute}}
	group := pick(d, "", customers[0])
	signUp := Event{At: d.minute(115, 117), Action: Schedule, Group: group, Every: 20 * time.Minute, Payload: JobPayload}
	d.job(Plan{Theme: Ends, Work: Plain, Takes: brief, Job: job})
	d.add(signUp)
	trouble := pick(d, []Action{Break, Mend, RepairFailed}, []Action{Break, Mend, RepairFailed}, []Action{Pause, Resume, Repair})
	d.add(Event{At: d.minute(118, 120), Action: trouble[0]})
	d.add(Event{At: d.minute(120, 122), Action: trouble[1]})
	leave := signUp
	leave.At = d.minute(122, 124)
	leave.Until = LastBill - pick(d, 0, time.Second, time.Second, time.Second)
	d.add(leave)
	if group != "" && !d.oneIn(3) {
		signUp.At = d.minute(161, 170) // no further bill is due in the story
		d.add(signUp)
	}
	d.add(Event{At: d.minute(170, 175), Action: trouble[2]})
}

// scheduleOf returns the schedule that an event stores.
func scheduleOf(e Event) chronos.Schedule {
	if e.IsDelay {
		return chronos.After(e.Every).Until(rig.Epoch.Add(schedulesFor))
	}
	if e.Until == 0 {
		return every(e.Every)
	}
	return every(e.Every).Until(rig.Epoch.Add(e.Until))
}

// putSchedule gives a job a schedule of its own.
func (p *player) putSchedule(ctx context.Context, e Event) error {
	job, err := p.Get(ctx, e.Job)
	if err != nil {
		return err
	}
	job.Schedule = scheduleOf(e)
	job.Payload = p.jobs[e.Job].payload(e.Payload)
	_, err = p.Put(ctx, job)
	return err
}
