package chronoshttp

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/apijson"
)

// putExamples are the bodies of a PUT that openapi.json shows.
var putExamples = object{
	"handler": object{
		"summary": "Call a function of the program on weekdays at 9, and try three times",
		"value": apijson.Put{
			Definition: apijson.Definition{
				Schedule: "CRON_TZ=Europe/Berlin 0 9 * * MON-FRI", Handler: "send-invoices", Labels: map[string]string{"team": "billing"},
				Timeout: apijson.Duration(5 * time.Minute), Retry: &apijson.Retry{MaxAttempts: 3},
			},
			Note: "after the outage of Monday",
		},
	},
	"webhook": object{
		"summary": "Send a request every hour",
		"value":   json.RawMessage(`{"definition": {"schedule": "@every 1h", "webhook": {"url": "https://example.com/sync", "bearer": "token-of-the-receiver"}}}`),
	},
}

// TestPutExamples puts the bodies that openapi.json shows.
func TestPutExamples(t *testing.T) {
	request := spec.operation(&routes[slices.IndexFunc(routes, func(rt route) bool { return rt.name == "putJob" })])["requestBody"].(object)
	shown := request["content"].(object)["application/json"].(object)["examples"].(object)
	open(t, func(t *testing.T, r *rig) {
		for _, name := range slices.Sorted(maps.Keys(shown)) {
			body, err := json.Marshal(shown[name].(object)["value"])
			if err != nil {
				t.Fatal(err)
			}
			r.call("PUT", base+"/jobs/"+name, string(body)).want(http.StatusOK)
		}
	})
}

// After a lost answer, the repeat of a conditional put learns whether the job has its definition.
func TestFailedPreconditionSaysIfUnchanged(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		put := func(handler string, headers ...string) *reply {
			return r.call("PUT", base+"/jobs/job", `{"definition": {"handler": "`+handler+`", "schedule": "@every 60s"}}`, headers...)
		}
		unchanged := func(a *reply) bool { return a.problem(http.StatusPreconditionFailed, codePrecondition, "").Unchanged }
		equal(t, "no job", unchanged(put("ok", "If-Match", `"1"`)), false)
		put("ok", "If-None-Match", "*").want(http.StatusOK)
		equal(t, "repeated creation", unchanged(put("ok", "If-None-Match", "*")), true)
		put("fails", "If-Match", `"1"`).want(http.StatusOK)
		equal(t, "repeated edit", unchanged(put("fails", "If-Match", `"1"`)), true)
		equal(t, "other edit", unchanged(put("ok", "If-Match", `"1"`)), false)
	})
}

func TestWebhookNeedsNoURLBesideASecretOne(t *testing.T) {
	open(t, func(t *testing.T, r *rig) { // the rig compares the body with openapi.json
		r.call("PUT", base+"/jobs/job", `{"definition": {"webhook": {"secret_url": "https://example.com/hook/s3cret"}}}`).want(http.StatusOK)
		// Requests and answers share the schema, so it cannot say this. Clients of an earlier openapi.json rely on it.
		if answer := string(r.call("GET", base+"/jobs/job", "").body); !strings.Contains(answer, `"url":""`) {
			t.Errorf("the answer has no url: %s", answer)
		}
	})
}
