package chronoshttp

import (
	"errors"
	"net/http"
	"slices"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

func TestErase(t *testing.T) {
	const groupPath, jobPath = base + "/groups:erase", base + "/jobs/a:erase"
	onlyJobA := func(_ *http.Request, a Access) (string, error) {
		if a.Job != "" && a.Job != "a" {
			return "", errors.New("not yours")
		}
		return "bea", nil
	}
	open(t, func(t *testing.T, r *rig) {
		for _, job := range []string{"a", "b"} {
			r.put(chronos.Job{ID: job})
			r.triggerAll(job, chronos.TriggerRequest{Group: "ada"}, chronos.TriggerRequest{Group: "bob"})
		}
		offered := func() bool { return slices.Contains(decode[sessionJSON](r.get(base+"/session")).Actions, ActionErase) }
		r.call("POST", groupPath, apijson.Group{Group: "ada"}).problem(http.StatusForbidden, codeForbidden, "")
		r.call("POST", jobPath, nil).problem(http.StatusForbidden, codeForbidden, "")
		equal(t, "offered by default", offered(), false)

		r.h.config.AllowErase = true
		equal(t, "offered", offered(), true)
		r.call("POST", groupPath, apijson.Group{}).problem(http.StatusBadRequest, codeInvalid, "group")
		equal(t, "erased", decode[apijson.Changed](r.call("POST", groupPath, apijson.Group{Group: "ada"}).want(http.StatusOK)).Count, 2)
		change := decode[apijson.Changes](r.get(base + "/changes")).Items[0]
		equal(t, "change", change, apijson.JobChange{Kind: chronos.EventErased, At: change.At, Erased: 2, Actor: "ann", Note: "a group"})

		r.h.config.Authorize = onlyJobA
		r.call("POST", groupPath, apijson.Group{Group: "bob"}).problem(http.StatusForbidden, codeForbidden, "")
		r.call("POST", base+"/jobs/b:erase", nil).problem(http.StatusForbidden, codeForbidden, "")
		r.call("POST", jobPath, nil, "If-Match", `"7"`).problem(http.StatusPreconditionFailed, codePrecondition, "")
		r.call("POST", jobPath, nil).want(http.StatusNoContent)
		r.get(base+"/jobs/a:versions").problem(http.StatusNotFound, codeNotFound, "")
		equal(t, "changes that this caller sees", len(decode[apijson.Changes](r.get(base+"/changes")).Items), 0)
	})
}
