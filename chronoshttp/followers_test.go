package chronoshttp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

func TestOutputSoFarAndFollowers(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.handle("long", func(ctx context.Context, _ chronos.Execution) error {
			chronos.SetOutput(ctx, []byte("so far"))
			time.Sleep(time.Minute)
			return nil
		})
		r.put(chronos.Job{ID: "import", Handler: "long"})
		r.put(chronos.Job{ID: "a", Follow: chronos.Follow{Job: "import"}})
		r.put(chronos.Job{ID: "b", Follow: chronos.Follow{Job: "import"}})
		path := base + "/executions/" + decode[executionJSON](r.call("POST", base+"/jobs/import:trigger", nil)).ID
		r.pass(10 * time.Second)
		x := decode[executionJSON](r.get(path).want(http.StatusOK))
		equal(t, "while it runs", [2]any{x.Stage, *x.Output}, [2]any{chronos.StageRunning, "so far"})

		r.pass(time.Minute)
		first := decode[followersJSON](r.get(path + ":followers?limit=1").want(http.StatusOK))
		rest := decode[followersJSON](r.get(path + ":followers?cursor=" + first.NextCursor).want(http.StatusOK))
		equal(t, "pages", [4]any{first.Items[0].Job, len(rest.Items), rest.Items[0].Job, rest.NextCursor}, [4]any{"a", 1, "b", ""})
		r.get(base + "/executions/import:none:followers").want(http.StatusNotFound)
	})
}

func TestFollowersOfRefusedJobsAreLeftOut(t *testing.T) {
	authorize := func(_ *http.Request, a Access) (string, error) {
		if a.Job == "a" || a.Job == "c" {
			return "", ErrUnauthenticated
		}
		return "ann", nil
	}
	bubble(t, Config{Authorize: authorize}, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "import"})
		for _, id := range []string{"a", "b", "c"} {
			r.put(chronos.Job{ID: id, Follow: chronos.Follow{Job: "import"}})
		}
		id := decode[executionJSON](r.call("POST", base+"/jobs/import:trigger", nil)).ID
		r.pass(time.Second)
		page := decode[followersJSON](r.get(base + "/executions/" + id + ":followers?limit=1").want(http.StatusOK))
		equal(t, "page", [2]string{page.Items[0].Job, page.NextCursor}, [2]string{"b", ""})
	})
}

func TestLogsOfAnUnfinishedExecution(t *testing.T) {
	log := slog.New(chronos.NewLogHandler(io.Discard, func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, nil) }))
	open(t, func(t *testing.T, r *rig) {
		r.handle("talks", func(ctx context.Context, x chronos.Execution) error {
			log.InfoContext(ctx, fmt.Sprint("attempt-", x.Attempt))
			time.Sleep(time.Minute)
			return errors.New("boom")
		})
		r.put(chronos.Job{ID: "job", Handler: "talks", Retry: chronos.Retry{MaxAttempts: 2, Initial: time.Minute, NoJitter: true}})
		path := base + "/executions/" + decode[executionJSON](r.call("POST", base+"/jobs/job:trigger", nil)).ID
		logs := func(after time.Duration) (running, first string) {
			r.pass(after)
			x := decode[executionJSON](r.get(path))
			for _, a := range x.Attempts[:min(1, len(x.Attempts))] {
				first = a.Log
			}
			return x.RunningLog, first
		}
		running, _ := logs(30 * time.Second)
		equal(t, "while it runs", strings.Contains(running, "attempt-1"), true)
		running, first := logs(time.Minute)
		equal(t, "while it waits for a retry", [2]any{running, strings.Contains(first, "attempt-1")}, [2]any{"", true})

		path = base + "/executions/" + decode[executionJSON](r.call("POST", base+"/jobs/job:trigger", `{"overlap": "allow_all"}`)).ID
		r.pass(10 * time.Second)
		r.call("POST", path+":terminate", nil).want(http.StatusOK)
		running, first = logs(0)
		equal(t, "after it was terminated", [2]any{running, strings.Contains(first, "attempt-1")}, [2]any{"", true})
		r.pass(3 * time.Minute)
	})
}
