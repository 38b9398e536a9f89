package chronoshttp

import (
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

func TestEachWriteIsRefusedAfterItsDeadline(t *testing.T) {
	config := Config{Authorize: anybody, AllowErase: true, AllowRecover: true, AllowRemoveMember: true}
	bubble(t, config, func(t *testing.T, r *rig) {
		for _, rt := range routes {
			if rt.method == http.MethodGet {
				continue
			}
			var body any
			if rt.body != nil && !rt.empty {
				body = "{}"
			}
			now := time.Now().UnixMilli()
			got := r.call(rt.method, strings.Replace(rt.path, "{id}", "a", 1), body, headerDeadline.name, strconv.FormatInt(now-1, 10))
			equal(t, rt.name, got.problem(http.StatusRequestTimeout, codeLate, "").Time, now)
		}
	})
}

func TestDeadlineCountsOnTheTimeOfAnswers(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a"})
		now := r.call("GET", base+"/jobs/a", nil, headerDeadline.name, "0").want(http.StatusOK).header.Get(headerTime)
		equal(t, "time", now, strconv.FormatInt(time.Now().UnixMilli(), 10))
		r.call("DELETE", base+"/jobs/a", nil, headerDeadline.name, "10s").problem(http.StatusBadRequest, codeInvalid, headerDeadline.name)
		done := r.call("DELETE", base+"/jobs/a", nil, headerDeadline.name, now).want(http.StatusNoContent)
		equal(t, "an answer without a body has the time", done.header.Get(headerTime) != "", true)
	})
}
