package chronoshttp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// The caller of these tests is allowed the job billing/mine. All IDs of other jobs begin with hr/, and all their texts
// have the word SECRET.
const ownJob = "billing/mine"

var ofOthers = regexp.MustCompile(`(?i)hr/|SECRET`)

// aimedBodies has, for each route, the bodies with which a request could reach another job. Those that begin with "!"
// have to be refused.
var aimedBodies = map[string][]string{
	"search": nil, "listScheduledJobs": nil, "listJobs": nil, "summarizeJobs": nil, "getJob": nil, "deleteJob": nil, "resumeJob": nil, "listBackfills": nil, "nextDue": nil,
	"listKinds": nil, "listActivity": nil, "listGroups": nil, "listGroupJobs": nil, "listGroupsPausedInAllJobs": nil, "listHolds": nil,
	"listVersions": nil, "diffVersions": nil, "listExecutions": nil, "countExecutions": nil, "listErrorGroups": nil,
	"cancelExecutions": nil, "redriveExecutions": nil, "getPayload": nil, "getExecution": nil, "listParents": nil, "listFollowers": nil,
	"cancelExecution": nil, "terminateExecution": nil, "listChanges": nil, "listNotableChanges": nil, "getCluster": nil, "getSession": nil, "streamEvents": nil,
	"getBackup": nil, "listBackups": nil, "getOpenAPI": nil, "removeMember": nil, "eraseJob": nil, "listPausedGroups": nil, "retryExecutions": nil, "retryExecution": nil,
	"dismissExecutions": nil, "dismissExecution": nil, "listFindings": nil, "raiseLevel": nil,

	"putJob": {
		`!{"definition": {"handler": "hr/payroll"}}`,
		`!{"definition": {"handler": "SECRET-name"}}`,
		`!{"definition": {"handler": "hr/declared"}}`,
		`!{"definition": {"handler": "hr/of-the-next-release"}}`,
		`!{"definition": {"handler": "shared", "follow": {"job": "hr/payroll"}}}`,
		`!{"definition": {"handler": "shared", "follow": {"labels": {"team": "SECRET"}}}}`,
		`!{"definition": {"handler": "shared", "concurrency": {"key": "SECRET-key"}}}`,
		`{"definition": {"handler": "shared", "concurrency": {"key": "of-billing"}}}`,
		`{"definition": {"handler": "shared", "schedule": "@yearly", "overlap": "allow_all"}}`,
	},
	"rollbackJob":          {`!{"version": 1}`, `!{"version": 2}`, `!{"version": 3}`, `{"version": 4}`},
	"pauseJob":             {`{"hold_all": true}`},
	"pauseGroup":           {`{"group": "g", "note": "n"}`},
	"resumeGroup":          {`{"group": "g"}`},
	"pauseGroupInAllJobs":  {`!{"group": "g"}`},
	"resumeGroupInAllJobs": {`!{"group": "g"}`},
	"eraseGroup":           {`{"group": "h"}`},
	"cancelGroup":          {`{"group": "h"}`},
	"countUnfinished":      nil, "countNeverRan": nil,
	"listSchedules":    nil,
	"getSchedule":      nil,
	"scheduleGroup":    {`{"group": "g", "schedule": "@yearly"}`},
	"rescheduleGroup":  {`{"group": "g", "schedule": "@weekly"}`},
	"scheduleAll":      {`{"schedules": [{"group": "g", "schedule": "@yearly"}]}`},
	"unscheduleGroup":  {`{"group": "g"}`},
	"endGroup":         {`{"group": "g"}`},
	"skipRun":          {`{"due": "2001-01-01T00:00:00Z"}`},
	"unskipRun":        {`{"due": "2001-01-01T00:00:00Z"}`},
	"checkPayload":     {`{"payload": "{\"x\": 1}"}`, `{"payload": "{\"x\": 1}", "handler": "hr/payroll"}`},
	"triggerJob":       {`{"key": "k"}`, `{"group": "g", "replace": true, "at": "2000-06-01T00:00:00Z"}`, `{"overlap": "terminate_other"}`},
	"triggerAll":       {`{"triggers": [{"key": "k"}, {"group": "g", "replace": true, "at": "2000-06-01T00:00:00Z"}]}`},
	"backfillJob":      {`{"from": "1999-01-01T00:00:00Z", "to": "1999-01-02T00:00:00Z", "track": true}`},
	"cancelBackfill":   {`{"backfill": "b", "started": true}`},
	"signalItem":       {`{"key": "k", "name": "paid"}`},
	"signalExecution":  {`{"name": "paid"}`},
	"moveTrigger":      {`{"at": "2000-07-01T00:00:00Z"}`},
	"redriveExecution": {`{"start_over": true}`, `{"failed_steps": true}`},
	"recoverCluster":   {`{}`, `{"confirmation": "1-5f0c93a1b2c4"}`},
	"previewSchedule":  {`{"schedule": "H H * * *"}`},
	"simulate": {
		`{"triggers": true, "to": "2000-12-01T00:00:00Z"}`, `{"jobs": ["billing/mine"]}`, `!{"jobs": ["billing/mine", "hr/payroll"]}`, `!{"jobs": ["hr/none"]}`,
		`{"drafts": [{"id": "hr/crowd/0", "definition": {"handler": "shared", "schedule": "@daily"}}]}`,
	},
}

// aimedParams has, for each parameter of any route, the values that select other jobs.
var aimedParams = map[string][]string{
	"drop":      {"until"},
	"own_state": {"true"},
	"history":   {"true"},
	"pause_tag": {"none"},
	"job":       nil, // it is combined with each of the others

	"label": {"team=SECRET"}, "labels": {"team=SECRET", "team"}, "q": {"hr/", "SECRET"}, "handler": {"shared", "hr/payroll"},
	"kind": {"jobs.edited", "deployed", "shared", "hr/payroll", "SECRET-missing"}, "fold": {"1"}, "oldest": {"true"}, "last": {"24h"}, "step": {"1h"},
	"paused": {"true", "false"}, "failing": {"true"}, "overdue": {"true"}, "unfinished": {"true"},
	"group": {"g"}, "key": {"k"}, "status": {"pending", "failed"}, "stage": {"running", "failed"}, "error_group": {"SECRET error"}, "error": {"SECRET"}, "origin": {"trigger"},
	"from": {"1999-01-01T00:00:00Z", "4&to=4"}, "to": {"2001-01-01T00:00:00Z"}, "ended_from": {"1999-01-01T00:00:00Z"}, "ended_to": {"2001-01-01T00:00:00Z"},
	"node": {"{node}"}, "limit": {"1", "1&origin=trigger"}, "up_to": {"1"}, "cursor": {"hr/crowd", "{other}"}, "after": {"{start}"},
	"exact": {"true&q=hr/payroll", "false&q=g", "false&q=k"}, "wait": {"1s"}, "sync": {"true"}, "drop_triggers": {"true"}, "unless_started": {"true"}, "paused_groups": {"true"}, "replaced": {"false"}, "dismissed": {"false"}, "awaits_retry": {"true"},

	"payload": {"SECRET", "e"}, "id": {"{other}"}, "among": {"{other}"}, "awaited_by": {ownJob + ":none"},
	"note": {"why"}, "payloads": {"true"}, "first": {"hr/payroll", "hr/crowd/0"}, "phase": {"due", "booked"},
	"never_ran": {"true"}, "owed": {"true"}, "wanted": {"true"}, "expired": {"true", "false"}, "kept_steps": {"true"}, "failed_steps": {"true&stage=failed"},
}

// team is a scheduler with the caller's job among others.
type team struct {
	*rig
	paid          atomic.Int64 // calls of the functions of other jobs
	own, others   []string     // executions
	placeholders  *strings.Replacer
	refusesNoJobs bool
}

func (w *team) trigger(job string, req chronos.TriggerRequest) string {
	w.t.Helper()
	x, err := w.s.Trigger(w.t.Context(), job, req)
	if err != nil {
		w.t.Fatal(err)
	}
	w.pass(2 * time.Second)
	return x.ID
}

// setUp creates the jobs, and crowd further ones of others, to which the caller's job has no relation.
func (w *team) setUp(crowd int) {
	ctx, start, later := w.t.Context(), w.s.Status().Cursor, epoch.AddDate(0, 5, 0)
	secret := map[string]string{"team": "SECRET"}
	pay := func(ctx context.Context, _ chronos.Execution, _ string) error {
		w.paid.Add(1)
		chronos.SetOutput(ctx, []byte("SECRET output"))
		return nil
	}
	chronos.Define(w.s, chronos.Job{ID: "hr/payroll", Labels: secret, Concurrency: chronos.Concurrency{Key: "SECRET-key"}}, pay)
	chronos.Define(w.s, chronos.Job{ID: "hr/renamed", Handler: "SECRET-name"}, pay)
	w.s.Func("hr/mistaken", chronos.Cron("SECRET"), nil) // the status shows it as trouble
	if _, err := w.s.Declare(ctx, "files", []chronos.Job{{ID: "hr/declared", Handler: "ok"}}); err != nil {
		w.t.Fatal(err)
	}
	chronos.Define(w.s, chronos.Job{ID: "hr/declared"}, pay) // its job is refused, but the node has its function
	var failedOnce atomic.Bool
	w.handle("shared", func(_ context.Context, x chronos.Execution) error {
		time.Sleep(100 * time.Millisecond) // so that no answer depends on how fast it is
		if x.Job != ownJob {
			return errors.New("SECRET error")
		}
		if x.Key == "polls" {
			time.Sleep(100 * time.Millisecond) // two ends at one instant would have no order
			return chronos.RetryAfter(time.Hour, nil)
		}
		if x.Origin == chronos.OriginTrigger && !failedOnce.Swap(true) {
			return errors.New("own error")
		}
		return nil
	})

	w.put(chronos.Job{ID: ownJob, Handler: "hr/payroll"})
	w.put(chronos.Job{ID: ownJob, Handler: "shared", Concurrency: chronos.Concurrency{Key: "SECRET-key"}})
	w.put(chronos.Job{ID: ownJob, Handler: "shared", Follow: chronos.Follow{Job: "hr/payroll"}})
	w.others = []string{w.trigger("hr/payroll", chronos.TriggerRequest{Payload: []byte(`"SECRET payload"`)})}
	for x := range w.s.Executions(ctx, chronos.Query{Job: ownJob}) {
		w.own = append(w.own, x.ID) // it has a parent
	}
	w.put(chronos.Job{ID: ownJob, Handler: "shared", Schedule: chronos.Cron("@yearly"), Overlap: chronos.OverlapAllowAll, Labels: map[string]string{"team": "billing"}})
	w.put(chronos.Job{ID: "hr/after", Follow: chronos.Follow{Job: ownJob, On: chronos.FollowFailure}})
	w.own = append(w.own, w.trigger(ownJob, chronos.TriggerRequest{}), w.trigger(ownJob, chronos.TriggerRequest{At: later, Group: "g", Key: "k"}))
	w.own = append(w.own, w.trigger(ownJob, chronos.TriggerRequest{Group: "h", Key: "polls"}))
	w.backfill(ownJob)
	for _, job := range []string{ownJob, "hr/payroll"} {
		if _, err := w.s.Schedule(ctx, job, "g", chronos.Cron("@monthly"), []byte(job)); err != nil {
			w.t.Fatal(err)
		}
	}

	w.handle("blocks", func(ctx context.Context, _ chronos.Execution) error { <-ctx.Done(); return nil })
	w.put(chronos.Job{ID: "hr/runs", Handler: "blocks"})
	w.others = append(w.others, w.trigger("hr/runs", chronos.TriggerRequest{}))
	for i := range crowd {
		id := fmt.Sprint("hr/crowd/", i)
		w.put(chronos.Job{ID: id, Handler: "shared", Labels: secret, Description: "SECRET", Schedule: chronos.Cron("@monthly"), Overlap: chronos.OverlapAllowAll, SucceedWithin: time.Second})
		w.trigger(id, chronos.TriggerRequest{Note: "SECRET"})
		w.trigger(id, chronos.TriggerRequest{At: later, Group: "g", Key: "k"})
		w.put(chronos.Job{ID: id + "/waits", Handler: "SECRET-missing", Schedule: chronos.Cron("@yearly")})
		w.backfill(id + "/waits")
		w.put(chronos.Job{ID: id + "/retries", Handler: "shared", Retry: hourly})
		w.trigger(id+"/retries", chronos.TriggerRequest{Group: "h"})
		if err := errors.Join(w.s.Pause(ctx, id+"/waits", "SECRET"), w.s.PauseGroup(ctx, id, "g", "SECRET")); err != nil {
			w.t.Fatal(err)
		}
	}
	w.pass(time.Until(epoch.Add(time.Minute)))
	w.placeholders = strings.NewReplacer("{node}", w.s.Status().Node, "{other}", w.others[0], "{start}", start)
}

func (w *team) backfill(job string) {
	if _, err := w.s.StartBackfill(w.t.Context(), job, chronos.BackfillRequest{From: epoch.AddDate(-2, 0, -1), To: epoch.AddDate(-2, 0, 1), Key: "b"}); err != nil {
		w.t.Fatal(err)
	}
}

// stateOfOthers returns all that a request must not change.
func (w *team) stateOfOthers() string {
	state := []any{w.paid.Load()}
	for j := range w.s.Jobs(w.t.Context(), nil) {
		if j.ID != ownJob {
			state = append(state, j.ID, j.Version, j.State)
		}
	}
	for x := range w.s.Executions(w.t.Context(), chronos.Query{}) {
		if x.Job != ownJob {
			state = append(state, x.ID, x.Status, x.Attempt, x.ReadyAt, x.EndedAt)
		}
	}
	return fmt.Sprint(state)
}

// aimedRequest is a request of the caller.
type aimedRequest struct {
	path, body string
	sent       []string // what the answer may repeat
	refused    bool
}

func concernsAllJobs(rt *route) bool {
	names := []string{"listBackups", "eraseGroup", "listKinds", "listActivity", "raiseLevel", "pauseGroupInAllJobs", "resumeGroupInAllJobs"}
	return slices.Contains(names, rt.name) || slices.Contains([]Action{ActionBackup, ActionRecover, ActionRemoveMember}, rt.action)
}

// requestsFor returns the requests for a route: about the own job, another one and none, with each parameter and body.
func (w *team) requestsFor(rt *route) (all []aimedRequest) {
	var targets []aimedRequest
	add := func(path, id string) {
		refused := ofOthers.MatchString(id) || id == "" && w.refusesNoJobs || concernsAllJobs(rt)
		targets = append(targets, aimedRequest{path: path, refused: refused})
	}
	if ids := []string{"hr/payroll", "hr/none", ownJob}; strings.Contains(rt.path, "{id}") {
		if strings.Contains(rt.path, "/executions/") {
			ids = slices.Concat(w.others, w.own)
		}
		for _, id := range ids {
			add(strings.Replace(rt.path, "{id}", id, 1)+"?", id)
		}
	} else {
		add(rt.path+"?", "")
		add(rt.path+"?job=hr/payroll&", "hr/payroll")
		add(rt.path+"?job="+ownJob+"&", ownJob) // also where it is no parameter
		targets[2].refused = false
	}
	bodies, known := aimedBodies[rt.name]
	if !known || (rt.body != nil) != (bodies != nil) {
		w.t.Fatalf("aimedBodies lacks the route %s, or its bodies", rt.name)
	}
	queries := []string{""}
	for _, p := range rt.query {
		values, known := aimedParams[p.name]
		if !known {
			w.t.Fatalf("aimedParams lacks the parameter %s of %s", p.name, rt.name)
		}
		for _, value := range values {
			queries = append(queries, p.name+"="+w.placeholders.Replace(value))
		}
	}
	if bodies == nil {
		bodies = []string{""}
	}
	for _, target := range targets {
		isValid := !strings.Contains(target.path, "?job=") || slices.ContainsFunc(rt.query, func(p param) bool { return p.name == "job" })
		for i, query := range queries {
			if i > 0 && (target.refused || !isValid) {
				break
			}
			for _, body := range bodies {
				body, refused := strings.CutPrefix(body, "!")
				_, value, _ := strings.Cut(query, "=")
				all = append(all, aimedRequest{
					path: target.path + url.PathEscape(query), body: body, refused: target.refused || refused && isValid,
					sent: slices.DeleteFunc([]string{value, "hr/crowd/0"}, func(s string) bool { return !ofOthers.MatchString(s) || !strings.Contains(query+body, s) }),
				})
			}
		}
	}
	return all
}

// volatile matches what differs between any two schedulers, and the figures of a node that the comment of Access lists as
// visible: positions in the log, and sizes.
var volatile = regexp.MustCompile(`:[\w.-]{16,}|"[0-9a-f-]{32,}"|"(fencing_token|\w+_index|log_bytes|records)":\d+|Chronos-Position:\[\d+\]|\nid: .*`)

// cursor matches a cursor. Its text may differ between two schedulers, but not whether there is one.
var cursor = regexp.MustCompile(`("next_cursor"):"[^"]*"`)

// try makes all requests, and returns what the caller has learned.
func (w *team) try() (learned []string) {
	place := map[string]int{"GET": -2, "skipRun": -1, "unskipRun": -1, "moveTrigger": -1, "signalItem": -1, "signalExecution": -1, "retryExecution": -1, "dismissExecution": -1, "cancelExecutions": 1, "DELETE": 2, "eraseJob": 3} // so that each has something to do
	inOrder := slices.SortedStableFunc(slices.Values(routes), func(a, b route) int {
		return cmp.Compare(place[a.method]+place[a.name], place[b.method]+place[b.name])
	})
	before := w.stateOfOthers()
	var streams []*listener
	for _, rt := range inOrder {
		served := false
		for _, req := range w.requestsFor(&rt) {
			if rt.media == "text/event-stream" && !req.refused {
				streams, served = append(streams, w.listen(strings.TrimPrefix(req.path, base), nil)), true
				continue
			}
			got := w.call(rt.method, req.path, req.body)
			served = served || got.status < 300
			if refused := got.status == http.StatusForbidden; refused != req.refused {
				w.t.Errorf("%s %s: answered %d: %s", got.what, req.body, got.status, got.body)
			}
			if rt.name == "getOpenAPI" {
				continue // a file
			}
			got.header.Del("Content-Length")
			learned = append(learned, w.checkSilent(rt.name, got.what, fmt.Sprint(got.status, got.header, string(got.body)), req.sent))
			if rt.action != ActionRead && got.status < 300 {
				w.pass(time.Second)
			}
		}
		if !served && !concernsAllJobs(&rt) && !w.refusesNoJobs {
			w.t.Errorf("no request of %s was served", rt.name)
		}
		if after := w.stateOfOthers(); after != before {
			w.t.Fatalf("%s has changed other jobs from\n%s\nto\n%s", rt.name, before, after)
		}
	}
	w.trigger("hr/payroll", chronos.TriggerRequest{})
	for _, l := range streams {
		names := l.names()
		learned = append(learned, w.checkSilent("streamEvents", "a stream", l.text.String(), nil))
		if w.refusesNoJobs && strings.Contains(names, "status") || !strings.Contains(names, "job.deleted") {
			w.t.Errorf("a stream has %s", names)
		}
		l.cancel()
	}
	return learned
}

// checkSilent checks that an answer names nothing of another job, and returns it in a form that can be compared.
func (w *team) checkSilent(route, what, answer string, sent []string) string {
	if route == "listVersions" { // the program had given these to the caller's job
		sent = append(sent, `"handler":"hr/payroll"`, `"job":"hr/payroll"`, `"key":"SECRET-key"`)
	}
	for _, s := range sent {
		answer = strings.ReplaceAll(answer, s, "")
	}
	if ofOthers.MatchString(answer) {
		w.t.Errorf("%s shows another job: %s", what, answer)
	}
	return volatile.ReplaceAllString(cursor.ReplaceAllString(what+": "+answer, "$1"), "")
}

// TestOneJobLearnsAndChangesNothingOfAnother makes each request with few other jobs and with more. No answer may name
// one of them, and no answer may differ, as a count would.
func TestOneJobLearnsAndChangesNothingOfAnother(t *testing.T) {
	for name, refusesNoJobs := range map[string]bool{"requests without a job are refused": true, "they are allowed": false} {
		t.Run(name, func(t *testing.T) {
			authorize := func(_ *http.Request, a Access) (string, error) {
				if a.Job == ownJob || a.Job == "" && !refusesNoJobs {
					return "ann", nil
				}
				return "", errors.New("not yours")
			}
			var learned [2][]string
			for i, crowd := range []int{0, 2} {
				bubble(t, Config{Authorize: authorize, AllowBackup: true, AllowPayloads: true, AllowRecover: true, AllowRemoveMember: true, AllowErase: true}, func(t *testing.T, r *rig) {
					w := &team{rig: r, refusesNoJobs: refusesNoJobs}
					w.setUp(crowd)
					learned[i] = w.try()
					r.runFails = true
				})
			}
			if len(learned[0]) != len(learned[1]) {
				t.Fatalf("other jobs change the number of answers from %d to %d", len(learned[0]), len(learned[1]))
			}
			for i := range learned[0] {
				if learned[0][i] != learned[1][i] {
					t.Fatalf("other jobs change an answer from\n%s\nto\n%s", learned[0][i], learned[1][i])
				}
			}
		})
	}
}
