package chronoshttp

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	testrig "github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestClosedByDefault(t *testing.T) {
	bubble(t, Config{}, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "job"})
		for _, rt := range routes {
			p := r.call(rt.method, strings.ReplaceAll(rt.path, "{id}", "job"), nil).problem(http.StatusForbidden, codeForbidden, "")
			if !strings.Contains(p.Detail, "Config.Authorize") {
				t.Errorf("%s does not say what to set: %s", rt.name, p.Detail)
			}
		}
		for path := range r.h.assets {
			r.get(path).want(http.StatusForbidden)
		}
		if _, err := r.s.Get(t.Context(), "job"); err != nil {
			t.Errorf("the job is gone: %v", err)
		}
	})
}

// TestAuthorizeIsAskedForEverything refuses one action at a time, and finds that
// exactly its routes are refused.
func TestAuthorizeIsAskedForEverything(t *testing.T) {
	for _, action := range actions {
		var asked []Access
		authorize := func(_ *http.Request, a Access) (string, error) {
			asked = append(asked, a)
			if a.Action == action {
				return "", errors.New("the secret reason")
			}
			return "ann", nil
		}
		bubble(t, Config{Authorize: authorize, AllowBackup: true, AllowPayloads: true, AllowRecover: true, AllowRemoveMember: true, AllowErase: true}, func(t *testing.T, r *rig) {
			r.put(chronos.Job{ID: "a/b"})
			for _, rt := range routes {
				if rt.media == "text/event-stream" {
					continue // does not end
				}
				asked = nil
				id := "a%2Fb"
				if strings.Contains(rt.path, "/executions/") {
					id = "a/b:x"
				}
				got := r.call(rt.method, strings.ReplaceAll(rt.path, "{id}", id), nil)
				if refused := got.status == http.StatusForbidden; refused != (rt.action == action) {
					t.Errorf("%s: answered %d when %s was refused", rt.name, got.status, action)
				}
				if strings.Contains(string(got.body), "secret reason") {
					t.Errorf("%s: shows why", rt.name)
				}
				want := Access{Action: rt.action}
				if strings.Contains(rt.path, "{id}") && !concernsAllJobs(&rt) {
					want.Job = "a/b"
				}
				if strings.Contains(rt.path, "/executions/") {
					want.Execution = "a/b:x"
				}
				if len(asked) == 0 || asked[0] != want {
					t.Errorf("%s: asked for %+v, wanted %+v first", rt.name, asked, want)
				}
			}
		})
	}
}

func TestUnauthenticated(t *testing.T) {
	authorize := func(r *http.Request, _ Access) (string, error) {
		user, password, ok := r.BasicAuth()
		if !ok || password != "pw" {
			return "", fmt.Errorf("no: %w", ErrUnauthenticated)
		}
		return user, nil
	}
	bubble(t, Config{Authorize: authorize, Challenge: `Basic realm="x"`}, func(t *testing.T, r *rig) {
		got := r.get(base + "/jobs")
		got.problem(http.StatusUnauthorized, codeUnauthenticated, "")
		equal(t, "challenge", got.header.Get("WWW-Authenticate"), `Basic realm="x"`)
		equal(t, "page", r.get("/").status, http.StatusUnauthorized)
		auth := "Basic YW5uOnB3" // ann:pw
		r.call("PUT", base+"/jobs/job", `{"definition": {"handler": "ok"}}`, "Authorization", auth).want(http.StatusOK)
		j, err := r.s.Get(t.Context(), "job")
		if err != nil || j.State.Actor != "ann" {
			t.Errorf("%q, %v", j.State.Actor, err)
		}
	})
}

func TestSession(t *testing.T) {
	authorize := func(_ *http.Request, a Access) (string, error) {
		if a.Action == ActionRead || a.Action == ActionPause {
			return "bob", nil
		}
		if !a.Probe {
			t.Errorf("%+v is no probe", a)
		}
		return "", errors.New("no")
	}
	bubble(t, Config{Authorize: authorize}, func(t *testing.T, r *rig) {
		got := decode[sessionJSON](r.get(base + "/session").want(http.StatusOK))
		if got.Actor != "bob" || !slices.Equal(got.Actions, []Action{ActionRead, ActionPause}) || !got.Now.Equal(epoch) {
			t.Errorf("%+v", got)
		}
	})
}

func TestCrossOrigin(t *testing.T) {
	bubble(t, Config{Authorize: anybody, TrustedOrigins: []string{"https://dash.example"}}, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "job"})
		pause := func(headers ...string) *reply { return r.call("POST", base+"/jobs/job:pause", nil, headers...) }
		pause("Sec-Fetch-Site", "cross-site", "Origin", "https://evil.example").problem(http.StatusForbidden, codeCrossOrigin, "")
		pause("Origin", "https://evil.example").problem(http.StatusForbidden, codeCrossOrigin, "")
		pause("Sec-Fetch-Site", "same-site", "Origin", "https://other.host").problem(http.StatusForbidden, codeCrossOrigin, "")
		if j, _ := r.s.Get(t.Context(), "job"); j.State.Paused {
			t.Error("it was paused")
		}
		pause("Sec-Fetch-Site", "same-origin", "Origin", "http://host").want(http.StatusOK)
		pause("Sec-Fetch-Site", "cross-site", "Origin", "https://dash.example").want(http.StatusOK)
		pause().want(http.StatusOK) // no browser
		r.call("GET", base+"/jobs", nil, "Sec-Fetch-Site", "cross-site", "Origin", "https://evil.example").want(http.StatusOK)
	})
}

func TestCORS(t *testing.T) {
	const ui = "https://ui.example"
	preflight := func(r *rig, origin string) *reply {
		return r.call("OPTIONS", base+"/jobs/job", nil, "Origin", origin, "Access-Control-Request-Method", "PUT")
	}
	header := func(a *reply) string { return a.header.Get("Access-Control-Allow-Origin") }
	open(t, func(t *testing.T, r *rig) {
		equal(t, "unasked", header(preflight(r, ui)), "")
		equal(t, "unasked", header(r.call("GET", base+"/jobs", nil, "Origin", ui)), "")
	})
	bubble(t, Config{Authorize: anybody, AllowedOrigins: []string{ui}}, func(t *testing.T, r *rig) {
		got := preflight(r, ui).want(http.StatusNoContent)
		equal(t, "origin", header(got), ui)
		for _, rt := range routes {
			for _, p := range append(rt.header, headerKeepLevel, headerDeadline) {
				equal(t, "a page may send "+p.name, strings.Contains(got.header.Get("Access-Control-Allow-Headers"), p.name), true)
			}
		}
		equal(t, "credentials", got.header.Get("Access-Control-Allow-Credentials"), "")
		equal(t, "another", header(preflight(r, "https://evil.example")), "")
		put := r.call("PUT", base+"/jobs/job", `{"definition": {"handler": "ok"}}`, "Origin", ui, "Sec-Fetch-Site", "cross-site").want(http.StatusOK)
		// A browser sends a POST without a body, or a form, with the user's cookies and asks nobody.
		for _, simple := range [][]string{nil, {"Authorization", "Basic dTpw"}, {"Content-Type", "text/plain"}, {"Content-Type", "application/x-www-form-urlencoded"}} {
			r.call("POST", base+"/jobs/job:trigger", nil, append(simple, "Origin", ui, "Sec-Fetch-Site", "cross-site")...).problem(http.StatusForbidden, codeCrossOrigin, "")
		}
		for _, asked := range [][]string{{"Content-Type", "application/json"}, {"X-Requested-With", "fetch"}, {"Idempotency-Key", "k"}, {"Authorization", "Bearer t"}} {
			r.call("POST", base+"/jobs/job:trigger", nil, append(asked, "Origin", ui, "Sec-Fetch-Site", "cross-site")...).want(http.StatusAccepted)
		}
		r.call("POST", base+"/jobs/job:trigger", nil, "Origin", ui, "Sec-Fetch-Site", "same-origin").want(http.StatusAccepted)
		equal(t, "origin", header(put), ui)
		equal(t, "vary", put.header.Get("Vary"), "Origin")
		equal(t, "pages", header(r.call("GET", "/", nil, "Origin", ui)), "")
	})
}

func TestConfig(t *testing.T) {
	s, err := testrig.New(t, chronos.Options{InMemory: true, Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for field, c := range map[string]Config{
		"Scheduler":      {},
		"MaxBody":        {Scheduler: s, MaxBody: -1},
		"MaxStreams":     {Scheduler: s, MaxStreams: -1},
		"Heartbeat":      {Scheduler: s, Heartbeat: 1},
		"AllowedOrigins": {Scheduler: s, AllowedOrigins: []string{"*"}},
		"TrustedOrigins": {Scheduler: s, TrustedOrigins: []string{"dash.example/x"}},
	} {
		_, err := New(c)
		var bad *chronos.FieldError
		if !errors.As(err, &bad) || bad.Field != "Config."+field {
			t.Errorf("%s: %v", field, err)
		}
	}
}

func TestUnderAPrefix(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a/b"})
		r.put(chronos.Job{ID: "a//b"})
		mux := http.NewServeMux()
		mux.Handle("/ops/chronos/", http.StripPrefix("/ops/chronos", r.h))
		mux.Handle("/bare", http.StripPrefix("/bare", r.h))
		for path, want := range map[string]int{
			"/ops/chronos/":                            200,
			"/ops/chronos/assets/app.js":               200,
			"/ops/chronos" + base + "/jobs":            200,
			"/ops/chronos" + base + "/jobs/a/b":        200,
			"/ops/chronos" + base + "/jobs/a%2Fb":      200,
			"/ops/chronos" + base + "/jobs/a%2F%2Fb":   200,
			"/ops/chronos" + base + "/jobs/a%2Fb:next": 200,
			"/ops/chronos/nothing":                     404,
			"/bare":                                    200,
		} {
			w := httptest.NewRecorder()
			mux.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), "GET", path, nil))
			if w.Code != want {
				t.Errorf("%s: %d, wanted %d: %s", path, w.Code, want, w.Body)
			}
		}
	})
}

// Hiding the jobs of others leaves a caller all of their own, which the dashboard needs.
func TestCallerWithOwnJobsSeesThem(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		for _, id := range []string{"billing/a", "billing/b", "hr/a"} {
			chronos.Define(r.s, chronos.Job{ID: id, SucceedWithin: time.Second}, func(context.Context, chronos.Execution, struct{}) error { return errors.New("boom") })
			r.call("POST", base+"/jobs/"+id+":trigger", nil).want(http.StatusAccepted)
		}
		r.pass(5 * time.Second)
		own := r.as(allowing(func(a Access) bool { return a.Job == "" || ofBilling(a) }))
		sum := decode[apijson.Summary](own.get(base + "/jobs:summary?limit=1"))
		equal(t, "summary", [4]int{sum.Total, sum.Failing, sum.Overdue, len(sum.Items)}, [4]int{2, 2, 2, 1})
		equal(t, "jobs", len(decode[apijson.Jobs](own.get(base+"/jobs")).Items), 2)
		equal(t, "changes", len(decode[apijson.Changes](own.get(base+"/changes")).Items), 2)
		equal(t, "counts", decode[apijson.Counts](own.get(base+"/executions:counts")).Failed, apijson.Count{Count: 2})
		equal(t, "errors", decode[apijson.ErrorGroups](own.get(base + "/executions:errors")).Items[0].Count, 2)
		equal(t, "simulated jobs", len(decode[apijson.Simulation](own.call("POST", base+"/simulate", nil)).Jobs), 2)
		first := decode[apijson.Executions](own.get(base + "/executions?limit=1"))
		rest := decode[apijson.Executions](own.get(base + "/executions?limit=1&cursor=" + first.NextCursor))
		equal(t, "executions", [3]string{first.Items[0].Job, rest.Items[0].Job, rest.NextCursor}, [3]string{"billing/b", "billing/a", ""})

		status := func(r *rig) string {
			st := decode[apijson.Cluster](r.get(base + "/cluster"))
			return fmt.Sprint(st.Partial, st.Overdue, st.OverdueJobs, slices.Sorted(slices.Values(st.Handlers)))
		}
		equal(t, "status", status(own), "true 2 [billing/a billing/b] [billing/a billing/b fails ok waits]")
		equal(t, "the whole status", status(r), "false 3 [billing/a billing/b hr/a] [billing/a billing/b fails hr/a ok waits]")
	})
}

// A stream asks again after each heartbeat, so a job that the caller has lost disappears from it.
func TestStreamFollowsAccess(t *testing.T) {
	var lost atomic.Bool
	bubble(t, Config{Authorize: allowing(func(a Access) bool { return a.Job != "job" || !lost.Load() })}, func(t *testing.T, r *rig) {
		all, one := r.listen("/events", nil), r.as(allowing(func(a Access) bool { return a.Job == "job" })).listen("/events?job=job", nil)
		defer all.cancel()
		defer one.cancel()
		equal(t, "a stream without the status can be resumed", strings.Contains(one.text.String(), "id: "), true)
		r.put(chronos.Job{ID: "job"})
		equal(t, "events", all.names(), "status job.put")
		lost.Store(true)
		r.pass(defaultHeartbeat)
		r.put(chronos.Job{ID: "job", Description: "new"})
		equal(t, "events", all.names(), "status job.put beat")
		equal(t, "events of one job", one.names(), "beat job.put beat job.put")
	})
}

func TestSessionOffersOnlyWhatConfigAllows(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		for _, c := range [][2]bool{{false, false}, {true, false}, {false, true}} {
			r.h.config.AllowBackup, r.h.config.AllowPayloads = c[0], c[1]
			got := decode[sessionJSON](r.get(base + "/session")).Actions
			equal(t, "backup and payload", [2]bool{slices.Contains(got, ActionBackup), slices.Contains(got, ActionPayload)}, c)
		}
	})
}

// withHiddenJob creates the jobs "hidden" and "mine", and executions of both, of which one follows another. It returns the
// requests that ask about "hidden" without naming it.
func (r *rig) withHiddenJob() (requests [][2]string) {
	r.s.Func("hidden", chronos.Schedule{}, func(context.Context) error { return nil })
	r.put(chronos.Job{ID: "mine", Follow: chronos.Follow{Job: "hidden"}})
	parent := decode[apijson.Execution](r.call("POST", base+"/jobs/hidden:trigger", nil)).ID
	r.pass(time.Second)
	follower := decode[apijson.Followers](r.get(base + "/executions/" + parent + ":followers")).Items[0].ID
	r.put(chronos.Job{ID: "mine"})
	r.book("hidden", chronos.TriggerRequest{})
	r.pass(time.Second)
	r.book("mine", chronos.TriggerRequest{})
	return [][2]string{
		{"GET", "/jobs"}, {"GET", "/executions"}, {"GET", "/executions:errors?stage=waiting"}, {"GET", "/changes"}, {"GET", "/cluster"},
		{"GET", "/executions/" + follower + ":parents"}, {"POST", "/simulate"}, {"POST", "/executions:cancel?status=pending"},
	}
}

// refusing returns an Authorize that lists one forbidden job, and knows nothing of AllJobs.
func refusing(job string, why func() error) func(*http.Request, Access) (string, error) {
	return func(_ *http.Request, a Access) (string, error) {
		if a.Job == job {
			return "", why()
		}
		return "ann", nil
	}
}

func TestRefusedJobIsLeftOutAndLogged(t *testing.T) {
	var log testrig.SafeBuffer
	logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	bubble(t, Config{Authorize: anybody, Logger: logger}, func(t *testing.T, r *rig) {
		limited := r.as(refusing("hidden", func() error { return errors.New("not-yours") }))
		stream := limited.listen("/events", nil)
		for i, req := range r.withHiddenJob() {
			got := limited.call(req[0], base+req[1], nil).want(http.StatusOK)
			equal(t, got.what+" shows it", strings.Contains(string(got.body), `"hidden`), false)
			equal(t, got.what+": lines", [2]int{strings.Count(log.String(), "DEBUG"), strings.Count(log.String(), "count=1 error=not-yours\n")}, [2]int{i + 1, i + 1})
		}
		equal(t, "its waiting triggers", decode[apijson.Counts](r.get(base+"/executions:counts?job=hidden")).Waiting.Count, 1)
		stream.cancel()
		equal(t, "the stream has ended, and shows it", [2]bool{stream.ended(), strings.Contains(stream.text.String(), `"hidden`)}, [2]bool{true, false})

		before := len(log.String())
		onlyPuts := r.as(allowing(func(a Access) bool { return a.Action == ActionPut || a.Job == "mine" }))
		onlyPuts.call("PUT", base+"/jobs/mine", `{"definition": {"handler": "ok", "follow": {"job": "hidden"}}}`).want(http.StatusOK)
		stream = onlyPuts.listen("/events?job=mine", nil)
		stream.cancel()
		r.as(allowing(func(a Access) bool { return !a.Probe })).get(base + "/session").want(http.StatusOK)
		equal(t, "the log of requests that leave out no job", [2]any{stream.ended(), log.String()[before:]}, [2]any{true, ""})
		r.as(func(_ *http.Request, a Access) (string, error) {
			if a.Job == "" {
				return "ann", nil
			}
			return "", errors.New("no-" + a.Job)
		}).get(base + "/jobs:summary")
		equal(t, "two jobs, the first error", strings.HasSuffix(log.String()[before:], "path=/api/v1/jobs:summary count=2 error=no-hidden\n"), true)

		r.as(refusing("hidden", func() error { return ErrUnauthenticated })).call("POST", base+"/simulate", `{"jobs": ["hidden"]}`).want(http.StatusUnauthorized)
		equal(t, "lines about a refused request", strings.Count(log.String(), `"chronoshttp: refused" action=read job=hidden`), 1)
	})
}

// A lookup that runs out of time must not look like fewer jobs.
func TestQuestionWithoutAnswerFailsTheRequest(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		var asked []string
		slow := r.as(func(_ *http.Request, a Access) (string, error) {
			if asked = append(asked, a.Job); a.Job != "hidden" {
				return "ann", nil
			}
			time.Sleep(2 * time.Second)
			return "", errors.New("the lookup was interrupted")
		})
		r.put(chronos.Job{ID: "hidden"})
		r.put(chronos.Job{ID: "later"})
		for _, req := range r.withHiddenJob() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			w := httptest.NewRecorder()
			slow.h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, req[0], base+req[1], nil))
			cancel()
			equal(t, req[0]+" "+req[1], w.Code, http.StatusGatewayTimeout)
			equal(t, "the last question of "+req[1], asked[len(asked)-1], "hidden")
		}
		equal(t, "waiting triggers", decode[apijson.Counts](r.get(base+"/executions:counts")).Waiting.Count, 2)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		w := httptest.NewRecorder()
		slow.h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", base+"/events", nil))
		equal(t, "a stream sends a status that lacks the handler of that job", strings.Contains(w.Body.String(), "event: status"), false)
	})
}

// Some programs have only one error for all that they refuse.
func TestUnauthenticatedHidesOneJobOfList(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "hidden"})
		r.put(chronos.Job{ID: "later"})
		limited := r.as(refusing("hidden", func() error { return fmt.Errorf("not yours: %w", ErrUnauthenticated) }))
		body := string(limited.get(base + "/jobs").want(http.StatusOK).body)
		equal(t, "jobs in the list", [2]bool{strings.Contains(body, `"hidden"`), strings.Contains(body, `"later"`)}, [2]bool{false, true})

		got := limited.call("PUT", base+"/jobs/new", `{"definition": {"handler": "ok", "follow": {"job": "hidden"}}}`).want(http.StatusUnauthorized)
		equal(t, "challenge", got.header.Get("WWW-Authenticate"), defaultChallenge)
		r.get(base + "/jobs/new").want(http.StatusNotFound)
	})
}

// An Authorize that checks a signature reads the body at each question.
func TestSimulateAsksOnceAboutEachJob(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a"})
		r.put(chronos.Job{ID: "b"})
		for _, body := range []string{`{}`, `{"jobs": ["a", "b"]}`, `{"jobs": ["a"], "drafts": [{"id": "b", "definition": {"handler": "ok"}}]}`} {
			var asked []string
			r.as(allowing(func(a Access) bool { asked = append(asked, a.Job); return true })).call("POST", base+"/simulate", body).want(http.StatusOK)
			equal(t, body, fmt.Sprintf("%q", asked), `["" "a" "b"]`)
		}
	})
}
