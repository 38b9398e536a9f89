package chronoshttp

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

func TestFirstPageForgetsAnErasedGroup(t *testing.T) {
	bubble(t, Config{Authorize: anybody, AllowPayloads: true}, func(t *testing.T, r *rig) {
		const group, payload = "customer-ada", "ada@example.com"
		ctx := chronos.WithActor(t.Context(), "ann")
		r.put(chronos.Job{ID: "mail", Handler: "fails", PauseGroupOnFailure: true, Schedule: chronos.Cron("@yearly")})
		_, err := r.s.Schedule(ctx, "mail", group, chronos.Cron("@yearly"), []byte(payload))
		equal(t, "Schedule", err, nil)
		failed := r.enqueue("mail", 2, chronos.TriggerRequest{Group: group, Payload: []byte(payload)})[0]
		r.call("POST", base+"/executions/"+failed.ID+":dismiss", nil).want(http.StatusOK)
		r.pass(time.Minute)
		check := func(isShown bool) {
			for path, text := range map[string]string{
				"/executions?payloads=true":                  payload,
				"/groups?payloads=true":                      payload,
				"/findings":                                  group,
				"/jobs:scheduled":                            group,
				"/search?q=ada":                              group,
				"/changes:notable?fold=true":                 group,
				"/changes:notable?kind=group.scheduled":      group,
				"/changes:notable?kind=executions.dismissed": group,
			} {
				answer := fmt.Sprint(decode[any](r.get(base + path).want(http.StatusOK)))
				equal(t, path+" has "+text, strings.Contains(answer, text), isShown)
			}
		}
		check(true)
		_, err = r.s.Erase(ctx, group)
		equal(t, "Erase", err, nil)
		check(false)
	})
}
