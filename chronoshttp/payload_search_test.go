package chronoshttp

import (
	"bytes"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// mailsToAda makes a failed and a waiting mail, and a waiting invoice. It returns the ID of the waiting mail.
func mailsToAda(r *rig) string {
	r.put(chronos.Job{ID: "mail", Handler: "fails", Parallel: 2})
	r.put(chronos.Job{ID: "invoice"})
	toAda := chronos.TriggerRequest{Payload: []byte(`"ada@example.com"`)}
	r.triggerAll("mail", toAda, chronos.TriggerRequest{Payload: []byte(`"bob@example.com"`)})
	toAda.At = epoch.Add(time.Hour)
	r.enqueue("invoice", 1, toAda)
	return r.enqueue("mail", 1, toAda)[0].ID
}

func TestSearchInPayloadsAndByID(t *testing.T) {
	var log bytes.Buffer
	logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	bubble(t, Config{Authorize: anybody, AllowPayloads: true, Logger: logger}, func(t *testing.T, r *rig) {
		waiting := mailsToAda(r)
		type result struct {
			found  int
			hidden bool
		}
		find := func(r *rig, query string) result {
			page := decode[apijson.Executions](r.get(base + "/executions?" + query).want(http.StatusOK))
			return result{len(page.Items), page.PayloadsHidden}
		}
		equal(t, "all", find(r, "payload=ADA@example.com"), result{found: 3})
		equal(t, "by ID", find(r, "id="+waiting), result{found: 1})
		equal(t, "failed", r.countFailed("payload=ada@"), 1)

		readsMails := r.as(allowing(func(a Access) bool { return a.Action != ActionPayload || a.Job == "mail" }))
		equal(t, "the payloads of one job", find(readsMails, "payload=ada@"), result{2, true})
		equal(t, "none of them has it", find(readsMails, "payload=eve@"), result{0, true})
		countsLack := func(r *rig) bool {
			return decode[apijson.Counts](r.get(base + "/executions:counts?payload=ada@")).PayloadsHidden
		}
		equal(t, "the counts lack payloads", [2]bool{countsLack(readsMails), countsLack(r)}, [2]bool{true, false})
		equal(t, "no execution to search", find(readsMails, "payload=ada@&status=running"), result{})
		for _, rt := range routes {
			if slices.Contains(rt.query, paramPayloadText) {
				query := "?payload=eve@&status=pending&status=failed&status=skipped"
				answer := decode[map[string]any](readsMails.call(rt.method, rt.path+query, nil).want(http.StatusOK))
				meetsInvoice := slices.Contains([]string{"listExecutions", "countExecutions", "countUnfinished", "listErrorGroups", "cancelExecutions", "retryExecutions"}, rt.name)
				equal(t, rt.name+" has left out a job", answer["payloads_hidden"] == true, meetsInvoice)
			}
		}
		seesMails := r.as(allowing(func(a Access) bool { return a.Job == "" || a.Job == "mail" }))
		equal(t, "the other job is unknown", find(seesMails, "payload=ada@"), result{found: 2})
		exceptOne := r.as(allowing(func(a Access) bool { return a.Action != ActionPayload || a.Execution != waiting }))
		equal(t, "one payload is refused", find(exceptOne, "payload=ada@"), result{found: 2})
		equal(t, "canceled without it", exceptOne.changed("/executions:cancel?payload=ada@"), 1)
		equal(t, "its status", r.statusOf(waiting), chronos.StatusPending)
		equal(t, "canceled by ID", r.changed("/executions:cancel?id="+waiting), 1)

		readsMails.get(base + "/executions?job=invoice&payload=ada@").want(http.StatusForbidden)
		r.call("POST", base+"/executions:redrive?job=mail&payload=", nil).problem(http.StatusBadRequest, codeInvalid, "payload")
		r.call("POST", base+"/executions:redrive?job=mail&id=", nil).problem(http.StatusBadRequest, codeInvalid, "id")
	})
	if strings.Contains(log.String(), "ada@") || !strings.Contains(log.String(), "action=payload") {
		t.Errorf("the log has the text, or lacks the refusal:\n%s", &log)
	}
}

// Each route with the parameter refuses a caller who may read no payloads, whether or not one has the text.
func TestSearchInPayloadsNeedsTheRight(t *testing.T) {
	bubble(t, Config{Authorize: anybody, AllowPayloads: true}, func(t *testing.T, r *rig) {
		waiting := mailsToAda(r)
		without := r.as(allowing(func(a Access) bool { return a.Action != ActionPayload }))
		without.h.config.AllowPayloads = true
		r.h.config.AllowPayloads = false
		tried := 0
		for _, rt := range routes {
			for _, p := range rt.query {
				if p != paramPayloadText {
					continue
				}
				tried++
				for _, caller := range []*rig{r, without} {
					present := caller.call(rt.method, rt.path+"?payload=ada@", nil).problem(http.StatusForbidden, codeForbidden, "")
					absent := caller.call(rt.method, rt.path+"?payload=eve@", nil).problem(http.StatusForbidden, codeForbidden, "")
					equal(t, rt.name, present.Detail, absent.Detail)
				}
			}
		}
		equal(t, "routes", tried, 9)
		equal(t, "the waiting mail", r.statusOf(waiting), chronos.StatusPending)
		equal(t, "failures", r.countFailed("dismissed=false"), 2)
	})
}
