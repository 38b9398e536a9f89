package story

import (
	"time"

	"github.com/chronos-go/chronos"
)

// plans gives a customer another schedule after the deployments.
func (d *draft) plans() {
	signUp := Event{At: d.minute(115, 117), Action: Schedule, Group: customers[0], Every: 30 * time.Minute, Payload: "first plan"}
	change := Event{At: d.minute(121, 124), Action: Schedule, Group: signUp.Group, Every: 20 * time.Minute, Payload: "other plan"}
	job := chronos.Job{Misfire: chronos.MisfireAll}
	var others []Event
	switch d.IntN(4) {
	case 0:
		job.Misfire = d.misfire()
		change.StartsNow = true
		others = pick(d, nil, []Event{{At: d.minute(175, 176), Action: Repair}})
	case 1:
		job.MaxRuns = pick(d, 1, 1, 2)
	case 2: // the story has room for one run
		signUp.IsDelay = true
		signUp.Every = 45 * time.Minute
		change.IsDelay = true
		change.At = d.minute(138, 154)
	default: // while a retry waits
		job.Retry = chronos.Retry{MaxAttempts: 2, Initial: 5 * time.Minute}
		others = []Event{
			{At: signUp.At, Action: Break}, {At: change.At, Action: Unschedule, Group: change.Group},
			{At: d.minute(126, 130), Action: Mend}, {At: d.minute(130, 135), Action: RepairFailed},
		}
	}
	d.job(Plan{Theme: Plans, Work: Plain, Takes: brief, Job: job})
	for _, e := range append(others, signUp, change) {
		d.add(e)
	}
}

// spent gives a job two schedules of its own after the deployments. The first has one run.
func (d *draft) spent() {
	d.job(Plan{Theme: Spent, Work: Plain, Takes: brief, Job: chronos.Job{Misfire: d.misfire(), MaxRuns: pick(d, 1, 1, 2)}})
	d.add(Event{At: d.minute(115, 117), Action: Schedule, Every: 30 * time.Minute, Payload: JobPayload})
	d.add(Event{At: d.minute(121, 124), Action: Schedule, Every: 20 * time.Minute, Payload: JobPayload})
}
