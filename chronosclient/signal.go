package chronosclient

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"unicode/utf8"
)

// These are the limits of chronos.Scheduler.Signal.
const (
	maxSignalName    = 128
	maxSignalPayload = 256 << 10
)

// signalJSON is a signal in a request.
type signalJSON struct {
	Key     string          `json:"key,omitempty"`
	Name    string          `json:"name"`
	Payload json.RawMessage `json:"payload_json,omitempty"`
}

// Signal sends a signal to an execution, for its handler's chronos.Await, and returns when it is on disk. payload is JSON
// of at most 256 KiB, or empty for the zero value. The execution keeps a signal that it does not wait for yet. It needs
// the action trigger.
//
// The first signal of a name counts. A repeat returns nil and changes nothing, also after the execution's end, for as
// long as its key or its record lasts. So your program can safely repeat the call after [ErrUncertain].
//
// A first signal gets [ErrConflict] if the wait for it has timed out, or if the execution has ended or is being canceled.
// The handler will not see it then. [ErrNotFound] means that there is no such execution, perhaps not yet. The refusal of
// a node whose release has no signals matches neither.
func (c *Client) Signal(ctx context.Context, id, name string, payload []byte) error {
	if err := checkExecution(id); err != nil {
		return err
	}
	return c.signal(ctx, pathOf("/executions/", id), signalJSON{Name: name, Payload: payload})
}

// Signal sends a signal to the item with this TriggerRequest.Key. The value is sent as JSON. [Client.Signal] has the rules.
//
// If the item is still a row of the scheduler's outbox, nil may mean that the signal waits there, too. It can then still lose
// to a short timeout, or be refused, which only the finding "signal-refused" tells.
func (j *TypedJob[T]) Signal(ctx context.Context, key, name string, value any) error {
	if err := cmp.Or(checkJob("job", j.id), checkName("key", key), checkSize("key", len(key), 256)); err != nil {
		return err
	}
	payload, err := marshalValue(value)
	if err != nil {
		return err
	}
	return j.client.signal(ctx, jobPath(j.id), signalJSON{Key: key, Name: name, Payload: payload})
}

// signal sends a signal to the job or execution at a path.
func (c *Client) signal(ctx context.Context, path string, s signalJSON) error {
	if err := cmp.Or(checkName("name", s.Name), checkSize("name", len(s.Name), maxSignalName), checkSize("payload", len(s.Payload), maxSignalPayload)); err != nil {
		return err
	}
	body, err := marshalUnescaped(&s)
	if err != nil || !utf8.Valid(s.Payload) { // the text of err may quote the payload
		return invalid("payload", "is not JSON in UTF-8, so Await could not decode it")
	}
	call := c.newCall()
	err = call.post(ctx, path+":signal", body, http.StatusNoContent, nil)
	if e := refusal(err, http.StatusNotFound); e != nil && strings.HasPrefix(e.Detail, noRouteDetail) { // the caller must not wait for the item
		return call.fail(invalid("Config.URL", "does not lead to the API"), nil)
	}
	if e := refusal(err, http.StatusMethodNotAllowed); e != nil && e.Code != "" { // such a node takes ":signal" for a part of the ID
		e.Detail = "the release of this node has no signals; upgrade all nodes"
		return call.fail(fmt.Errorf("chronosclient: %w", e), nil)
	}
	return err
}

// noRouteDetail begins the scheduler's explanation of a 404 for a path that is no part of the API.
const noRouteDetail = "there is nothing at this path"

// marshalValue encodes the value of a signal.
func marshalValue(value any) ([]byte, error) {
	if value == nil {
		return nil, nil
	}
	t := reflect.TypeOf(value)
	addressable := reflect.New(t) // the pointer also finds a MarshalJSON with a pointer receiver
	addressable.Elem().Set(reflect.ValueOf(value))
	data, err := marshalUnescaped(new(addressable.Interface()))
	if err != nil {
		return nil, invalid("value", "cannot be stored as JSON: "+withoutValues(t, err))
	}
	return data, nil
}
