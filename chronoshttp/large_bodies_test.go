package chronoshttp

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

func TestBodyThatExpandsIsRefused(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a"})
		var labels strings.Builder
		for i := range 10_000 {
			fmt.Fprintf(&labels, `"%d":"",`, i)
		}
		for _, c := range [][4]string{
			{"POST", "/jobs/a:trigger-all", `{"triggers":[` + strings.Repeat("{},", 10_000) + `{}]}`, "triggers"},
			{"POST", "/simulate", `{"drafts":[` + strings.Repeat("null,", 10_000) + `null]}`, "drafts"},
			{"PUT", "/jobs/a", `{"definition":{"labels":{` + labels.String() + `"x":""}}}`, "definition.labels"},
		} {
			p := r.call(c[0], base+c[1], c[2]).problem(http.StatusRequestEntityTooLarge, codeTooLarge, "")
			equal(t, "detail", p.Detail, c[3]+" may have 10000 entries; send fewer in each request")
		}
		// The last of 10,000 triggers is still looked at.
		r.call("POST", base+"/jobs/a:trigger-all", `{"triggers":[`+strings.Repeat("{},", 9_999)+`{"at":1}]}`).
			problem(http.StatusBadRequest, codeInvalid, "triggers[9999].at")
		equal(t, "executions", len(decode[apijson.Executions](r.get(base+"/executions")).Items), 0)
	})
	equal(t, "limits", [3]int64{entriesMax(100), entriesMax(1 << 20), entriesMax(3 << 20)}, [3]int64{10_000, 10_000, 30_000})
}

func TestEntriesOfBodies(t *testing.T) {
	members := func(n int) string { return `{` + strings.Repeat(`"a":"b",`, n-1) + `"a":"b"}` }
	for body, want := range map[string]int64{
		`{"group": "payload_json", "drop": ["a", "b"]}`:          2,
		`{"triggers": [{"payload_json": [1, 2, {}]}, null, {}]}`: 3,
		`{"jobs": [` + strings.Repeat(`"a",`, 99) + `"a"]}`:      100, // texts have no limit of their own
		members(32): 0,
		members(50): 18,
	} {
		if got, err := countEntries([]byte(body), 50); got != want || err != nil {
			t.Errorf("%s: got %d and %v, want %d", body, got, err, want)
		}
	}
}

func TestPagesOfLargePayloadsAreShort(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		payload := bytes.Repeat([]byte("x"), 256<<10)
		for i := range 9 {
			r.put(chronos.Job{ID: fmt.Sprint(i), Payload: payload})
			r.put(chronos.Job{ID: "0", Payload: payload, Priority: i})
		}
		jobs := decode[apijson.Jobs](r.get(base + "/jobs"))
		moreJobs := decode[apijson.Jobs](r.get(base + "/jobs?cursor=" + jobs.NextCursor))
		equal(t, "jobs", fmt.Sprint(len(jobs.Items), len(moreJobs.Items), moreJobs.NextCursor), "8 1")
		versions := decode[apijson.Versions](r.get(base + "/jobs/0:versions"))
		older := decode[apijson.Versions](r.get(base + "/jobs/0:versions?cursor=" + versions.NextCursor))
		equal(t, "versions", fmt.Sprint(len(versions.Items), len(older.Items), older.NextCursor), "8 1")
	})
}
