package chronoshttp

import (
	"net/http"
	"slices"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

var (
	headerKey   = param{name: "Idempotency-Key", kind: "string", doc: "makes the call idempotent: the same key for the same job has one effect; at most 256 bytes"}
	headerMatch = param{name: "If-Match", kind: "string", doc: "the ETag that was seen, which is the job's version in quotes: 412 if the job has another by now; *: there has to be one"}
	paramJob    = param{name: "job", kind: "string", doc: "only this job's"}
	paramKind   = param{name: "kind", kind: "string", doc: "only of this kind of work, as /kinds names it"}

	paramLabels = param{name: "labels", kind: "string", doc: "only jobs with these labels, as a selector in Kubernetes: env!=prod, team in (a,b), !old"}

	paramNewest      = param{name: "limit", kind: "integer", doc: "only the newest so many; by default all. A call changes at most 1000000 executions, and answers 400 if it selects more; split it with this parameter"}
	paramAwaitsRetry = param{name: "awaits_retry", kind: "boolean", doc: "true: only those that wait for the time of a retry, which executions:retry starts"}

	// paramsOfJobs select jobs (jobFilter).
	paramsOfJobs = []param{
		{name: "label", kind: "string", many: true, doc: "key=value; only jobs that have all of them"},
		paramLabels, paramKind,
		{name: "q", kind: "string", doc: "only jobs with this text in their ID or description, in any case"},
		{name: "handler", kind: "string", doc: "only jobs of this handler"},
		{name: "paused", kind: "boolean", doc: "only jobs that are paused, or are not"},
		{name: "paused_groups", kind: "boolean", doc: "only jobs that have paused groups, or have none"},
		{name: "failing", kind: "boolean", doc: "only jobs that are failing (state.failing), or are not"},
		{name: "overdue", kind: "boolean", doc: "only jobs that have not succeeded in time (succeed_within), or have"},
		{name: "unfinished", kind: "boolean", doc: "only jobs that have unfinished executions, or have none"},
	}

	// paramsOfExecutions select executions (executionQuery).
	paramsOfExecutions = []param{
		paramJob, paramLabels, paramKind,
		{name: "id", kind: "string", doc: "only the execution with this ID"},
		paramAwaitedBy,
		{name: "group", kind: "string", doc: "only triggers of this group"},
		{name: "key", kind: "string", doc: "only triggers with this idempotency key"},
		{name: "status", kind: "string", many: true, enum: chronos.Status(""), doc: "only with one of these"},
		{name: "stage", kind: "string", enum: chronos.Stage(""), doc: "only in this stage"},
		{name: "error_group", kind: "string", doc: "only with this pattern of executions:errors, or with an error like this one"},
		{name: "error", kind: "string", doc: "only with this text in their error, in any case"},
		paramPayloadText,
		{name: "origin", kind: "string", enum: chronos.Origin(""), doc: "only what came from there"},
		{name: "from", kind: "time", doc: "due at this time or later"},
		{name: "to", kind: "time", doc: "due at this time or earlier"},
		{name: "ended_from", kind: "time", doc: "ended at this time or later"},
		{name: "ended_to", kind: "time", doc: "ended at this time or earlier"},
		{name: "replaced", kind: "boolean", doc: "only those that a trigger with replace has followed, or only the others; executions:redrive runs only the others"},
		paramAwaitsRetry, paramPhase, paramNeverRan, paramOwed, paramWanted, paramExpired, paramKeptSteps,
		{name: "dismissed", kind: "boolean", doc: "only those that somebody has dismissed, or only the others, which is the default of executions:redrive"},
	}
	paramsOfBulkCalls = slices.Concat(paramsOfExecutions, []param{paramNewest, paramNote})
)

// routes are all operations of the API.
var routes = slices.Concat(jobRoutes, kindRoutes, groupRoutes, allJobsPauseRoutes, groupScheduleRoutes, eraseRoutes, versionRoutes, executionRoutes, signalRoutes, memberRoutes, levelRoutes, searchRoutes, notableRoutes, findingRoutes, holdRoutes, payloadCheckRoutes, otherRoutes)

var jobRoutes = []route{
	{
		method: "GET", path: base + "/jobs", action: ActionRead, name: "listJobs", doc: "List jobs, by ID", status: http.StatusOK, result: apijson.Jobs{}, run: listJobs,
		query: slices.Concat(paramsOfJobs, []param{paramFold, paramLimit, paramCursor, paramSync}),
	},
	{
		method: "GET", path: base + "/jobs:summary", action: ActionRead, name: "summarizeJobs", doc: "Count jobs by state, and list those that fail",
		status: http.StatusOK, result: apijson.Summary{}, run: summarizeJobs, query: slices.Concat(paramsOfJobs, []param{paramJobBound, paramLimit, paramSync}),
	},
	{
		method: "GET", path: base + "/jobs:scheduled", action: ActionRead, name: "listScheduledJobs", status: http.StatusOK, result: apijson.ScheduledJobs{}, run: listScheduledJobs,
		doc:   "List the jobs that run by a schedule, with their last runs. The effort is bounded: it reads at most 1000 jobs, and leaves out the largest kinds of work and all with more than 50 jobs",
		query: []param{paramFirst, paramLimit, paramSync},
	},
	{
		method: "GET", path: base + "/jobs/{id}", action: ActionRead, name: "getJob", doc: "Read a job", status: http.StatusOK, result: apijson.Job{}, run: getJob,
		query: []param{paramSync},
	},
	{
		method: "PUT", path: base + "/jobs/{id}", action: ActionPut, name: "putJob", doc: "Create a job, or replace its definition; an unchanged one makes no new version",
		body: apijson.Put{}, status: http.StatusOK, result: apijson.Job{}, run: putJob,
		header: []param{
			headerMatch, headerRequestID, headerPosition,
			{name: "If-None-Match", kind: "string", doc: "*: 412 if there is such a job"},
		},
	},
	{
		method: "DELETE", path: base + "/jobs/{id}", action: ActionDelete, name: "deleteJob", doc: "Delete a job; its history stays as long as retention keeps it",
		query:  []param{{name: "drop_triggers", kind: "boolean", doc: "cancel triggers that wait for their time, and remove the schedules of groups; without it, 409 while there are any"}},
		header: []param{headerMatch, headerRequestID, headerPosition}, status: http.StatusNoContent, run: deleteJob,
	},
	{
		method: "POST", path: base + "/jobs/{id}:pause", action: ActionPause, name: "pauseJob", doc: "Stop a job's schedule and hold its reminders, until somebody resumes it or until a given time", body: apijson.Note{}, empty: true,
		status: http.StatusOK, result: apijson.Job{}, run: pauseJob,
	},
	{
		method: "POST", path: base + "/jobs/{id}:skip", action: ActionPause, name: "skipRun", doc: "Skip a job's next run", body: apijson.Skip{},
		status: http.StatusOK, result: apijson.Job{}, run: skipRun,
	},
	{
		method: "POST", path: base + "/jobs/{id}:unskip", action: ActionResume, name: "unskipRun", doc: "Take back the skip of a job's next run; 409 if the job is paused", body: apijson.Skip{},
		status: http.StatusOK, result: apijson.Job{}, run: unskipRun,
	},
	{
		method: "POST", path: base + "/jobs/{id}:resume", action: ActionResume, name: "resumeJob", doc: "Let a job's schedule go on, from now",
		status: http.StatusOK, result: apijson.Job{}, run: resumeJob, query: []param{paramPauseTag},
	},
	{
		method: "POST", path: base + "/jobs/{id}:trigger", action: ActionTrigger, name: "triggerJob", doc: "Run a job now, outside its schedule; the status of the answer may be skipped",
		query: []param{paramWait}, header: []param{headerKey, headerRepeating, headerRequestID}, body: apijson.Trigger{}, triggers: true, empty: true, status: http.StatusAccepted, result: apijson.Execution{}, run: triggerJob,
	},
	{
		method: "POST", path: base + "/jobs/{id}:trigger-all", action: ActionTrigger, name: "triggerAll", doc: "Store many triggers of a job, in order",
		query: []param{paramWait}, header: []param{headerRepeating, headerRequestID}, body: apijson.Triggers{}, triggers: true, status: http.StatusAccepted, result: apijson.Triggered{}, run: triggerAll,
	},
	{
		method: "POST", path: base + "/jobs/{id}:backfill", action: ActionBackfill, name: "backfillJob", doc: "Make executions for the due times of a range of the past: at most 1000, or 100000 with the overlap policy queue",
		header: []param{headerKey}, body: apijson.Backfill{}, status: http.StatusAccepted, result: apijson.Backfilled{}, run: backfillJob,
	},
	{
		method: "GET", path: base + "/jobs/{id}:backfills", action: ActionRead, name: "listBackfills", doc: "List a job's newest backfills, and how their executions have ended",
		status: http.StatusOK, result: apijson.Backfills{}, run: listBackfills, query: []param{paramSync},
	},
	{
		method: "POST", path: base + "/jobs/{id}:cancel-backfill", action: ActionCancel, name: "cancelBackfill", doc: "Cancel the executions of a backfill that have not started",
		body: apijson.CancelBackfill{}, status: http.StatusOK, result: apijson.CanceledBackfill{}, run: cancelBackfill, query: []param{paramNote},
	},
	{
		method: "GET", path: base + "/jobs/{id}:next", action: ActionRead, name: "nextDue", doc: "When a job is due next by its schedule, and its first waiting triggers", status: http.StatusOK, result: apijson.Next{}, run: nextDue,
		query: []param{
			{name: "limit", kind: "integer", doc: "how many due times at most; 1 to 1000, by default 10"},
			{name: "from", kind: "time", doc: "after this time; by default now"},
			paramSync,
		},
	},
}

var kindRoutes = []route{
	{
		method: "GET", path: base + "/kinds", action: ActionRead, name: "listKinds", status: http.StatusOK, result: apijson.Kinds{}, run: listKinds, query: []param{paramSync},
		doc: "List the kinds of work, with their backlogs and counts; the caller must be allowed to read all jobs. 409 while Chronos is still counting, after an upgrade or a restore",
	},
	{
		method: "GET", path: base + "/activity", action: ActionRead, name: "listActivity", status: http.StatusOK, result: apijson.Periods{}, run: listActivity,
		doc: "Count outcomes, backlog and times for each step of a period; the caller must be allowed to read all jobs. 409 while Chronos is still counting, after an upgrade or a restore",
		query: []param{
			paramKind,
			{name: "last", kind: "string", doc: "how far back, such as 24h; at most 168h, by default 1h"},
			{name: "step", kind: "string", doc: "whole minutes if last is at most 24h, else whole hours; by default one. The value of last gives one sum"},
			paramSync,
		},
	},
}

var groupRoutes = []route{
	{
		method: "GET", path: base + "/groups", action: ActionRead, name: "listGroups", doc: "List the largest or the oldest groups in which executions wait, each with the execution that blocks it",
		status: http.StatusOK, result: apijson.WaitingGroups{}, run: listGroups,
		query: []param{paramJob, paramKind, {name: "oldest", kind: "boolean", doc: "true: the oldest first; by default the largest"}, paramPreviews, paramLimit, paramSync},
	},
	{
		method: "GET", path: base + "/groups:jobs", action: ActionRead, name: "listGroupJobs", status: http.StatusOK, result: apijson.GroupJobs{}, run: listGroupJobs,
		doc:   "List the jobs in which one group has a schedule, a pause, unfinished executions or failures: what :end-group would end in each. Each page reads all those executions",
		query: []param{{name: "group", kind: "string", doc: "its name; required"}, paramHistory, paramJob, paramPayloads, paramLimit, paramCursor, paramSync},
	},
	{
		method: "GET", path: base + "/jobs/{id}:paused-groups", action: ActionRead, name: "listPausedGroups", doc: "List a job's paused groups, by name, and the failures that have paused them",
		status: http.StatusOK, result: apijson.PausedGroups{}, run: listPausedGroups,
		query: []param{{name: "group", kind: "string", doc: "only this one, if it is paused"}, paramLimit, paramCursor, paramSync},
	},
	{
		method: "POST", path: base + "/jobs/{id}:pause-group", action: ActionPause, name: "pauseGroup", doc: "Hold the retries and later triggers of one group, until somebody resumes it",
		body: apijson.PauseGroup{}, status: http.StatusOK, result: apijson.Job{}, run: pauseGroup,
	},
	{
		method: "POST", path: base + "/jobs/{id}:resume-group", action: ActionResume, name: "resumeGroup", doc: "Let a paused group go on; an execution whose failure has paused it stays failed",
		body: apijson.Group{}, status: http.StatusOK, result: apijson.Job{}, run: resumeGroup,
	},
	{
		method: "POST", path: base + "/jobs/{id}:cancel-group", action: ActionCancel, name: "cancelGroup", doc: "Cancel the unfinished executions of one group, and its rows in an outbox; a paused group stays paused",
		body: apijson.Group{}, status: http.StatusOK, result: apijson.Changed{}, run: cancelGroup, query: []param{paramNote}, header: []param{headerRequestID, headerPosition},
	},
	{
		method: "POST", path: base + "/jobs/{id}:end-group", action: ActionCancel, name: "endGroup", status: http.StatusNoContent, run: endGroup,
		doc: "End a group, such as a customer who leaves: remove its schedule, cancel its unfinished executions, dismiss its failures and owed work, and end its pause. " +
			"History and keys stay, and the calls of AfterFailure for earlier failures go on. It also needs the actions redrive and resume. After an error, repeat it",
		body: apijson.Group{}, query: []param{paramNote}, header: []param{headerRequestID},
	},
}

var versionRoutes = []route{
	{
		method: "GET", path: base + "/jobs/{id}:versions", action: ActionRead, name: "listVersions", doc: "List the definitions that a job had, newest first, also of a deleted one",
		status: http.StatusOK, result: apijson.Versions{}, run: listVersions, query: []param{paramLimit, paramCursor, paramSync},
	},
	{
		method: "GET", path: base + "/jobs/{id}:diff", action: ActionRead, name: "diffVersions", doc: "Compare two versions of a job, field by field",
		status: http.StatusOK, result: apijson.Diff{}, run: diffVersions,
		query: []param{
			{name: "from", kind: "integer", doc: "the version before; required"},
			{name: "to", kind: "integer", doc: "the version after; required"},
			paramSync,
		},
	},
	{
		method: "POST", path: base + "/jobs/{id}:rollback", action: ActionRollback, name: "rollbackJob", doc: "Make a new version with the definition of an earlier one",
		body: apijson.Rollback{}, status: http.StatusOK, result: apijson.Job{}, run: rollbackJob, header: []param{headerMatch},
	},
}

var executionRoutes = []route{
	{
		method: "GET", path: base + "/executions", action: ActionRead, name: "listExecutions", doc: "List the ledger of one job, or of all, newest due time first",
		status: http.StatusOK, result: apijson.Executions{}, run: listExecutions,
		query: slices.Concat(paramsOfExecutions, []param{{name: "node", kind: "string", doc: "only what this node ran last"}, paramAmong, paramPreviews, paramLimit, paramCursor, paramSync}),
	},
	{
		method: "GET", path: base + "/executions:counts", action: ActionRead, name: "countExecutions", doc: "Count executions by stage; ended_from and ended_to do not apply to the unfinished stages",
		status: http.StatusOK, result: apijson.Counts{}, run: countExecutions, query: slices.Concat(paramsOfExecutions, []param{paramAmong, paramBound, paramSync}),
	},
	{
		method: "GET", path: base + "/executions:unfinished", action: ActionRead, name: "countUnfinished", doc: "Count unfinished executions by phase: what executions:cancel, or the deletion of a job, would cancel",
		status: http.StatusOK, result: apijson.Unfinished{}, run: countUnfinished, query: slices.Concat(paramsOfExecutions, []param{paramNewest, paramSync}),
	},
	{
		method: "GET", path: base + "/executions:never-ran", action: ActionRead, name: "countNeverRan", doc: "Count what executions:redrive runs with never_ran=true and the same parameters. One record can stand for many due times, and executions:counts counts only the records",
		status: http.StatusOK, result: apijson.NeverRan{}, run: countNeverRan, query: slices.Concat(paramsOfExecutions, []param{paramAmong, paramBound, paramSync}),
	},
	{
		method: "GET", path: base + "/executions:errors", action: ActionRead, name: "listErrorGroups", doc: "Group executions by their errors; by default those in the stage failed",
		status: http.StatusOK, result: apijson.ErrorGroups{}, run: listErrorGroups, query: slices.Concat(paramsOfExecutions, []param{paramBound, paramLimit, paramSync}),
	},
	{
		method: "POST", path: base + "/executions:cancel", action: ActionCancel, name: "cancelExecutions", doc: "Cancel the unfinished executions that the parameters select; at least one has to select, and none may be empty",
		status: http.StatusOK, result: apijson.Changed{}, run: cancelExecutions, query: paramsOfBulkCalls, header: []param{headerRequestID, headerPosition},
	},
	{
		method: "POST", path: base + "/executions:redrive", action: ActionRedrive, name: "redriveExecutions", doc: "Run the unsuccessful executions again that the parameters select; at least one has to select, and none may be empty. Canceled and terminated ones run only if status or id names them, and expired ones only with expired=true or id",
		status: http.StatusOK, result: apijson.Changed{}, run: redriveExecutions, query: slices.Concat(paramsOfBulkCalls, []param{paramFailedSteps}),
	},
	{
		method: "POST", path: base + "/executions:retry", action: ActionRedrive, name: "retryExecutions", doc: "End the delay of the executions that wait for a retry and that the parameters select; at least one has to select, and none may be empty",
		status: http.StatusOK, result: apijson.Changed{}, run: retryExecutions, query: paramsOfBulkCalls,
	},
	{
		method: "POST", path: base + "/executions:dismiss", action: ActionRedrive, name: "dismissExecutions", doc: "Note that the failed, timed out, lost, skipped, missed and dropped executions that the parameters select need no repair; at least one has to select, and none may be empty",
		status: http.StatusOK, result: apijson.Changed{}, run: dismissExecutions, query: paramsOfBulkCalls,
	},
	{
		method: "GET", path: base + "/executions/{id}:payload", action: ActionPayload, name: "getPayload", doc: "Read the payload of a trigger, while it is kept; only if the program allows that",
		status: http.StatusOK, result: apijson.Payload{}, run: getPayload, query: []param{paramSync},
	},
	{
		method: "GET", path: base + "/executions/{id}", action: ActionRead, name: "getExecution", doc: "Read an execution, its output and stack included",
		status: http.StatusOK, result: apijson.Execution{}, run: awaitExecution, query: []param{paramSync, paramWait},
	},
	{
		method: "GET", path: base + "/executions/{id}:parents", action: ActionRead, name: "listParents", doc: "List the executions that an execution follows, oldest first",
		status: http.StatusOK, result: apijson.Parents{}, run: listParents, query: []param{paramLimit, paramCursor, paramSync},
	},
	{
		method: "GET", path: base + "/executions/{id}:followers", action: ActionRead, name: "listFollowers", doc: "List the executions that the end of an execution has caused, by job",
		status: http.StatusOK, result: apijson.Followers{}, run: listFollowers, query: []param{paramLimit, paramCursor, paramSync},
	},
	{
		method: "POST", path: base + "/executions/{id}:cancel", action: ActionCancel, name: "cancelExecution", doc: "Ask an execution to end",
		status: http.StatusOK, result: apijson.Execution{}, run: cancelExecution,
		query: []param{{name: "unless_started", kind: "boolean", doc: "409 if it has started: for a trigger that waits for its time"}},
	},
	{
		method: "POST", path: base + "/executions/{id}:move", action: ActionTrigger, name: "moveTrigger", doc: "Run a trigger at another time; 409 if it has started",
		body: apijson.Move{}, status: http.StatusOK, result: apijson.Execution{}, run: moveTrigger,
	},
	{
		method: "POST", path: base + "/executions/{id}:terminate", action: ActionTerminate, name: "terminateExecution", doc: "End an execution in the ledger, whether or not its handler respects that",
		status: http.StatusOK, result: apijson.Execution{}, run: terminateExecution,
	},
	{
		method: "POST", path: base + "/executions/{id}:redrive", action: ActionRedrive, name: "redriveExecution", doc: "Give an execution that ended without success a new round of attempts, or run the due times of a record that never ran; the answer is then the first of them",
		body: apijson.Redrive{}, empty: true, status: http.StatusOK, result: apijson.Execution{}, run: redriveExecution,
	},
	{
		method: "POST", path: base + "/executions/{id}:retry", action: ActionRedrive, name: "retryExecution", doc: "End the delay of an execution that waits for a retry; 409 if it does not",
		status: http.StatusOK, result: apijson.Execution{}, run: retryExecution,
	},
	{
		method: "POST", path: base + "/executions/{id}:dismiss", action: ActionRedrive, name: "dismissExecution", doc: "Note that an execution needs no repair; 409 unless it has failed or was left out",
		status: http.StatusOK, result: apijson.Execution{}, run: dismissExecution,
	},
}

var otherRoutes = []route{
	{
		method: "POST", path: base + "/simulate", action: ActionRead, name: "simulate", doc: "What would be due in a window, and the load over time; changes nothing",
		body: apijson.Simulate{}, empty: true, status: http.StatusOK, result: apijson.Simulation{}, run: simulate,
	},
	{
		method: "POST", path: base + "/schedules:preview", action: ActionRead, name: "previewSchedule", doc: "Describe a schedule, list its next due times, and warn of likely mistakes; changes nothing",
		body: apijson.Schedule{}, status: http.StatusOK, result: apijson.SchedulePreview{}, run: previewSchedule,
		query: []param{
			{name: "job", kind: "string", doc: "the ID from which H gets its values; the job need not exist"},
			{name: "group", kind: "string", doc: "with job: preview what :reschedule stores for this group; 404 if it has no schedule"},
			{name: "drop", kind: "string", many: true, doc: "with group: as in the body of :reschedule"},
			{name: "limit", kind: "integer", doc: "how many due times at most; 1 to 1000, by default 5"},
		},
	},
	{
		method: "GET", path: base + "/changes", action: ActionRead, name: "listChanges", doc: "List who changed, deleted, paused and resumed jobs, newest first",
		status: http.StatusOK, result: apijson.Changes{}, run: listChanges, query: []param{paramJob, paramLimit, paramCursor, paramSync},
	},
	{
		method: "GET", path: base + "/cluster", action: ActionRead, name: "getCluster", doc: "How the scheduler stands, as the node that answers knows it",
		status: http.StatusOK, result: apijson.Cluster{}, run: clusterStatus,
	},
	{
		method: "GET", path: base + "/session", action: ActionRead, name: "getSession", doc: "Who asks, and what they may do", status: http.StatusOK, result: sessionJSON{}, run: session,
	},
	{
		method: "GET", path: base + "/events", action: ActionRead, name: "streamEvents", status: http.StatusOK, media: "text/event-stream", result: apijson.Event{}, run: streamEvents,
		doc: "Server-sent events from now on: one for each committed change (the name of the event is its kind), status when the cluster has changed, beat when there was nothing for a while, " +
			"and reset when events are missing, after which the reader has to read anew what it shows. With Last-Event-ID, the stream continues after that event. " +
			"No event marks the change from pending to running, or the pause of a group",
		query:  []param{paramJob, {name: "after", kind: "string", doc: "like Last-Event-ID, for callers that cannot set headers"}},
		header: []param{{name: "Last-Event-ID", kind: "string", doc: "the ID of the last event that was seen; browsers send it when they connect again"}},
	},
	{
		method: "GET", path: base + "/backup", action: ActionBackup, name: "getBackup", status: http.StatusOK, media: "application/octet-stream", result: []byte(nil), run: sendBackup,
		doc: "A backup for Scheduler.Restore, with the secrets of webhooks; only if the program allows that. If the connection ends early, it is not complete. " +
			"503 if the answering node has no leader",
		query: []param{paramOwnState},
	},
	{
		method: "GET", path: base + "/backups", action: ActionRead, name: "listBackups", status: http.StatusOK, result: apijson.StoredBackups{}, run: listBackups,
		doc: "List the automatic backups in the scheduler's store; the caller must be allowed to read all jobs",
	},
	{
		method: "GET", path: base + "/openapi.json", action: ActionRead, name: "getOpenAPI", doc: "This file", status: http.StatusOK, result: map[string]any{}, run: openAPI,
	},
}
