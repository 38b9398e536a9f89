package chronoshttp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	testrig "github.com/chronos-go/chronos/internal/testutil/rig"
)

// allowing returns an Authorize that allows what a function reports as allowed.
func allowing(allowed func(a Access) bool) func(*http.Request, Access) (string, error) {
	return func(_ *http.Request, a Access) (string, error) {
		if !allowed(a) {
			return "", errors.New("no")
		}
		return "ann", nil
	}
}

func ofBilling(a Access) bool { return strings.HasPrefix(a.Job, "billing/") }

func TestDefinitionThatUsesOtherJobs(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		for _, id := range []string{"hr/payroll", "billing/invoice"} {
			r.s.Func(id, chronos.Schedule{}, func(context.Context) error { return nil })
		}
		r.put(chronos.Job{ID: "ok"}) // a job with the name of a handler of Handle does not own that
		r.put(chronos.Job{ID: "hr/hook", Webhook: &chronos.Webhook{URL: "https://example.com/"}, Labels: map[string]string{chronos.OwnerLabel: "program"}})
		r.put(chronos.Job{ID: "hr/import", Concurrency: chronos.Concurrency{Key: "database"}})
		r.put(chronos.Job{ID: "billing/import", Concurrency: chronos.Concurrency{Key: "ledger"}})
		const (
			shared     = `{"handler": "ok"}`
			webhook    = `{"webhook": {"url": "https://example.com/"}}`
			ownHandler = `{"handler": "billing/invoice"}`
			ownParent  = `{"handler": "ok", "follow": {"job": "billing/invoice"}}`
			ownKey     = `{"handler": "ok", "concurrency": {"key": "ledger"}}`
			handler    = `{"handler": "hr/payroll"}`
			parent     = `{"handler": "ok", "follow": {"job": "hr/payroll"}}`
			labels     = `{"handler": "ok", "follow": {"labels": {"team": "billing"}}}`
			key        = `{"handler": "ok", "concurrency": {"key": "database"}}`
		)
		fields := map[string]string{handler: "definition.handler", parent: "definition.follow", labels: "definition.follow", key: "definition.concurrency.key"}
		for name, caller := range map[string]struct {
			allowed func(Access) bool
			refused []string
		}{
			"may only put":      {func(a Access) bool { return a.Action == ActionPut }, nil},
			"has its own jobs":  {ofBilling, []string{handler, parent, labels, key}},
			"also reads all":    {func(a Access) bool { return ofBilling(a) || a.Action == ActionRead }, []string{handler, key}},
			"has all except hr": {func(a Access) bool { return !strings.HasPrefix(a.Job, "hr/") }, []string{handler, parent}},
			"is allowed the key and the labels": {func(a Access) bool {
				d := a.Definition
				return ofBilling(a) || a.Job == AllJobs && d != nil && (d.Concurrency.Key == "database" || d.Follow.Labels["team"] == "billing")
			}, []string{handler, parent}},
			"is refused webhooks": {func(a Access) bool { return a.Definition == nil || a.Definition.Webhook == nil }, []string{webhook}},
		} {
			limited := r.as(allowing(caller.allowed))
			for _, definition := range []string{shared, webhook, ownHandler, ownParent, ownKey, handler, parent, labels, key} {
				before := r.put(chronos.Job{ID: "billing/mine", Description: "before"}).Version
				got := limited.call("PUT", base+"/jobs/billing/mine", `{"definition": `+definition+`}`)
				got.what = "a caller who " + name + " puts " + definition
				if !slices.Contains(caller.refused, definition) {
					got.want(http.StatusOK)
					continue
				}
				p := got.problem(http.StatusForbidden, codeForbidden, fields[definition])
				equal(t, "the text names the field", strings.HasPrefix(p.Detail, fields[definition]), true)
				equal(t, "version", decode[apijson.Job](r.get(base+"/jobs/billing/mine")).Version, before)
			}
		}
	})
}

// An edit may keep the handler and the share of a key that the program has given a job, and gain nothing by that.
func TestEditKeepsWhatTheJobHas(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "hr/import", Concurrency: chronos.Concurrency{Key: "db"}})
		limited := r.as(allowing(ofBilling))
		payroll := chronos.Job{Handler: "hr/payroll", Payload: []byte("staff")}
		slot, rate := chronos.Job{Concurrency: chronos.Concurrency{Key: "db"}}, chronos.Job{Concurrency: chronos.Concurrency{Key: "db", Rate: 5}}
		for _, c := range []struct {
			stored     chronos.Job
			definition string
			want       int
		}{
			{payroll, `"handler": "hr/payroll", "payload": "staff"`, 200},
			{payroll, `"handler": "hr/payroll", "payload": "me"`, 403},
			{payroll, `"handler": "hr/bonus", "payload": "staff"`, 403},
			{slot, `"handler": "ok", "concurrency": {"key": "db"}`, 200},
			{slot, `"handler": "ok", "concurrency": {"key": "db", "limit": 1, "per_group": 1}`, 200},
			{slot, `"handler": "ok", "concurrency": {"key": "db", "limit": 1, "rate_per_group": 1, "per": "1h"}`, 200},
			{slot, `"handler": "ok", "concurrency": {"key": "db", "limit": 2}`, 403},
			{rate, `"handler": "ok", "concurrency": {"key": "db", "rate": 5}`, 200},
			{rate, `"handler": "ok", "concurrency": {"key": "db", "rate": 5, "per": "1s"}`, 403},
			{rate, `"handler": "ok", "concurrency": {"key": "db", "rate": 5, "limit": 1}`, 403},
			{rate, `"handler": "ok", "concurrency": {"key": "db"}`, 403},
		} {
			c.stored.ID = "billing/mine"
			r.put(c.stored)
			equal(t, c.definition, limited.call("PUT", base+"/jobs/billing/mine", `{"definition": {"description": "new", `+c.definition+`}}`).status, c.want)
		}
	})
}

// The program takes a handler from a job while an edit that keeps it is on its way.
func TestEditBringsNoHandlerBack(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		var meanwhile *chronos.Job
		limited := r.as(allowing(func(a Access) bool {
			if a.Job == "billing/parent" && meanwhile != nil { // the handler has been checked
				r.put(*meanwhile)
				meanwhile = nil
			}
			return ofBilling(a)
		}))
		given, taken := chronos.Job{ID: "billing/mine", Handler: "hr/payroll"}, chronos.Job{ID: "billing/mine", Handler: "ok"}
		edited := chronos.Job{ID: "billing/mine", Handler: "hr/payroll", Description: "by the program"}
		for _, c := range []struct {
			meanwhile *chronos.Job
			ifMatch   string // or how many versions after the present one
			want      int
		}{
			{nil, "", 200}, {nil, "*", 200}, {nil, "+0", 200}, {nil, "-1", 412},
			{&edited, "", 200}, {&edited, "*", 200}, {&edited, "+0", 412},
			{&taken, "", 403}, {&taken, "*", 403}, {&taken, "+0", 412}, {&taken, "+1", 403},
		} {
			r.put(taken)
			version, match := r.put(given).Version, c.ifMatch
			if n, err := strconv.Atoi(match); err == nil {
				match = etag(version + uint64(n))
			}
			meanwhile = c.meanwhile
			got := limited.call("PUT", base+"/jobs/billing/mine", `{"definition": {"handler": "hr/payroll", "follow": {"job": "billing/parent"}}}`, "If-Match", match)
			equal(t, fmt.Sprintf("If-Match %q, changed %v, taken %v", c.ifMatch, c.meanwhile != nil, c.meanwhile == &taken), got.status, c.want)
		}
		limited.call("POST", base+"/jobs/billing/mine:rollback", object{"version": r.put(given).Version}).want(http.StatusForbidden)
	})
}

func TestCircleNamesNoHiddenJob(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "hr/check", Follow: chronos.Follow{Job: "billing/first"}})
		r.put(chronos.Job{ID: "billing/last", Follow: chronos.Follow{Job: "hr/check"}})
		put := func(r *rig, definition, field string) string {
			return r.call("PUT", base+"/jobs/billing/first", `{"definition": `+definition+`}`).problem(http.StatusBadRequest, codeInvalid, field).Detail
		}
		const circle = `{"handler": "ok", "follow": {"job": "billing/last"}}`
		limited := r.as(allowing(ofBilling))
		equal(t, "it names hr/check to a caller with all jobs", strings.Contains(put(r, circle, "definition.follow.job"), "hr/check"), true)
		equal(t, "and to one without", strings.Contains(put(limited, circle, "definition.follow.job"), "hr/check"), false)
		for other, field := range map[string]string{
			`"follow": {"job": "billing/other"}, "priority": 1000`: "definition.priority", `"follow": {"on": "any"}`: "definition.follow.job", `"follow": {"job": "billing/first"}`: "definition.follow.job",
			`"follow": {"job": "billing/\n"}`: "definition.follow.job", `"follow": {"job": "billing/last", "labels": {"a": "b"}}`: "definition.follow.job",
		} {
			other = `{"handler": "ok", ` + other + `}`
			followsLabels := r.as(allowing(func(a Access) bool { return ofBilling(a) || a.Definition != nil }))
			equal(t, "another mistake", put(followsLabels, other, field), put(r, other, field))
		}
	})
}

// An Authorize may read the body, for example to check a signature, however often it is asked.
func TestAuthorizeFindsTheBodyEachTime(t *testing.T) {
	const body = `{"definition": {"handler": "ok", "follow": {"job": "other"}}}`
	authorize := func(r *http.Request, _ Access) (string, error) {
		got, err := io.ReadAll(r.Body)
		if string(got) != body {
			t.Errorf("the body is %q", got)
		}
		r.Body = io.NopCloser(bytes.NewReader(got))
		return "ann", err
	}
	bubble(t, Config{Authorize: authorize}, func(t *testing.T, r *rig) {
		r.call("PUT", base+"/jobs/job", body).want(http.StatusOK)
	})
}

// Nodes do not tell each other where a handler comes from, and stored jobs prove nothing: they and their labels change.
func TestHandlerThatTheNodeLacksBelongsToTheJobOfItsName(t *testing.T) {
	testrig.InCluster(t, []string{"web", "worker"}, func(t *testing.T, c *testrig.Cluster) {
		worker := on(t, c.Nodes["worker"], anybody)
		for _, job := range []chronos.Job{{ID: "billing/invoice"}, {ID: "hr/payroll"}, {ID: "hr/edited"}, {ID: "hr/deleted"}, {ID: "hr/bonus", Handler: "renamed"}} {
			chronos.Define(worker.s, job, func(context.Context, chronos.Execution, struct{}) error { return nil })
		}
		worker.handle("mail", testrig.Succeed)
		worker.handle("shell", testrig.Succeed)
		worker.put(chronos.Job{ID: "hr/edited", Handler: "hr/edited"}) // without the label of its owner
		worker.call("DELETE", base+"/jobs/hr/deleted", nil).want(http.StatusNoContent)
		worker.put(chronos.Job{ID: "hr/claims", Handler: "mail", Labels: map[string]string{chronos.OwnerLabel: "program"}})
		worker.pass(time.Second)

		opensMail := allowing(func(a Access) bool {
			return a.Job == "" || ofBilling(a) || a.Job == "mail" && a.Definition != nil && a.Definition.Handler == "mail"
		})
		for node, want := range map[string]string{"web": "[billing/invoice h mail] [billing/invoice h]", "worker": "[billing/invoice h mail shell] [billing/invoice h mail shell]"} {
			r, usable := on(t, c.Nodes[node], opensMail), []string{}
			for i, handler := range worker.s.Status().Handlers {
				if r.call("PUT", fmt.Sprint(base, "/jobs/billing/", node, i), object{"definition": object{"handler": handler}}).status == http.StatusOK {
					usable = append(usable, handler)
				}
			}
			equal(t, "usable and shown on "+node, fmt.Sprint(usable, decode[apijson.Cluster](r.get(base + "/cluster")).Members[1].Handlers), want)
			r.call("PUT", base+"/jobs/mail", `{"definition": {"handler": "mail"}}`).want(http.StatusForbidden)
		}
	})
}

func TestMistypedHandler(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		p := r.as(allowing(ofBilling)).call("PUT", base+"/jobs/billing/mine", `{"definition": {"handler": "okk"}}`).problem(http.StatusForbidden, codeForbidden, "definition.handler")
		equal(t, "text", p.Detail, "definition.handler is unknown, or belongs to a job that you may not use")
	})
}

func TestPutOfExistingJobBringsNoDeletedOneBack(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "job"})
		r.as(allowing(func(a Access) bool {
			return a.Definition == nil || r.s.Delete(t.Context(), "job") == nil
		})).call("PUT", base+"/jobs/job", `{"definition": {"handler": "ok"}}`, "If-Match", "*").want(http.StatusPreconditionFailed)
	})
}
