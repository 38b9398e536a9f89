package chronoshttp

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/chronos-go/chronos/internal/bridge"
)

// A network or proxy can deliver a request long after its caller has given up, and so undo later writes. So answers
// tell the cluster's time, and a caller says on that clock until when it waits. The caller's own clock may be wrong.

const headerTime = "Chronos-Time"

var headerDeadline = param{name: "Chronos-Deadline", kind: "integer", doc: "408 late, and no change, if the node cannot begin the call by this time: milliseconds since 1970 on the cluster's clock, which answers tell in the header Chronos-Time"}

// clusterTime returns the scheduler's time in milliseconds since 1970.
func (h *Handler) clusterTime() int64 { return bridge.Of(h.config.Scheduler).Source.Now().UnixMilli() }

// tellTime adds the time to an answer. Call it just before the answer leaves, because a request may have waited for long.
func (h *Handler) tellTime(w http.ResponseWriter) {
	w.Header().Set(headerTime, strconv.FormatInt(h.clusterTime(), 10))
}

// refuseIfLate refuses a write whose deadline has passed. Call it after the body has arrived and has its turn: a network
// can hold back the body alone, and a refusal during an upload can reach the caller as a broken connection.
func (c *call) refuseIfLate() error {
	text := c.r.Header.Get(headerDeadline.name)
	if text == "" || c.route.method == http.MethodGet {
		return nil
	}
	deadline, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return invalid(headerDeadline.name, fmt.Sprintf("is %.40q; send milliseconds since 1970, counted on from the header %s of an answer", text, headerTime))
	}
	if now := c.h.clusterTime(); now > deadline {
		return problem{Status: http.StatusRequestTimeout, Code: codeLate, Time: now,
			Detail: "the deadline of this request has passed, so it had no effect; if you still want it, send it again with a new " + headerDeadline.name}
	}
	return nil
}
