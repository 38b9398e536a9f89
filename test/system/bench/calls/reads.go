package main

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronosclient"
)

// reads change nothing. They come first, so they see the state as it was built.
var reads = slices.Concat(readsOfJobs, readsOfExecutions, searches, overviews)

var readsOfJobs = []call{
	{
		name: "get a job", http: "GET /jobs/mail",
		inGo:   func(e *env) error { return errOf(e.s.Get(e.ctx, "mail")) },
		client: func(e *env) error { return errOf(e.c.Get(e.ctx, "mail")) },
	},
	{name: "list a page of jobs", http: "GET /jobs", command: "jobs -n 100"},
	{
		name: "list all jobs", grows: true, http: "ALL /jobs?limit=1000", command: "jobs -n 0",
		inGo: func(e *env) error { return errOf(length(e.s.Jobs(e.ctx, nil))) },
	},
	{
		name: "find a job by label", grows: true, http: "GET /jobs?label=rare=report", command: "jobs --label rare=report",
		inGo: func(e *env) error { return exactly(1)(length(e.s.Jobs(e.ctx, chronos.Selector{"rare": "report"}))) },
	},
	{name: "find a job by text", grows: true, http: "GET /jobs?q=stuck", command: "jobs stuck"},
	{name: "find a job by handler", grows: true, http: "GET /jobs?handler=absent", command: "jobs --handler absent"},
	{
		name: "list the jobs of a kind", http: "GET /jobs?kind=absent", command: "jobs --kind absent",
		inGo: func(e *env) error { return exactly(1)(length(e.s.JobsOfKind(e.ctx, "absent", ""))) },
	},
	{
		name: "list failing jobs", grows: true, http: "GET /jobs?failing=true", command: "jobs --failing",
		inGo: func(e *env) error { return exactly(1)(length(e.s.JobsWith(e.ctx, chronos.JobFailing, ""))) },
	},
	{name: "count jobs", grows: true, http: "GET /jobs:summary", inGo: func(e *env) error { return errOf(e.s.CountJobs(e.ctx)) }},
	{name: "list scheduled jobs", http: "GET /jobs:scheduled"},
	{name: "next due times", http: "GET /jobs/remind:next"},
	{name: "list a page of versions", http: "GET /jobs/edited:versions?limit=20"},
	{
		name: "list all versions", grows: true, http: "ALL /jobs/edited:versions?limit=100",
		inGo: func(e *env) error { return exactly(e.size / 100)(length(e.s.Versions(e.ctx, "edited"))) },
	},
	{name: "compare versions", http: "GET /jobs/edited:diff?from=1&to=2"},
	{
		name: "list changes", http: "GET /changes?limit=20", command: "changes",
		inGo: func(e *env) error { return errOf(length(e.s.Changes(e.ctx, chronos.ChangeQuery{Limit: 20}))) },
	},
	{
		name: "get a group's schedule", http: "GET /jobs/bill:schedule?group=customer-3", command: "schedules bill --group customer-3",
		inGo:   func(e *env) error { return errOf(e.bill.ScheduleOf(e.ctx, "customer-3")) },
		client: func(e *env) error { return errOf(e.c.ScheduleOf(e.ctx, "bill", "customer-3")) },
	},
	{
		name: "list all schedules", grows: true, http: "ALL /jobs/bill:schedules?limit=1000", command: "schedules bill -n 0",
		inGo:   func(e *env) error { return exactly(e.many)(length(e.bill.Schedules(e.ctx, ""))) },
		client: func(e *env) error { return exactly(e.many)(length(e.c.Schedules(e.ctx, "bill", ""))) },
	},
	{
		name: "list all paused groups", grows: true, http: "ALL /jobs/remind:paused-groups?limit=1000", command: "paused-groups remind -n 0",
		inGo: func(e *env) error { return exactly(e.size / 100)(length(e.s.PausedGroups(e.ctx, "remind"))) },
	},
}

var readsOfExecutions = []call{
	{
		name: "get an execution", prepare: choose("sync"), http: "GET /executions/{id}", command: "why {id}",
		inGo:   func(e *env) error { return errOf(e.s.Execution(e.ctx, e.id)) },
		client: func(e *env) error { return errOf(e.c.Execution(e.ctx, e.id)) },
	},
	{name: "get a waiting item", prepare: choose("stuck"), http: "GET /executions/{id}", command: "why {id}"},
	{name: "get an item of a batch", prepare: choose("digest"), http: "GET /executions/{id}", command: "why {id}"},
	{name: "get a wait for a signal", prepare: choose("approve"), http: "GET /executions/{id}", command: "why {id}"},
	{name: "get a parent", prepare: choose("parent"), http: "GET /executions/{id}", command: "why {id}"},
	{
		name: "get a payload", prepare: choose("sync"), http: "GET /executions/{id}:payload",
		inGo:   func(e *env) error { return errOf(e.s.Payload(e.ctx, e.id)) },
		client: func(e *env) error { return errOf(e.c.Payload(e.ctx, e.id)) },
	},
	list("list the newest", chronos.Query{Limit: 20}, "limit=20", ""),
	list("list a job's newest", chronos.Query{Job: "mail", Limit: 20}, "job=mail&limit=20", "mail"),
	list("list the newest failures", chronos.Query{Stage: chronos.StageFailed, Limit: 20}, "stage=failed&limit=20", "--failed"),
	list("list a job's failures, of none", chronos.Query{Job: "mail", Stage: chronos.StageFailed}, "job=mail&stage=failed", "mail --failed").growing(),
	list("list a group", chronos.Query{Group: "customer-3"}, "group=customer-3", "--group customer-3"),
	list("find a key", chronos.Query{Job: "mail", Key: "order-3"}, "job=mail&key=order-3", "mail --key order-3"),
	list("list a kind", chronos.Query{Kind: "absent", Limit: 20}, "kind=absent&limit=20", "--kind absent"),
	{
		name: "list a whole history", grows: true, http: "ALL /executions?job=mail&limit=1000", command: "runs mail -n 0",
		inGo: func(e *env) error { return exactly(e.size)(length(e.s.Executions(e.ctx, chronos.Query{Job: "mail"}))) },
		client: func(e *env) error {
			return exactly(e.size)(length(e.c.Executions(e.ctx, chronosclient.Query{Job: "mail"})))
		},
	},
	list("list all that is unfinished", chronos.Query{Status: unfinished}, "status=pending&status=running&limit=1000", "--status pending --status running -n 0").growing(),
	{
		name: "list all children", grows: true, prepare: choose("parent"), http: "ALL /executions?awaited_by={id}&limit=1000", command: "runs --awaited-by {id} -n 0",
		inGo: func(e *env) error {
			return exactly(e.many)(length(e.s.Executions(e.ctx, chronos.Query{AwaitedBy: e.id})))
		},
		client: func(e *env) error {
			return exactly(e.many)(length(e.c.Executions(e.ctx, chronosclient.Query{AwaitedBy: e.id})))
		},
	},
	{
		name: "list all waiting triggers", grows: true,
		inGo: func(e *env) error { return exactly(e.many)(length(e.s.WaitingTriggers(e.ctx, "remind"))) },
	},
	{
		name: "count executions", grows: true, http: "GET /executions:counts?up_to=10000000",
		inGo: func(e *env) error { return errOf(e.s.CountExecutions(e.ctx, chronos.Query{})) },
	},
	{
		name: "count a job's executions", grows: true, http: "GET /executions:counts?job=mail&up_to=10000000",
		inGo: func(e *env) error { return exactly(e.size)(e.s.CountExecutions(e.ctx, chronos.Query{Job: "mail"})) },
	},
	{name: "count by phase", grows: true, http: "GET /executions:unfinished", command: "cancel stuck --all --dry-run"},
	{
		name: "group errors", grows: true, http: "GET /executions:errors?up_to=10000000", command: "redrive sync --all --dry-run",
		inGo: func(e *env) error { return errOf(e.s.ErrorGroups(e.ctx, chronos.Query{})) },
	},
}

// searches have no index, and find little. Five jobs keep the payload of an item for user3, and one has failed for it.
var searches = []call{
	search("search payloads", 5, chronos.Query{Payload: "user3@"}, "payload=user3@", "--payload-part user3@").growing(),
	search("search payloads of finished items", 0, chronos.Query{Job: "mail", Payload: "user3@"}, "job=mail&payload=user3@", "mail --payload-part user3@").growing(),
	search("search errors", 1, chronos.Query{Error: "user3@"}, "error=user3@", "--error-part user3@").growing(),
	search("search an error group", 0, chronos.Query{ErrorGroup: "refused"}, "error_group=refused", "--error refused").growing(),
	search("search owed work", 0, chronos.Query{Job: "mail", Owed: true}, "job=mail&owed=true", "mail --owed").growing(),
	search("search what never ran", 0, chronos.Query{NeverRan: true}, "never_ran=true", "--never-ran"),
	search("search expired work", 0, chronos.Query{Expired: new(true)}, "expired=true", "--expired").growing(),
	search("search kept steps", 0, chronos.Query{KeptSteps: true}, "kept_steps=true", "--kept-steps").growing(),
	search("search by origin", 0, chronos.Query{Origin: chronos.OriginBackfill}, "origin=backfill", "--origin backfill").growing(),
	{name: "search retries", grows: true, http: "GET /executions?awaits_retry=true"},
	{name: "search replaced items", grows: true, http: "GET /executions?replaced=true"},
	{name: "search by label", grows: true, http: "GET /executions?labels=rare", command: "runs --label rare"},
	{name: "search by node", grows: true, http: "GET /executions?node=gone", command: "runs --node gone"},
	{name: "search a name", grows: true, http: "GET /search?q=nobody"},
}

var overviews = []call{
	{name: "status", http: "GET /cluster", inGo: func(e *env) error { return errOf(e.s.Status(), nil) }},
	{name: "findings", grows: true, http: "GET /findings", command: "status", inGo: func(e *env) error { return errOf(e.s.Findings(e.ctx)) }},
	{name: "kinds", http: "GET /kinds", command: "kinds", inGo: func(e *env) error { return errOf(e.s.Kinds(e.ctx)) }},
	{name: "activity", http: "GET /activity", inGo: func(e *env) error { return errOf(e.s.Activity(e.ctx, chronos.ActivityQuery{})) }},
	{name: "largest groups", grows: true, http: "GET /groups", inGo: func(e *env) error { return errOf(e.s.Groups(e.ctx, chronos.GroupQuery{})) }},
	{name: "a group in all jobs", http: "GET /groups:jobs?group=customer-3", command: "why --all-jobs --group customer-3"},
	{name: "why, of a healthy job", grows: true, command: "why mail"},
	{name: "why, of a failing job", grows: true, command: "why sync"},
	{name: "why, of a backlog", grows: true, command: "why stuck"},
	{name: "why, of batches", grows: true, command: "why digest"},
	{name: "why, of waits", grows: true, command: "why approve"},
	{
		name: "simulate a year", grows: true, http: "POST /simulate", body: func(*env) any { return object{"to": time.Now().Add(year)} },
		inGo: func(e *env) error {
			return errOf(e.s.Simulate(e.ctx, reports("report", e.many), time.Now(), time.Now().Add(year)))
		},
	},
	{
		name: "back up", grows: true, http: "GET /backup", command: "backup {scratch}/{name}",
		inGo: func(e *env) error { return e.s.Backup(e.ctx, io.Discard) },
	},
}

// list returns the call that lists the executions of a query, which params and flags repeat.
func list(name string, q chronos.Query, params, flags string) call {
	method := "ALL"
	if q.Limit > 0 {
		method = "GET"
	}
	return call{
		name: name, http: method + " /executions?" + params, command: "runs " + flags,
		inGo: func(e *env) error { return errOf(length(e.s.Executions(e.ctx, q))) },
	}
}

// search is list with a check, in Go, of how many executions the query finds.
func search(name string, want int, q chronos.Query, params, flags string) call {
	c := list(name, q, params, flags)
	c.inGo = func(e *env) error { return exactly(want)(length(e.s.Executions(e.ctx, q))) }
	return c
}

func (c call) growing() call {
	c.grows = true
	return c
}

// choose sets env.id to the newest execution of a job.
func choose(job string) action {
	return func(e *env) error {
		for x, err := range e.s.Executions(e.ctx, chronos.Query{Job: job, Limit: 1}) {
			e.id = x.ID
			return err
		}
		return fmt.Errorf("job %s has no execution", job)
	}
}
