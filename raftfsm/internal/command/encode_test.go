package command

import (
	"bytes"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
)

func TestEncoderMatchesReflection(t *testing.T) {
	frequent := 0
	for _, c := range everyCommand() {
		body := c.ProtoReflect().Get(c.ProtoReflect().WhichOneof(commandBody())).Message()
		check := func() {
			want, wantErr := deterministic.MarshalAppend([]byte("before"), &Batch{Commands: []*Command{c}})
			got, err := Append([]byte("before"), c)
			if (err == nil) != (wantErr == nil) || (err == nil && !bytes.Equal(got, want)) {
				t.Fatalf("%s is %x, %v; want %x, %v", body.Descriptor().Name(), got, err, want, wantErr)
			}
		}
		c.PartOf = nil
		c.Guard = nil
		c.ByHand = false
		for _, rare := range []protoreflect.Name{"spans", "trace", "progress", "retry", "call_failure"} {
			if f := body.Descriptor().Fields().ByName(rare); f != nil {
				body.Clear(f)
			}
		}
		check()
		var e encoder
		e.command(c)
		if e.declined {
			continue
		}
		frequent++
		vary(c.ProtoReflect(), check)
		vary(body, check)
		for _, run := range c.GetFire().GetRuns() {
			vary(run.ProtoReflect(), check)
		}
	}
	if frequent != 3 {
		t.Errorf("%d commands need no reflection, want Fire, Trigger and Finish", frequent)
	}
}

// The state holds these bytes, so they must be the same in all releases.
func TestEncodedResultMatchesReflection(t *testing.T) {
	res := &Result{}
	populate(res.ProtoReflect(), nil)
	vary(res.ProtoReflect(), func() {
		want, wantErr := deterministic.Marshal(res)
		got, err := EncodeResult(res)
		if (err == nil) != (wantErr == nil) || !bytes.Equal(got, want) {
			t.Fatalf("%x, %v; want %x, %v", got, err, want, wantErr)
		}
	})
}

// vary calls check with each field of m unset and at its extremes, and with an unknown field. It leaves m as it was.
func vary(m protoreflect.Message, check func()) {
	for i := range m.Descriptor().Fields().Len() {
		f := m.Descriptor().Fields().Get(i)
		had := m.Has(f)
		if f.ContainingOneof() != nil || (f.IsList() && had) {
			continue
		}
		old := m.Get(f)
		for _, v := range extremesOf(m, f) {
			m.Set(f, v)
			check()
		}
		m.Clear(f)
		check()
		if had {
			m.Set(f, old)
		}
	}
	m.SetUnknown([]byte{0xf8, 0x7f, 1})
	check()
	m.SetUnknown(nil)
}

func extremesOf(m protoreflect.Message, f protoreflect.FieldDescriptor) (all []protoreflect.Value) {
	add := func(v any) { all = append(all, protoreflect.ValueOf(v)) }
	switch f.Kind() {
	case protoreflect.MessageKind:
		v := m.NewField(f)
		if f.IsList() {
			v.List().AppendMutable()
		}
		all = append(all, v)
	case protoreflect.StringKind:
		add("\xff")
		add(strings.Repeat("x", 1<<14))
		for n := range 130 { // past the size at which a length needs two bytes
			add(strings.Repeat("x", n))
		}
	case protoreflect.BytesKind:
		add(make([]byte, smallData+1))
	case protoreflect.Int32Kind:
		add(int32(-1))
	case protoreflect.Int64Kind:
		add(int64(-1))
	case protoreflect.Uint64Kind:
		add(uint64(1 << 63))
	case protoreflect.EnumKind:
		add(protoreflect.EnumNumber(-1))
	}
	return all
}
