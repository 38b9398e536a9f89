package chronoshttp

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/chronos-go/chronos"
)

// changesMany reports whether a route writes, and selects executions or counts what it has changed.
func changesMany(rt route) bool {
	if rt.method == http.MethodGet || rt.action == ActionRead {
		return false
	}
	selects := slices.ContainsFunc(rt.query, func(p param) bool { return slices.Contains(paramsOfExecutions, p) })
	if selects || rt.result == nil {
		return selects
	}
	first := reflect.TypeOf(rt.result).Field(0)
	return first.Name == "Count" && rt.action != ActionBackfill
}

// emptyQueries returns the ways to send a parameter without a condition.
func emptyQueries(p param) []string {
	queries := []string{p.name, p.name + "=", p.name + "=pending&" + p.name + "="}
	if p.kind == "time" {
		queries = append(queries, p.name+"=0001-01-01T00:00:00Z", p.name+"="+url.QueryEscape("0001-01-01T01:00:00+01:00"))
	}
	if p.name != "group" && p.name != "key" {
		queries = append(queries, p.name+"=+", p.name+"=%09%0A%C2%A0")
	}
	return queries
}

func TestBulkRoutesRefuseEmptyFilters(t *testing.T) {
	tested := 0
	for _, rt := range routes {
		if !changesMany(rt) {
			continue
		}
		tested++
		t.Run(rt.name, func(t *testing.T) {
			bubble(t, Config{Authorize: anybody, AllowErase: true}, func(t *testing.T, r *rig) {
				r.put(chronos.Job{ID: "a"})
				id := r.book("a", chronos.TriggerRequest{Group: "g", Key: "k"})
				if rt.body == nil {
					r.sendEmptyQueries(rt)
				} else {
					r.sendEmptyBodies(rt)
				}
				equal(t, "status", r.statusOf(id), chronos.StatusPending)
			})
		})
	}
	equal(t, "bulk routes", tested, 7)
}

// sendEmptyQueries sends each filter of a route without a condition, beside a filter that has one.
func (r *rig) sendEmptyQueries(rt route) {
	path := rt.path + "?status=pending&"
	for _, p := range rt.query {
		if p == paramNote {
			continue
		}
		for _, query := range emptyQueries(p) {
			r.call(rt.method, path+query, nil).problem(http.StatusBadRequest, codeInvalid, p.name)
		}
	}
	for _, malformed := range []string{"key=100%", "key=a;b"} {
		r.call(rt.method, path+malformed, nil).problem(http.StatusBadRequest, codeInvalid, "query")
	}
	for _, body := range []string{`{"key": ""}`, `{"key": "other"}`, "key=other"} {
		r.call(rt.method, path, body).problem(http.StatusBadRequest, codeInvalid, "body")
	}
	for _, body := range []string{"", "{ }\n", "null"} {
		w := httptest.NewRecorder() // r.call would object that openapi.json has no body
		r.h.ServeHTTP(w, httptest.NewRequestWithContext(r.t.Context(), rt.method, path+"key=+&replaced=false&awaits_retry=false&note=", strings.NewReader(body)))
		equal(r.t, "status with the body "+body, w.Code, http.StatusOK)
	}
}

// sendEmptyBodies sends the filter of a route, which is the first field of its body, without a condition.
func (r *rig) sendEmptyBodies(rt route) {
	path := strings.Replace(rt.path, "{id}", "a", 1)
	name := reflect.TypeOf(rt.body).Field(0).Tag.Get("json")
	for _, body := range []object{{}, {name: nil}, {name: ""}} {
		r.call(rt.method, path, body).problem(http.StatusBadRequest, codeInvalid, name)
	}
}
