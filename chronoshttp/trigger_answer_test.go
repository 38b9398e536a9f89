package chronoshttp

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

func TestDuplicatesBringLimitedHistory(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		const attempts, errorSize, entries = 9, 4000, 600
		r.handle("verbose", func(context.Context, chronos.Execution) error { return errors.New(strings.Repeat("x", errorSize)) })
		r.put(chronos.Job{ID: "a", Handler: "verbose", Retry: chronos.Retry{MaxAttempts: attempts, Max: time.Second}})
		// The first request waits for the failures, and the second finds them.
		for _, query := range []string{"?wait=1m", "", "?wait=1s"} {
			answer := r.call("POST", triggerPath+"-all"+query, listOf(`{"key":"k"}`, entries)).want(http.StatusAccepted)
			list := decode[apijson.Triggered](answer).Executions
			if size := len(answer.body); size < historyMax-megabyte || size > historyMax+megabyte {
				t.Errorf("%q: the answer has %d bytes", query, size)
			}
			first, last := list[0], list[entries-1]
			equal(t, "the first", [3]int{len(first.Attempts), first.Elided, len(first.Error)}, [3]int{attempts, 0, errorSize})
			equal(t, "the last", [3]int{len(last.Attempts), last.Elided, len(last.Error)}, [3]int{0, attempts, briefError})
		}
	})
}
