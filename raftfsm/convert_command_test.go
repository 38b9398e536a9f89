package raftfsm

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
)

// Each command that programs can propose is one that the log can say, in the same bytes.
func TestCommandsToLog(t *testing.T) {
	bodies := (&Command{}).ProtoReflect().Descriptor().Oneofs().ByName("body").Fields()
	logged := (&command.Command{}).ProtoReflect().Descriptor().Oneofs().ByName("body").Fields()
	if bodies.Len() != logged.Len() {
		t.Errorf("%d bodies, the log knows %d", bodies.Len(), logged.Len())
	}
	for i := range bodies.Len() {
		c := &Command{Id: []byte("id"), Now: 7, Actor: "actor", Note: "note"}
		m := c.ProtoReflect()
		m.Set(bodies.Get(i), m.NewField(bodies.Get(i)))
		want, err := proto.Marshal(c)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := proto.Marshal(c.toLog()); err != nil || string(got) != string(want) {
			t.Errorf("%s: %x, %v, want %x", bodies.Get(i).Name(), got, err, want)
		}
	}
}
