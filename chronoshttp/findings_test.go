package chronoshttp

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

func TestFindingsWithinTheCallersAccess(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		if items := decode[apijson.Findings](r.get(base + "/findings").want(http.StatusOK)).Items; items == nil || len(items) > 0 {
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
			items := decode[apijson.Findings](team.get(base + "/findings").want(http.StatusOK)).Items
			if len(items) != 1 || items[0].Code != "failing" || items[0].Subject.Execution != own.ID || items[0].Error != "boom" {
				t.Errorf("without %v: %+v", hidden, items)
			}
		}
	})
}

func TestSelectionListsWhatAFindingCounts(t *testing.T) {
	for _, jobs := range []int{1, 6} { // six share one finding
		open(t, func(t *testing.T, r *rig) {
			for i := range jobs {
				id := fmt.Sprint("job-", i)
				r.put(chronos.Job{ID: id, Handler: "fails", Parallel: 1})
				r.triggerAll(id, chronos.TriggerRequest{}, chronos.TriggerRequest{At: time.Now().Add(time.Hour)})
			}
			f := decode[apijson.Findings](r.get(base + "/findings").want(http.StatusOK)).Items[0]
			var fields map[string]any
			if data, err := json.Marshal(f.Selection); err != nil || json.Unmarshal(data, &fields) != nil {
				t.Fatal(f, err)
			}
			query := url.Values{}
			for name, value := range fields {
				query.Set(name, fmt.Sprint(value))
			}
			listed := decode[map[string]any](r.get(base + "/executions?" + query.Encode()).want(http.StatusOK))["items"].([]any)
			if !f.OnList || len(listed) != jobs || query.Has("error_group") != (jobs > 1) {
				t.Errorf("%s lists %d executions for %+v", query.Encode(), len(listed), f)
			}
		})
	}
}
