package codec

import (
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// TextChecker finds text that is not UTF-8 in encoded records. Decode accepts such text, and proto.Unmarshal
// takes several times as long to refuse it. The zero TextChecker is ready for one goroutine.
type TextChecker struct {
	layouts map[protoreflect.MessageDescriptor]*textLayout
}

// textLayout says by field number where a message has text.
type textLayout struct{ fields []textField }

type textField struct {
	isText  bool
	message *textLayout
}

// Valid reports whether payload is a well-formed message of the type of m, with only valid text.
func (c *TextChecker) Valid(m Message, payload []byte) bool {
	const depthMax = 32
	return c.layoutOf(m.ProtoReflect().Descriptor()).valid(payload, depthMax)
}

func (c *TextChecker) layoutOf(m protoreflect.MessageDescriptor) *textLayout {
	if l := c.layouts[m]; l != nil {
		return l
	}
	if c.layouts == nil {
		c.layouts = map[protoreflect.MessageDescriptor]*textLayout{}
	}
	l := &textLayout{}
	c.layouts[m] = l // first, because a message may contain itself
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		field := textField{isText: f.Kind() == protoreflect.StringKind}
		if f.Message() != nil {
			field.message = c.layoutOf(f.Message())
		}
		for len(l.fields) <= int(f.Number()) {
			l.fields = append(l.fields, textField{})
		}
		l.fields[f.Number()] = field
	}
	return l
}

func (l *textLayout) valid(b []byte, depthLeft int) bool {
	for len(b) > 0 {
		if n := shortVarintField(b); n > 0 {
			b = b[n:]
			continue
		}
		number, kind, n := protowire.ConsumeTag(b)
		if n < 0 || !number.IsValid() || depthLeft == 0 {
			return false
		}
		b = b[n:]
		if kind != protowire.BytesType || int(number) >= len(l.fields) {
			n = protowire.ConsumeFieldValue(number, kind, b)
		} else {
			var value []byte
			value, n = protowire.ConsumeBytes(b)
			f := l.fields[number]
			if (f.isText && !utf8.Valid(value)) || (f.message != nil && !f.message.valid(value, depthLeft-1)) {
				return false
			}
		}
		if n < 0 {
			return false
		}
		b = b[n:]
	}
	return true
}

// shortVarintField returns the size of the first field if it has the most frequent form, a tag of one byte and a
// number of up to nine, and 0 otherwise.
func shortVarintField(b []byte) int {
	const continues, kindBits, sizeMax = 0x80, 0b111, 10
	if tag := b[0]; tag >= continues || tag <= kindBits || protowire.Type(tag&kindBits) != protowire.VarintType {
		return 0
	}
	for i := 1; i < min(len(b), sizeMax); i++ {
		if b[i] < continues {
			return i + 1
		}
	}
	return 0
}
