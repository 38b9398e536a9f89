package command

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
)

func validateEncoded(t *testing.T, c *Command) error {
	t.Helper()
	encoded, err := Append(nil, c)
	if err != nil {
		t.Fatal(err)
	}
	return Validate(&Batch{Commands: []*Command{c}}, encoded)
}

// everyCommand returns one command of each kind, with all fields set.
func everyCommand() (out []*Command) {
	for i := range commandBody().Fields().Len() {
		c := &Command{}
		populate(c.ProtoReflect(), commandBody().Fields().Get(i))
		out = append(out, c)
	}
	return out
}

func TestValidateKnowsEveryField(t *testing.T) {
	for _, c := range everyCommand() {
		if err := validateEncoded(t, c); err != nil {
			t.Errorf("%T: %v", c.Body, err)
		}
	}
}

// Validate refuses the batches in which the protobuf library finds unknown fields or no body, and no others.
func FuzzValidate(f *testing.F) {
	for _, c := range everyCommand() {
		encoded, _ := Append(nil, c)
		f.Add(encoded)
	}
	f.Add([]byte{0x0a, 4, 0x52, 2, 0x08, 1}) // a Put whose job is a number
	f.Fuzz(func(t *testing.T, encoded []byte) {
		whole, known := &Batch{}, &Batch{}
		if proto.Unmarshal(encoded, whole) != nil || (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(encoded, known) != nil {
			return
		}
		valid := proto.Size(whole) == proto.Size(known) && !slices.ContainsFunc(whole.Commands, func(c *Command) bool { return c.Body == nil })
		if valid { // the input may have an unknown field in a body that a second body replaces
			encoded, _ = proto.Marshal(whole)
		}
		if err := Validate(whole, encoded); (err == nil) != valid {
			t.Errorf("Validate: %v; the library finds it valid: %v", err, valid)
		}
	})
}
