package bridge

import "reflect"

// A PayloadType says how a handler reads its payload.
type PayloadType struct {
	// Type is what the payload is decoded into. It is nil if the handler gets no payload.
	Type reflect.Type
	// Decode returns the error that an attempt with this payload has. It does not call the handler.
	Decode func(payload []byte) error
}

// SetPayloadType records the type of a registered handler. It is nil if the handler reads the bytes itself.
func (b *Bridge) SetPayloadType(handler string, t *PayloadType) { b.payloadTypes.Store(handler, t) }

// PayloadTypeOf returns what SetPayloadType has recorded, and whether this node has the handler.
func (b *Bridge) PayloadTypeOf(handler string) (t *PayloadType, isRegistered bool) {
	stored, isRegistered := b.payloadTypes.Load(handler)
	t, _ = stored.(*PayloadType)
	return t, isRegistered
}
