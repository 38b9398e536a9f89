package chronos

import (
	"context"
	"reflect"

	"github.com/chronos-go/chronos/internal/bridge"
)

// payloadTypeOf describes a handler that reads its payload with decode.
func payloadTypeOf[T any](decode func([]byte) (T, error)) *bridge.PayloadType {
	return &bridge.PayloadType{Type: reflect.TypeFor[T](), Decode: func(data []byte) error {
		_, err := decode(data)
		return err
	}}
}

// A jsonHandler is what JSON makes. Its callers get only the function handle, which is therefore also the way to its type.
type jsonHandler struct {
	run     Handler
	payload *bridge.PayloadType
}

// A typeQuestion is the context with which a jsonHandler tells its type instead of running.
type typeQuestion struct {
	context.Context
	answer *bridge.PayloadType
}

func (h *jsonHandler) handle(ctx context.Context, x Execution) error {
	if q, ok := ctx.(*typeQuestion); ok {
		q.answer = h.payload
		return nil
	}
	return h.run(ctx, x)
}

// payloadTypeOfHandler returns the type of a handler that JSON has made. For any other, also one that wraps such a
// handler, it returns nil and does not call it.
func payloadTypeOfHandler(h Handler) *bridge.PayloadType {
	if reflect.ValueOf(h).Pointer() != reflect.ValueOf(new(jsonHandler).handle).Pointer() {
		return nil
	}
	q := &typeQuestion{Context: context.Background()}
	_ = h(q, Execution{})
	return q.answer
}
