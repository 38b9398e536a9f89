package chronoshttp

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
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
		path := base + "/executions/" + decode[apijson.Execution](r.call("POST", base+"/jobs/import:trigger", nil)).ID
		r.pass(10 * time.Second)
		x := decode[apijson.Execution](r.get(path).want(http.StatusOK))
		equal(t, "while it runs", [2]any{x.Stage, *x.Output}, [2]any{chronos.StageRunning, "so far"})

		r.pass(time.Minute)
		first := decode[apijson.Followers](r.get(path + ":followers?limit=1").want(http.StatusOK))
		rest := decode[apijson.Followers](r.get(path + ":followers?cursor=" + first.NextCursor).want(http.StatusOK))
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
		id := decode[apijson.Execution](r.call("POST", base+"/jobs/import:trigger", nil)).ID
		r.pass(time.Second)
		page := decode[apijson.Followers](r.get(base + "/executions/" + id + ":followers?limit=1").want(http.StatusOK))
		equal(t, "page", [2]string{page.Items[0].Job, page.NextCursor}, [2]string{"b", ""})
	})
}
