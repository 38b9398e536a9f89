package chronosclient

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// Execution is one run of a job. Its fields mean the same as those of chronos.Execution.
type Execution struct {
	ID     string    `json:"id"`
	Job    string    `json:"job"`
	Due    time.Time `json:"due"` // for an item, the time of the call
	At     time.Time `json:"at"`  // TriggerRequest.At
	Group  string    `json:"group"`
	Key    string    `json:"key"`
	Origin string    `json:"origin"` // "trigger", "schedule", "backfill" or "follow"

	Status  Status `json:"status"`
	Reason  string `json:"reason"`  // why it has ended with this status, such as "replaced"
	Waiting string `json:"waiting"` // what a pending execution waits for, such as "paused", "signal" or "children"
	Missing string `json:"missing"` // the handler or label that it needs, and that no running node has

	Attempt  int       `json:"attempt"`  // number of the current or newest attempt, from 1
	Attempts []Attempt `json:"attempts"` // the first and the newest nine
	Error    string    `json:"error"`    // of the newest attempt

	Output          []byte `json:"output_base64"` // what the handler has set; TriggerAll and Executions leave it out
	OutputTruncated bool   `json:"output_truncated"`

	ReadyAt time.Time `json:"ready_at"` // when its current or next attempt may start; zero in a wait without a timeout
	EndedAt time.Time `json:"ended_at"`

	// Duplicate reports whether TriggerRequest.Key was already in use, or TriggerRequest.Unique has found an unfinished
	// item, so that this is the earlier execution. After a long outage, an earlier request of the same call may have
	// created it. Only Trigger and TriggerAll set Duplicate.
	Duplicate bool `json:"duplicate"`
}

// Final reports whether the execution has ended.
func (x Execution) Final() bool {
	return x.Status != "" && x.Status != StatusPending && x.Status != StatusRunning
}

// Attempt is one call of the handler or the webhook.
type Attempt struct {
	Number  int       `json:"number"`
	Started time.Time `json:"started"`
	Ended   time.Time `json:"ended"`
	Status  Status    `json:"status"`
	Reason  string    `json:"reason"`
	Error   string    `json:"error"`
	Log     string    `json:"log"` // what the handler has logged; only Execution and Wait set it
}

// Status is the state of an execution.
type Status string

// The statuses. All but StatusPending and StatusRunning are final.
const (
	StatusPending    Status = "pending"    // waits for its time, its turn, capacity or a retry
	StatusRunning    Status = "running"    // a node has it
	StatusSucceeded  Status = "succeeded"  // the handler returned no error
	StatusFailed     Status = "failed"     // after all retries
	StatusCanceled   Status = "canceled"   // a caller or a policy canceled it
	StatusTerminated Status = "terminated" // ended while it ran; its result is refused
	StatusTimedOut   Status = "timed_out"  // the last attempt exceeded Job.Timeout
	StatusLost       Status = "lost"       // its node died, and it is not repeated
	StatusSkipped    Status = "skipped"    // never ran, because of the overlap policy or a pause
	StatusMissed     Status = "missed"     // never ran: it could not start in time
	StatusDropped    Status = "dropped"    // never ran: the overlap buffer was full
)

// executionJSON is an execution in an answer. The server sends an output as Text if it is valid UTF-8, and otherwise in base64.
type executionJSON struct {
	Execution
	Text string `json:"output"`
}

func (x executionJSON) isComplete() bool { return x.ID != "" }

func (x executionJSON) execution() Execution {
	if x.Text != "" {
		x.Output = []byte(x.Text)
	}
	return x.Execution
}

// synced is the query of a read that sees all earlier writes. It costs the scheduler a write.
var synced = url.Values{"sync": {"true"}}

// Execution returns an execution as the node that answers has it, which may be a moment behind. It returns ErrNotFound
// only if no node has it. It needs the action read.
func (c *Client) Execution(ctx context.Context, id string) (Execution, error) {
	x, err := c.readExecution(ctx, id, request{})
	if errors.Is(err, ErrNotFound) {
		return c.readExecution(ctx, id, request{query: synced})
	}
	return x, err
}

// readExecution reads an execution with the options of r.
func (c *Client) readExecution(ctx context.Context, id string, r request) (Execution, error) {
	if err := checkExecution(id); err != nil {
		return Execution{}, err
	}
	r.method = http.MethodGet
	r.path = pathOf("/executions/", id)
	r.status = http.StatusOK
	var x executionJSON
	if err := c.newCall().do(ctx, r, &x); err != nil {
		return Execution{}, err
	}
	return x.execution(), nil
}

// checkExecution refuses an ID that would name another route: a second colon begins an action.
func checkExecution(id string) error {
	if strings.Count(id, ":") != 1 {
		return invalid("id", fmt.Sprintf("%q is not an execution ID", id))
	}
	return nil
}

// Payload returns the payload of an item, which is kept while the item is unfinished or can be redriven. It returns nil
// after a success, and for an execution that uses its job's payload. For the run of a group's schedule, it returns the
// payload that the schedule has now.
//
// It sees all earlier writes, which costs the scheduler a write. It needs the action payload, and
// Config.AllowPayloads of chronoshttp.
func (c *Client) Payload(ctx context.Context, id string) ([]byte, error) {
	if err := checkExecution(id); err != nil {
		return nil, err
	}
	var p payloadJSON
	if err := c.newCall().do(ctx, get(pathOf("/executions/", id)+":payload", synced), &p); err != nil {
		return nil, err
	}
	return p.data(), nil
}

const (
	// serverWait is how long the server holds a request of Wait. Proxies allow that by default.
	serverWait = 10 * time.Second
	// longestPoll is the longest time between two requests if the server answers them at once.
	longestPoll = time.Second
	// waitsPerConnection is after how many requests Wait opens a new connection, which may reach another node. A node
	// that is cut off from its cluster never sees the execution end, and reports no error.
	waitsPerConnection = 6
)

// Wait blocks until the execution has ended, and returns its final state. Its error is nil even if the execution has
// failed: check Status. The result of an item can be read for at least 15 minutes after its end. It needs the action
// read.
func (c *Client) Wait(ctx context.Context, id string) (Execution, error) {
	query := url.Values{"wait": {serverWait.String()}}
	pause := firstPause
	for n := 1; ; n++ {
		next := time.Now().Add(pause)
		x, err := c.readExecution(ctx, id, request{query: query, wait: serverWait, closesConnection: n%waitsPerConnection == 0})
		if err != nil || x.Final() {
			return x, err
		}
		sleep(ctx, time.Until(next))
		pause = min(2*pause, longestPoll)
	}
}
