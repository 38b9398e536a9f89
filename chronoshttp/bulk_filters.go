package chronoshttp

import (
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/apijson"
)

// A route that changes many executions never ignores a filter, because it would then change more than its caller has
// meant. An empty filter is most likely a variable that nobody has set. A route that only reads takes it for no filter.

// isBulk reports whether a route changes all executions that its filters select. Such a route answers with their number.
func (rt *route) isBulk() bool {
	switch rt.result.(type) {
	case apijson.Changed, apijson.CanceledBackfill:
		return true
	}
	return false
}

// checkFilter refuses a value of a filter that states no condition.
func (p param) checkFilter(value string) error {
	if p.name != "group" && p.name != "key" { // these may consist of spaces, and then select only that name
		value = strings.TrimSpace(value)
	}
	switch {
	case value == "":
		return invalid(p.name, "is empty; a call that changes many executions needs a value for each of its filters")
	case value == "false" && (p == paramNeverRan || p == paramOwed || p == paramWanted || p == paramKeptSteps):
		return invalid(p.name, "is false, which sets no condition; use true, or leave it out")
	case p.kind == "time" && isZeroTime(value):
		return invalid(p.name, "is the zero time, which sets no bound; give a time, or leave it out")
	}
	return nil
}

func isZeroTime(text string) bool {
	t, err := time.Parse(time.RFC3339Nano, text)
	return err == nil && t.IsZero()
}

// checkFilters refuses a request for a bulk route if a filter in its query is empty, or if a filter would be overlooked.
func (c *call) checkFilters() error {
	if !c.route.isBulk() {
		return nil
	}
	query, err := url.ParseQuery(c.r.URL.RawQuery) // URL.Query silently drops a malformed parameter
	if err != nil {
		return invalid("query", "is malformed; in a value, write % as %25, and ; as %3B")
	}
	for _, p := range c.route.query {
		if p == paramNote {
			continue
		}
		for _, value := range query[p.name] {
			if err := p.checkFilter(value); err != nil {
				return err
			}
		}
	}
	if c.route.body == nil && c.r.ContentLength != 0 {
		return c.refuseBody()
	}
	return nil
}

// checkFilterIn refuses the decoded body of a bulk route if its filter is empty.
func (c *call) checkFilterIn(body any) error {
	if !c.route.isBulk() {
		return nil
	}
	switch b := body.(type) {
	case *apijson.Group:
		return param{name: "group"}.checkFilter(b.Group)
	case *apijson.CancelBackfill:
		return param{name: "backfill"}.checkFilter(b.Backfill)
	}
	return nil
}

// refuseBody refuses a request whose body has content. Some clients send {} or null with every POST.
func (c *call) refuseBody() error {
	err := c.receiveBody()
	if err != nil && problemOf(err).Status >= http.StatusInternalServerError { // the server is busy, so the body may be valid
		return err
	}
	content := strings.Join(strings.Fields(string(c.body)), "")
	if err == nil && (content == "" || content == "{}" || content == "null") {
		return nil
	}
	return invalid("body", "has no meaning for this call; send the filters in the query")
}
