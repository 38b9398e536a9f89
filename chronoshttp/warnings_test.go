package chronoshttp

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	testrig "github.com/chronos-go/chronos/internal/testutil/rig"
)

// logOf returns what the scheduler logs during a test. The API names none of its callers.
func logOf(t *testing.T, test func(n *testrig.Node, r *rig)) string {
	var log testrig.SafeBuffer
	testrig.InMemory(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(n *testrig.Node) {
		n.MustHandle(testrig.Succeed)
		n.Start()
		test(n, on(n.T, n.Scheduler, func(*http.Request, Access) (string, error) { return "", nil }))
		synctest.Wait()
	})
	return log.String()
}

func TestLogWarnsOfARequestForAPayloadBeyondMaxRuns(t *testing.T) {
	const hourly = "0 * * * *"
	second := "invoice 2"
	for name, c := range map[string]struct {
		path     string
		body     any
		warnings int
	}{
		"schedule":                      {":schedule", apijson.ScheduleGroup{Group: "ann", Schedule: hourly, Payload: &second}, 1},
		"reschedule":                    {":reschedule", apijson.Reschedule{Group: "ann", Schedule: hourly, Payload: &second}, 1},
		"reschedule, keeping a payload": {":reschedule", apijson.Reschedule{Group: "ann", Schedule: hourly}, 0},
	} {
		log := logOf(t, func(n *testrig.Node, r *rig) {
			n.MustPut(chronos.Job{ID: "digest", MaxRuns: 1})
			r.schedule("ann", hourly, "invoice 1")
			n.AdvanceTo("01:30:00")
			r.call("POST", digestPath+c.path, c.body).want(http.StatusOK)
		})
		equal(t, name, strings.Count(log, "has used up MaxRuns"), c.warnings)
		equal(t, "the log has the payload", strings.Contains(log, second), false)
	}
}
