package main

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronosclient"
)

var writes = slices.Concat(singleWrites, bulkWrites, workflows)

// later keeps an item from running, so that only the call is timed.
var later = time.Now().Add(year)

var singleWrites = []call{
	{
		name: "enqueue", http: "POST /jobs/remind:trigger", command: "trigger remind --at " + later.Format(time.RFC3339),
		body: func(*env) any { return object{"payload_json": letter{}, "at": later} },
		inGo: func(e *env) error { return errOf(e.remind.Trigger(e.ctx, letter{}, chronos.TriggerRequest{At: later})) },
		client: func(e *env) error {
			return errOf(chronosclient.For[letter](e.c, "remind").Trigger(e.ctx, letter{}, chronosclient.TriggerRequest{At: later}))
		},
	},
	{
		name: "enqueue and wait", http: "POST /jobs/steps:trigger?wait=30s", command: "trigger steps --wait",
		inGo: func(e *env) error { return errOf(e.runToEnd(e.ctx, e.steps, 0, "")) },
		client: func(e *env) error {
			x, err := e.c.Trigger(e.ctx, "steps", chronosclient.TriggerRequest{})
			return errors.Join(err, errOf(e.c.Wait(e.ctx, x.ID)))
		},
	},
	{
		name: "put a job", http: "PUT /jobs/{name}", body: func(*env) any { return object{"definition": object{"handler": "mail"}} },
		inGo:   func(e *env) error { return errOf(e.s.Put(e.ctx, chronos.Job{ID: e.name, Handler: "mail"})) },
		client: func(e *env) error { return errOf(e.c.Put(e.ctx, chronosclient.Job{ID: e.name, Handler: "mail"})) },
	},
	{
		name: "roll back", http: "POST /jobs/edited:rollback", body: func(*env) any { return object{"version": 1} },
		prepare: func(e *env) error { return e.edit(e.ctx, "edited", 2) },
		inGo:    func(e *env) error { return errOf(e.s.Rollback(e.ctx, "edited", 1)) },
	},
	{
		name: "pause a backlog", http: "POST /jobs/stuck:pause", command: "pause stuck",
		prepare: func(e *env) error { return e.s.Resume(e.ctx, "stuck") },
		inGo:    func(e *env) error { return e.s.Pause(e.ctx, "stuck", "") },
	},
	{
		name: "resume a backlog", http: "POST /jobs/stuck:resume", command: "resume stuck",
		prepare: func(e *env) error { return e.s.Pause(e.ctx, "stuck", "") },
		inGo:    func(e *env) error { return e.s.Resume(e.ctx, "stuck") },
	},
	{
		name: "pause a group", http: "POST /jobs/mail:pause-group", body: ofGroup, command: "pause mail --group {name}", prepare: newCustomer,
		inGo: func(e *env) error { return e.s.PauseGroup(e.ctx, "mail", e.name, "") },
	},
	{
		name: "schedule a group", http: "POST /jobs/bill:schedule", command: "schedule bill @yearly --group {name}",
		body:   func(e *env) any { return object{"group": e.name, "schedule": yearly} },
		inGo:   func(e *env) error { return errOf(e.bill.Schedule(e.ctx, e.name, chronos.Cron(yearly), letter{})) },
		client: func(e *env) error { return errOf(e.c.Schedule(e.ctx, "bill", e.name, yearly, nil)) },
	},
	{
		name: "cancel a group", http: "POST /jobs/mail:cancel-group", body: ofGroup, command: "cancel mail --all --group {name}", prepare: newCustomer,
		inGo:   func(e *env) error { return exactly(10)(e.s.CancelGroup(e.ctx, "mail", e.name)) },
		client: func(e *env) error { return exactly(10)(e.c.CancelGroup(e.ctx, "mail", e.name)) },
	},
	{
		name: "end a group", http: "POST /jobs/mail:end-group", body: ofGroup, command: "end-group --all-jobs --group {name}", prepare: newCustomer,
		inGo:   func(e *env) error { return e.s.EndGroup(e.ctx, "mail", e.name) },
		client: func(e *env) error { return e.c.EndGroup(e.ctx, "mail", e.name) },
	},
	{
		name: "erase a group", http: "POST /groups:erase", body: ofGroup, command: "erase --group {name}", prepare: newCustomer,
		inGo:   func(e *env) error { return exactly(10)(e.s.Erase(e.ctx, e.name)) },
		client: func(e *env) error { return exactly(10)(e.c.Erase(e.ctx, e.name)) },
	},
	{
		name: "redrive", http: "POST /executions/{id}:redrive", command: "redrive {id}", prepare: choose("sync"),
		inGo:  func(e *env) error { return errOf(e.s.Redrive(e.ctx, e.id)) },
		check: func(e *env) error { return e.settle(e.ctx, "sync") },
	},
	{
		name: "signal", http: "POST /jobs/approve:signal", command: "signal approve approval --key {name}",
		prepare: func(e *env) error {
			return errors.Join(errOf(e.approve.Trigger(e.ctx, letter{}, chronos.TriggerRequest{Key: e.name})), e.settle(e.ctx, "approve"))
		},
		body: func(e *env) any { return object{"key": e.name, "name": "approval", "payload_json": true} },
		inGo: func(e *env) error { return e.approve.Signal(e.ctx, e.name, "approval", true) },
		client: func(e *env) error {
			return chronosclient.For[letter](e.c, "approve").Signal(e.ctx, e.name, "approval", true)
		},
	},
	{
		name: "lock and unlock",
		inGo: func(e *env) error {
			lock, err := e.s.Lock(e.ctx, e.name)
			if err != nil {
				return err
			}
			return lock.Unlock(e.ctx)
		},
	},
}

var bulkWrites = []call{
	{
		name: "enqueue many", grows: true, http: "POST /jobs/remind:trigger-all",
		body: func(e *env) any {
			all := letters(e.many)
			return object{"triggers": each(e.many, func(i int) object { return object{"payload_json": all[i], "at": later} })}
		},
		inGo: func(e *env) error {
			return errOf(e.remind.TriggerAll(e.ctx, letters(e.many), func(letter) chronos.TriggerRequest { return chronos.TriggerRequest{At: later} }))
		},
		client: func(e *env) error {
			request := func(letter) chronosclient.TriggerRequest { return chronosclient.TriggerRequest{At: later} }
			return errOf(chronosclient.For[letter](e.c, "remind").TriggerAll(e.ctx, letters(e.many), request))
		},
	},
	{
		name: "schedule many", grows: true, http: "POST /jobs/bill:schedule-all",
		body: func(e *env) any {
			return object{"schedules": each(e.many, func(i int) object {
				return object{"group": fmt.Sprint(e.name, "-", i), "schedule": yearly, "payload_json": letter{Number: i}}
			})}
		},
		inGo: func(e *env) error { return exactly(e.many)(e.bill.ScheduleAll(e.ctx, schedules(e.name, e.many))) },
		client: func(e *env) error {
			return exactly(e.many)(chronosclient.For[letter](e.c, "bill").ScheduleAll(e.ctx, each(e.many, func(i int) chronosclient.GroupSchedule[letter] {
				return chronosclient.GroupSchedule[letter]{Group: fmt.Sprint(e.name, "-", i), Schedule: yearly, Payload: letter{Number: i}}
			})))
		},
	},
	{
		name: "cancel many", grows: true, http: "POST /executions:cancel?job={name}", command: "cancel {name} --all", prepare: newBacklog,
		inGo:  func(e *env) error { return errOf(e.s.CancelAll(e.ctx, chronos.Query{Job: e.name})) },
		check: func(e *env) error { return e.hasMany(chronos.StatusCanceled) },
	},
	{
		name: "redrive many", grows: true, http: "POST /executions:redrive?job={name}&status=canceled", command: "redrive {name} --all --status canceled",
		prepare: func(e *env) error {
			return errors.Join(newBacklog(e), errOf(e.s.CancelAll(e.ctx, chronos.Query{Job: e.name})))
		},
		inGo: func(e *env) error {
			return errOf(e.s.RedriveAll(e.ctx, chronos.Query{Job: e.name, Status: []chronos.Status{chronos.StatusCanceled}}))
		},
		check: func(e *env) error { return e.hasMany(chronos.StatusPending) },
	},
	{
		name: "dismiss many", grows: true, http: "POST /executions:dismiss?job=sync&group={name}", command: "dismiss sync --all --group {name}",
		prepare: func(e *env) error {
			request := func(letter) chronos.TriggerRequest { return chronos.TriggerRequest{Group: e.name} }
			return errors.Join(errOf(e.sync.TriggerAll(e.ctx, letters(e.size/100), request)), e.settle(e.ctx, "sync"))
		},
		inGo: func(e *env) error { return errOf(e.s.DismissAll(e.ctx, chronos.Query{Job: "sync", Group: e.name})) },
		check: func(e *env) error {
			return exactly(e.size / 100)(e.s.CountExecutions(e.ctx, chronos.Query{Group: e.name, Dismissed: new(true)}))
		},
	},
	{
		name: "erase a job", grows: true, http: "POST /jobs/{name}:erase", command: "erase --job {name}", prepare: newBacklog,
		inGo:  func(e *env) error { return e.s.DeleteWith(e.ctx, e.name, chronos.DeleteOptions{Erase: true}) },
		check: func(e *env) error { return exactly(0)(e.s.CountExecutions(e.ctx, chronos.Query{Job: e.name})) },
	},
	{
		name: "backfill", grows: true, http: "POST /jobs/{name}:backfill",
		prepare: func(e *env) error {
			return errOf(e.s.Put(e.ctx, chronos.Job{ID: e.name, Handler: "absent", Schedule: chronos.Cron("0 * * * *")}))
		},
		body: func(e *env) any {
			return object{"from": firstHour, "to": e.lastHour(), "overlap": chronos.OverlapQueue}
		},
		inGo: func(e *env) error {
			return errOf(e.s.Backfill(e.ctx, e.name, chronos.BackfillRequest{From: firstHour, To: e.lastHour(), Overlap: chronos.OverlapQueue}))
		},
		check: func(e *env) error {
			return exactly(e.many)(e.s.CountExecutions(e.ctx, chronos.Query{Job: e.name, Origin: chronos.OriginBackfill}))
		},
	},
	{
		name: "pause many jobs", grows: true,
		prepare: func(e *env) error { return errOf(e.s.ResumeAll(e.ctx, allReports)) },
		inGo:    func(e *env) error { return exactly(e.many)(e.s.PauseAll(e.ctx, allReports, "")) },
	},
	{
		name: "resume many jobs", grows: true, command: "resume --all",
		prepare: func(e *env) error { return errOf(e.s.PauseAll(e.ctx, allReports, "")) },
		inGo:    func(e *env) error { return exactly(e.many)(e.s.ResumeAll(e.ctx, allReports)) },
	},
	{name: "put many jobs", grows: true, inGo: func(e *env) error { return exactly(e.many)(e.s.PutAll(e.ctx, reports(e.name, e.many))) }},
	{
		name: "declare unchanged jobs", grows: true, prepare: declare, inGo: declare,
	},
}

// workflows include the work of their handlers.
var workflows = []call{
	{name: "run many items", grows: true, inGo: func(e *env) error { return e.drain(e.row, "row") }},
	{name: "run many items in batches", grows: true, inGo: func(e *env) error { return e.drain(e.batch, "batch") }},
	{name: "await many children", grows: true, inGo: func(e *env) error { return errOf(e.runToEnd(e.ctx, e.parent, e.many, "")) }},
	{name: "run many steps", grows: true, inGo: func(e *env) error { return errOf(e.runToEnd(e.ctx, e.steps, stepsOf(e.size), "")) }},
}

var (
	allReports = chronos.Selector{"set": "report"}
	firstHour  = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
)

func (e *env) lastHour() time.Time { return firstHour.Add(time.Duration(e.many-1) * time.Hour) }

func ofGroup(e *env) any { return object{"group": e.name} }

// newCustomer gives the group env.name ten waiting mails.
func newCustomer(e *env) error {
	return errOf(e.mail.TriggerAll(e.ctx, letters(10), func(letter) chronos.TriggerRequest { return chronos.TriggerRequest{Group: e.name, At: later} }))
}

// newBacklog stores the job env.name with many waiting items.
func newBacklog(e *env) error {
	return e.backlog(e.ctx, e.name, e.many, func(letter) chronos.TriggerRequest { return chronos.TriggerRequest{} })
}

// hasMany checks that all items of that job have a status.
func (e *env) hasMany(status chronos.Status) error {
	return exactly(e.many)(e.s.CountExecutions(e.ctx, chronos.Query{Job: e.name, Status: []chronos.Status{status}}))
}

func declare(e *env) error { return errOf(e.s.Declare(e.ctx, "files", reports("declared", e.many))) }

// drain enqueues many items, and waits for their ends.
func (e *env) drain(job *chronos.TypedJob[letter], id string) error {
	return errors.Join(errOf(job.TriggerAll(e.ctx, letters(e.many), nil)), e.settle(e.ctx, id))
}
