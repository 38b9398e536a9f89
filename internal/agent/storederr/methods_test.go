//go:build goexperiment.jsonv2

package storederr

import (
	"encoding/json/jsontext"
	"testing"
)

type streamingError struct{ pin int }

func (streamingError) Error() string { return "wrong PIN" }

func (streamingError) MarshalJSONTo(e *jsontext.Encoder) error { return e.WriteValue([]byte("{}")) }

func TestTypeThatChoosesItsFieldsInAStream(t *testing.T) {
	if got := (streamingError{}); !As(Record(streamingError{1234}), &got) || got.pin != 0 {
		t.Errorf("got %#v", got)
	}
}
