package chronoshttp

import (
	"errors"
	"net/http"
	"slices"
	"testing"

	"github.com/chronos-go/chronos"
)

func TestFindingsWithinTheCallersAccess(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		if items := decode[findingsJSON](r.get(base + "/findings").want(http.StatusOK)).Items; items == nil || len(items) > 0 {
			t.Errorf("without jobs: %#v", items)
		}
		r.put(chronos.Job{ID: "secret", Handler: "fails"})
		r.put(chronos.Job{ID: "own", Handler: "fails"})
		r.triggerAll("secret", chronos.TriggerRequest{})
		own := r.triggerAll("own", chronos.TriggerRequest{})[0]
		for _, hidden := range [][]string{{"secret", AllJobs}, {"secret"}} {
			team := r.as(func(_ *http.Request, a Access) (string, error) {
				if slices.Contains(hidden, a.Job) {
					return "", errors.New("of another team")
				}
				return "bob", nil
			})
			items := decode[findingsJSON](team.get(base + "/findings").want(http.StatusOK)).Items
			if len(items) != 1 || items[0].Code != "failing" || items[0].Subject.Execution != own.ID || items[0].Error != "boom" {
				t.Errorf("without %v: %+v", hidden, items)
			}
		}
	})
}
