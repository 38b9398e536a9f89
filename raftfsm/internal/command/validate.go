package command

import (
	"errors"
	"fmt"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// errUnknownCommand comes from a newer Chronos. The node stops, because it would diverge if it skipped
// what others apply.
var errUnknownCommand = errors.New("command unknown to this node: it runs an older Chronos than the one that wrote it; upgrade it")

// Validate refuses a batch that this program does not know completely. Records may carry unknown fields,
// commands may not: nodes diverge if only some of them obey a field. encoded is what b was decoded from.
func Validate(b *Batch, encoded []byte) error {
	for i, c := range b.Commands {
		if c.Body == nil {
			return fmt.Errorf("command %d: %w", i, errUnknownCommand)
		}
	}
	if in := batchSchema().findUnknownField(encoded); in != nil {
		return fmt.Errorf("%w (field of %s)", errUnknownCommand, in.name)
	}
	return nil
}

// schema lists the fields of a protobuf message. Checking encoded bytes against it is several times faster
// than reflection on the decoded message.
type schema struct {
	name   protoreflect.Name
	fields []schemaField // by field number
}

// schemaField describes a field. The zero value stands for a number that no field has.
type schemaField struct {
	wireTypes uint8   // one bit for each wire type that the field may have
	message   *schema // of a field that holds messages
}

var batchSchema = sync.OnceValue(func() *schema { return schemaOf((&Batch{}).ProtoReflect().Descriptor()) })

// schemaOf returns the schema of a message that does not contain itself.
func schemaOf(m protoreflect.MessageDescriptor) *schema {
	s := &schema{name: m.Name()}
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		field := schemaField{wireTypes: 1 << wireTypeOf(f.Kind())}
		if f.IsList() { // a list of numbers may be packed into bytes
			field.wireTypes |= 1 << protowire.BytesType
		}
		if f.Message() != nil {
			field.message = schemaOf(f.Message())
		}
		for len(s.fields) <= int(f.Number()) {
			s.fields = append(s.fields, schemaField{})
		}
		s.fields[f.Number()] = field
	}
	return s
}

// wireTypeOf returns how protobuf encodes a single value of a kind.
func wireTypeOf(kind protoreflect.Kind) protowire.Type {
	switch kind {
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return protowire.Fixed64Type
	case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return protowire.Fixed32Type
	default:
		return protowire.VarintType
	}
}

// cutField splits the first field off an encoded message. field is nil if it is unknown or malformed.
// value is set only for texts, bytes and messages.
func (s *schema) cutField(encoded []byte) (field *schemaField, value, rest []byte) {
	number, wireType, n := protowire.ConsumeTag(encoded)
	if n < 0 || int(number) >= len(s.fields) || s.fields[number].wireTypes&(1<<wireType) == 0 {
		return nil, nil, nil
	}
	encoded = encoded[n:]
	if wireType == protowire.BytesType {
		value, n = protowire.ConsumeBytes(encoded)
	} else {
		n = protowire.ConsumeFieldValue(number, wireType, encoded)
	}
	if n < 0 {
		return nil, nil, nil
	}
	return &s.fields[number], value, encoded[n:]
}

// findUnknownField searches an encoded message, and those within it, for a field that this program does
// not know. It returns the schema of the message that has one, or nil.
func (s *schema) findUnknownField(encoded []byte) *schema {
	for len(encoded) > 0 {
		field, value, rest := s.cutField(encoded)
		if field == nil {
			return s
		}
		if field.message != nil {
			if in := field.message.findUnknownField(value); in != nil {
				return in
			}
		}
		encoded = rest
	}
	return nil
}
