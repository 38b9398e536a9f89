package chronoshttp

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// A trigger for later can be moved and canceled while it waits, and its job is not deleted by mistake.
func TestTriggerLater(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "job"})
		at := func(d time.Duration) string { return fmt.Sprintf(`{"at": %q}`, time.Now().Add(d).Format(time.RFC3339)) }
		later := func() string {
			x := decode[apijson.Execution](r.call("POST", base+"/jobs/job:trigger", at(time.Hour)).want(http.StatusAccepted))
			if x.Final || time.Until(x.At) < 59*time.Minute {
				t.Errorf("%+v", x)
			}
			return base + "/executions/" + x.ID
		}
		moved, canceled := later(), later()
		later()
		if s := decode[apijson.Job](r.get(base + "/jobs/job").want(http.StatusOK)).State; s.Triggers != 3 || s.NextTrigger.IsZero() {
			t.Errorf("%+v", s)
		}
		r.call("POST", canceled+":cancel?unless_started=true", nil).want(http.StatusOK)
		r.call("POST", moved+":move", at(time.Minute)).want(http.StatusOK)
		r.pass(2 * time.Minute)
		equal(t, "moved", decode[apijson.Execution](r.get(moved).want(http.StatusOK)).Status, chronos.StatusSucceeded)
		r.call("POST", moved+":move", at(time.Minute)).problem(http.StatusConflict, codeConflict, "")
		r.call("DELETE", base+"/jobs/job", nil).problem(http.StatusConflict, codeConflict, "")
		r.call("DELETE", base+"/jobs/job", nil, "If-Match", "*").problem(http.StatusConflict, codeConflict, "")
		r.call("DELETE", base+"/jobs/job?drop_triggers=true", nil, "If-Match", "*").want(http.StatusNoContent)
	})
}

func TestTriggerGroups(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "job"})
		first := decode[apijson.Execution](r.call("POST", base+"/jobs/job:trigger", `{"group": "doc", "at": "2000-01-01T00:01:00Z"}`).want(http.StatusAccepted))
		all := decode[apijson.Triggered](r.call("POST", base+"/jobs/job:trigger-all", `{"triggers": [
			{"key": "k", "group": "doc", "replace": true, "max_delay": "5m", "at": "2000-01-01T01:00:00Z"},
			{"key": "k"},
			{"group": "other"}]}`).want(http.StatusAccepted)).Executions
		equal(t, "replaced", fmt.Sprint(all[0].ID, all[0].Group, all[0].At.Sub(first.CreatedAt), all[0].Duplicate), fmt.Sprint(first.ID, "doc", 5*time.Minute, false))
		equal(t, "same key", fmt.Sprint(all[1].ID, all[1].Duplicate), fmt.Sprint(first.ID, true))
		equal(t, "third", all[2].Group, "other")

		r.call("POST", base+"/jobs/job:trigger", `{"replace": true}`).problem(http.StatusBadRequest, codeInvalid, "group")
		r.call("POST", base+"/jobs/job:trigger-all", `{"triggers": [{}, {"replace": true}]}`).problem(http.StatusBadRequest, codeInvalid, "triggers.group")
		r.call("POST", base+"/jobs/job:trigger-all", `{"triggers": [{}]}`, "Idempotency-Key", "k").problem(http.StatusBadRequest, codeInvalid, "Idempotency-Key")
		r.call("POST", base+"/jobs/job:trigger", `{"key": "a"}`, "Idempotency-Key", "b").problem(http.StatusBadRequest, codeInvalid, "key")
		r.call("POST", base+"/jobs/job:trigger", `{"key": "a"}`, "Idempotency-Key", "a").want(http.StatusAccepted)
		r.call("POST", base+"/jobs/none:trigger-all", `{"triggers": [{}]}`).problem(http.StatusNotFound, codeNotFound, "")
	})
}

// After an interruption, the caller has to know which triggers not to repeat.
func TestInterruptedListNamesStoredTriggers(t *testing.T) {
	p := triggersProblem(chronos.ErrDiskFull, []chronos.Execution{{ID: "job:1"}, {ID: "job:2"}})
	equal(t, "answer", fmt.Sprint(p.Status, p.Stored), "507 [job:1 job:2]")
}

func TestPayloadAsJSON(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		j := decode[apijson.Job](r.call("PUT", base+"/jobs/job", `{"definition": {"handler": "ok", "payload_json": ["of the", "job"]}}`).want(http.StatusOK))
		equal(t, "shown", *j.Definition.Payload, `["of the","job"]`)
		for body, want := range map[string]string{
			`{"payload_json": {"id": 12345678901234567890, "to": "<a>", "To": [1.50, null]}, "note": "n"}`: `{"id":12345678901234567890,"to":"<a>","To":[1.50,null]}`,
			`{"payload_json": {"a": 1, "a": "\ud83d"}}`:                                                    `{"a":1,"a":"\ud83d"}`,
			`{"payload_json": "text"}`:                                                                     `"text"`,
			`{"payload_json": false}`:                                                                      `false`,
			`{"payload_json": null}`:                                                                       `["of the","job"]`,
			`{"payload_json": null, "payload": "text"}`:                                                    `text`,
			`{"payload": "{\"id\": 7}"}`:                                                                   `{"id": 7}`,
		} {
			equal(t, body, *decode[apijson.Execution](r.call("POST", base+"/jobs/job:trigger?wait=1s", body).want(http.StatusAccepted)).Output, "got "+want)
		}
		for body, field := range map[string]string{
			`{"payload_json": 1, "payload": ""}`:                       "payload_json",
			`{"payload_json": 1, "payload_base64": "AA=="}`:            "payload_json",
			`{"payload_json": {"id": }}`:                               "body",
			`{"payload_json": ` + strings.Repeat("[", 1_000_000) + `}`: "body",
		} {
			r.call("POST", base+"/jobs/job:trigger", body).problem(http.StatusBadRequest, codeInvalid, field)
		}
		p := r.call("POST", base+"/jobs/job:trigger-all", `{"triggers": [{"payload": {"id": 7}}]}`).problem(http.StatusBadRequest, codeInvalid, "triggers[0].payload")
		equal(t, "advice", strings.Contains(p.Detail, "payload_json"), true)
	})
}

func TestAgeOfARepeatIsChecked(t *testing.T) {
	open(t, func(_ *testing.T, r *rig) {
		r.put(chronos.Job{ID: "job"})
		for _, age := range []string{"20", "-1s"} {
			r.call("POST", base+"/jobs/job:trigger", nil, headerRepeating.name, age).problem(http.StatusBadRequest, codeInvalid, headerRepeating.name)
		}
	})
}
