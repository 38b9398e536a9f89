package browsertest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/chronos-go/chronos"
)

// says evaluates an expression in which status is the module that has the words for states, and get and post call the API.
func (b *browser) says(js string) string {
	b.t.Helper()
	return b.run(chromedp.Evaluate[string](`(async () => { const status = await import('./assets/status.js'); const { get, post } = await import('./assets/api.js'); return `+js+`; })()`,
		chromedp.EvalAwaitPromise))
}

// putJobsInEachState returns a scheduler with a job for each state, named after it, and an execution of each job that has one.
func putJobsInEachState(t *testing.T) (*single, map[string]string) {
	s := newSingle(t, chronos.Options{}, map[string]chronos.Handler{
		"ok":    func(context.Context, chronos.Execution) error { return nil },
		"fails": func(context.Context, chronos.Execution) error { return errors.New("boom") },
		"long": func(ctx context.Context, _ chronos.Execution) error {
			chronos.Progress(ctx, 55, 100)
			chronos.SetOutput(ctx, []byte("half of the rows"))
			attemptLog.InfoContext(ctx, "still importing")
			<-ctx.Done()
			return ctx.Err()
		},
	})
	ctx, daily, later := t.Context(), chronos.Every(24*time.Hour).Anchor(time.Now().Add(-time.Hour)), time.Now().Add(48*time.Hour)
	s.put([]chronos.Job{
		{ID: "scheduled", Handler: "ok", Schedule: daily}, {ID: "skips", Handler: "ok", Schedule: daily}, {ID: "on-demand", Handler: "ok"},
		{ID: "ended", Handler: "ok", Schedule: chronos.At(time.Now())}, {ID: "follower", Handler: "ok", Follow: chronos.Follow{Job: "self-paused", On: chronos.FollowFailure}},
		{ID: "no-handler", Handler: "gone"}, {ID: "no-handler-idle", Handler: "gone", Schedule: daily},
		{ID: "no-label", Handler: "ok", Placement: chronos.Placement{Labels: map[string]string{"disk": "tape"}}},
		{ID: "runs", Handler: "long", Overlap: chronos.OverlapQueue}, {ID: "retries", Handler: "fails", Retry: chronos.Retry{MaxAttempts: 2, Initial: time.Hour, NoJitter: true}},
		{ID: "reminders", Handler: "ok"}, {ID: "paused", Handler: "ok", Schedule: daily}, {ID: "holds", Handler: "ok"}, {ID: "self-paused", Handler: "fails", PauseOnFailure: true},
	}...)
	_, err := s.Declare(ctx, "app", []chronos.Job{{ID: "retired", Handler: "long", Schedule: daily}, {ID: "declared", Handler: "ok"}})
	s.must(err)
	skips, err := s.Get(ctx, "skips")
	s.must(errors.Join(err, s.SkipRun(ctx, "skips", skips.State.NextDue), s.PauseWith(ctx, "holds", chronos.PauseOptions{HoldAll: true})))
	ids := map[string]string{}
	for _, job := range []string{"no-handler", "no-label", "runs", "retries", "holds", "self-paused", "retired"} {
		ids[job] = s.trigger(job, chronos.TriggerRequest{})[0].ID
	}
	ids["in line"] = s.trigger("runs", chronos.TriggerRequest{})[0].ID
	ids["reminders"] = s.trigger("reminders", reminders(0, 300, later)...)[0].ID
	s.trigger("paused", chronos.TriggerRequest{At: later})
	s.must(s.Pause(ctx, "paused", ""))
	s.reaches(2, chronos.Query{Stage: chronos.StageRunning})
	_, err = s.Declare(ctx, "app", []chronos.Job{{ID: "declared", Handler: "ok"}})
	s.must(err)
	s.reaches(2, chronos.Query{Stage: chronos.StageSucceeded})
	s.reaches(1, chronos.Query{Stage: chronos.StageRetrying})
	return s, ids
}

// TestStatusTexts compares what the pages say with the states of a real scheduler.
func TestStatusTexts(t *testing.T) {
	b := newBrowser(t)
	s, ids := putJobsInEachState(t)
	b.look(1280, 900, "light")
	b.open(s.base, executionPage(ids["runs"]))
	b.has(".head", "running, 55 %") // these come without an event
	b.has("main", "still importing")
	b.has("main", "half of the rows")
	b.has("#story", "running")
	b.lacks("main", "started.")
	b.keep("execution-running-light")

	for id, want := range map[string]string{ // states | what makes it run | what is next, or why nothing is
		"scheduled":       "scheduled | Every | due",
		"skips":           "scheduled | Every | due will be skipped",
		"on-demand":       "on demand | only when triggered | It runs only when it is triggered.",
		"ended":           "ended | Once | Its schedule has ended.",
		"follower":        "after other jobs | after self-paused | It runs after self-paused, or when it is triggered.",
		"no-handler":      `no node has handler "gone"; 1 unfinished | only when triggered | It runs only when it is triggered.`,
		"no-handler-idle": `no node has handler "gone" | Every | due`,
		"no-label":        "no node fits its placement; 1 unfinished | only when triggered | It runs only when it is triggered.",
		"runs":            "1 unfinished; 1 in line | only when triggered | It runs only when it is triggered.",
		"reminders":       "300 triggers for later | only when triggered | due a trigger",
		"paused":          "paused; 1 trigger held | Every | The job is paused.",
		"holds":           "paused, holds everything; 1 in line | only when triggered | The job is paused.",
		"self-paused":     "1 unrepaired failure in 24 h; paused itself | only when triggered | The job is paused.",
		"retired":         "no longer declared; 1 unfinished | nothing new starts | No program declares it. It is removed when its executions have ended.",
	} {
		got := b.says(fmt.Sprintf(`Promise.all([get('/jobs/%s'), get('/cluster')]).then(([job, cluster]) => { const next = status.nextOf(job); return [
			status.jobStates(job, cluster).map((s) => s[1]).join('; '), status.whenText(job).replace(/^(Every|Once).*/, '$1'),
			next.at ? ('due ' + next.note).trim() : status.nothingDueText(job)].join(' | '); })`, id))
		if got != want {
			t.Errorf("job %s:\n got %s\nwant %s", id, got, want)
		}
	}
	for name, want := range map[string]string{
		"no-handler": `waiting: no node has handler "gone"`, "no-label": `waiting: no node has label "disk"="tape"`, "retries": "waiting for a retry",
		"holds": "held by the pause", "in line": "waiting for its turn", "reminders": "waiting for its time", "self-paused": "failed",
	} {
		if got := b.says("status.statusText(await get('/executions/" + ids[name] + "'))"); got != want {
			t.Errorf("execution of %s: %q, want %q", name, got, want)
		}
	}
	if got := b.says(`String((await post('/simulate', {jobs: ['retired', 'paused', 'follower'], triggers: true})).total)`); got != "0" {
		t.Errorf("the week ahead has %s due times of jobs that are not due", got)
	}
	testRareStates(t, b)

	for _, page := range []struct{ fragment, has, lacks string }{
		{"jobs/reminders", "300 triggers wait", "No next due time"}, {"jobs/paused", "trigger, held by the pause", "No next due time"},
		{"jobs/retired", "No next due time", "scheduled"}, {"jobs/follower", "It runs after self-paused", "only when"},
		{"week", "Among them: 300 waiting triggers", "Nothing is due"},
		{executionPage(ids["reminders"]), "It has not started yet.", "never"}, {executionPage(ids["self-paused"]), "Followed by", "Follows"},
		{"executions?stage=retrying", "Retries by error", "Failures by"},
	} {
		b.visit(page.fragment)
		b.has("main", page.has)
		b.lacks("main", page.lacks)
	}
	b.visit("jobs")
	b.inspect("states", 1400)
	b.quiet()
}

// testRareStates has those states of executions that need a cluster, a crash or time.
func testRareStates(t *testing.T, b *browser) {
	const past, future = `"ready_at": "2020-01-01T00:00:00Z"`, `"ready_at": "2200-01-01T00:00:00Z"`
	for fields, want := range map[string]string{ // status | attempts | why none is listed
		`"waiting": "instant", "attempt": 1, ` + future:                               "waiting for its time | 0 | It has not started yet.",
		`"waiting": "instant", ` + past:                                               "due, but not started | 0 | It has not started yet.",
		`"waiting": "room"`:                                                           "waiting for a free node | 0 | It has not started yet.",
		`"waiting": "key"`:                                                            "waiting for a slot or its rate | 0 | It has not started yet.",
		`"waiting": "room", "missing": "node \"b\""`:                                  `waiting: node "b" does not run | 0 | It has not started yet.`,
		`"waiting": "overlap", "missing": "one node with a, b"`:                       "waiting for its turn: no node has all of a, b | 0 | It has not started yet.",
		`"stage": "retrying", "waiting": "paused", "attempts": [{"number": 1}]`:       "retry held by the pause | 1 | It has not started yet.",
		`"status": "skipped", "reason": "overlap", "final": true, "attempt": 0`:       "skipped (overlap) | 0 | It never started.",
		`"status": "missed", "reason": "catch_up_max", "final": true, "attempt": 0`:   "missed (catch up max) | 0 | It never started.",
		`"status": "dropped", "reason": "buffer", "final": true, "attempt": 0`:        "dropped (buffer) | 0 | It never started.",
		`"status": "canceled", "reason": "replaced", "final": true, "attempt": 0`:     "canceled (replaced) | 0 | It never started.",
		`"status": "lost", "reason": "restore", "final": true, "attempt": 1`:          "lost (restore) | 1 | Its attempt has left no record.",
		`"status": "timed_out", "progress": {"done": 5}, "final": true, "attempt": 1`: "timed out | 1 | Its attempt has left no record.",
	} {
		got := b.says(`[{status: 'pending', attempts: [], ` + fields + `}].map((x) => [status.statusText(x), status.attemptsMade(x), status.noAttemptText(x)].join(' | '))[0]`)
		if got != want {
			t.Errorf("%s:\n got %s\nwant %s", strings.ReplaceAll(fields, `"`, ""), got, want)
		}
	}
}

// An attempt that is repeated at once keeps the ready_at of the one before, which it must not hide.
func TestRunningBarBeginsAfterTheLostOne(t *testing.T) {
	b := newBrowser(t)
	b.open(newSingle(t, chronos.Options{}, nil).base, "timeline")
	const lost = `attempts: [{ number: 1, node: 'a', status: 'lost', started: ago(40), ended: ago(20) }]`
	for fields, want := range map[string]string{ // the chart begins at pixel 190, an hour ago, and has ten for each minute
		"ready_at: ago(40), attempts: []": "running from 390",
		"ready_at: ago(40), " + lost:      "lost from 390, running from 590",
		"ready_at: ago(10), " + lost:      "lost from 390, running from 690",
	} {
		got := b.says(`import('./assets/charts.js').then(({ timeline }) => {
			const to = Date.now(); const ago = (minutes) => new Date(to - minutes * 60_000).toISOString();
			const x = { id: 'job:1', job: 'job', node: 'a', status: 'running', due: ago(40), ` + fields + ` };
			x.attempt = x.attempts.length + 1;
			const [svg] = timeline([x], { width: 802, from: to - 3_600_000, to, lane: (e) => e.job, by: 'job' });
			return [...svg.querySelectorAll('.bar')].map((bar) => bar.classList[1] + ' from ' + Math.round(bar.x.baseVal.value)).join(', ');
		})`)
		if got != want {
			t.Errorf("%s: the bars are %q, want %q", fields, got, want)
		}
	}
}
