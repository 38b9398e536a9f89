package chronosclient

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
)

// TypedJob enqueues items for a job whose payload is a T. [For] returns it.
type TypedJob[T any] struct {
	client *Client
	id     string
}

// For returns a job whose payloads are sent as JSON, which is what a function of chronos.Queue or chronos.Define expects.
func For[T any](c *Client, job string) *TypedJob[T] { return &TypedJob[T]{c, job} }

// Enqueue stores one item with the payload as JSON. It is [TypedJob.Trigger] without options.
//
// If the job refuses the item at once, as a busy one with the overlap policy "skip" does, the error matches [ErrConflict].
// A job of chronos.Queue refuses none. After [ErrUncertain], a second call may store a second item; Trigger with a Key does not.
func (j *TypedJob[T]) Enqueue(ctx context.Context, payload T) error {
	x, err := j.Trigger(ctx, payload, TriggerRequest{})
	if err != nil {
		return err
	}
	if x.Status == StatusSkipped || x.Status == StatusDropped {
		return fmt.Errorf("%w: job %q is busy, and has %s the item; to let items wait, set Job.TriggerOverlap to OverlapQueue", ErrConflict, j.id, x.Status)
	}
	return nil
}

// Trigger stores one item with the payload as JSON, and returns its execution. Leave req.Payload nil. See [Client.Trigger].
func (j *TypedJob[T]) Trigger(ctx context.Context, payload T, req TriggerRequest) (Execution, error) {
	if err := encodePayload(&req, payload); err != nil {
		return Execution{}, err
	}
	return j.client.Trigger(ctx, j.id, req)
}

// TriggerAll stores an item for each payload, in order. It calls request for the options of each item, such as its
// Group; request may be nil. [Client.TriggerAll] says what is stored after an error.
func (j *TypedJob[T]) TriggerAll(ctx context.Context, payloads []T, request func(T) TriggerRequest) ([]Execution, error) {
	requests := make([]TriggerRequest, len(payloads))
	for i, payload := range payloads {
		if request != nil {
			requests[i] = request(payload)
		}
		if err := encodePayload(&requests[i], payload); err != nil {
			return nil, fmt.Errorf("trigger %d: %w", i, err)
		}
	}
	return j.client.TriggerAll(ctx, j.id, requests)
}

// Cancel cancels the unfinished executions of one group of this job, and returns their number. See [Client.CancelGroup].
func (j *TypedJob[T]) Cancel(ctx context.Context, group string) (int, error) {
	return j.client.CancelGroup(ctx, j.id, group)
}

// encodePayload gives a request its payload.
func encodePayload[T any](req *TriggerRequest, payload T) (err error) {
	if req.Payload != nil {
		return invalid("TriggerRequest.Payload", "must be nil: the typed payload takes its place")
	}
	req.Payload, err = marshalPayload(payload)
	return err
}

func marshalPayload[T any](payload T) ([]byte, error) {
	data, err := json.Marshal(&payload) // the pointer also finds a MarshalJSON with a pointer receiver
	if err == nil && len(data) > escapedMax {
		data, err = marshalUnescaped(&payload)
	}
	if err != nil {
		return nil, invalid("payload", "cannot be stored as JSON: "+withoutValues(reflect.TypeFor[T](), err))
	}
	return data, nil
}

// withoutValues describes an error of encoding/json by types. Its own text may quote the payload, which logs must not get.
func withoutValues(t reflect.Type, err error) string {
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		t = e.Type
	} else if e, ok := errors.AsType[*json.MarshalerError](err); ok {
		t = e.Type
	} else if e, ok := errors.AsType[*json.UnsupportedTypeError](err); ok {
		t = e.Type
	}
	return fmt.Sprintf("a value of type %v fails with a %T", t, err)
}

// escapedMax is the size up to which a payload keeps the escapes of json.Marshal.
const escapedMax = 256 << 10

// marshalUnescaped is json.Marshal without its six bytes for each '<', '>' and '&', which can triple an HTML document.
// Smaller payloads keep these escapes, because other bytes would count as an edit of a schedule.
func marshalUnescaped[T any](payload *T) ([]byte, error) {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(payload)
	return bytes.TrimSuffix(out.Bytes(), []byte("\n")), err
}
