package command

import (
	"errors"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// EncodeTriggers returns AddChildren.Triggers for some commands.
func EncodeTriggers(triggers []*Command) (_ []byte, err error) {
	var encoded []byte
	for _, c := range triggers {
		if encoded, err = Append(encoded, c); err != nil {
			return nil, err
		}
	}
	return Seal(encoded), nil
}

// DecodeTriggers reverses EncodeTriggers, and checks that all commands trigger one job.
func DecodeTriggers(data []byte, job string) ([]*Command, error) {
	b, err := Decode(data)
	if err == nil {
		err = Validate(b, Payload(data))
	}
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(b.Commands, func(c *Command) bool { return c.GetTrigger() == nil || c.GetTrigger().Job != job }) {
		return nil, errors.New("a command is no trigger of the children's job")
	}
	return b.Commands, nil
}

// SelectTriggers returns data that DecodeTriggers has accepted with only some of its commands. It copies their bytes, so all
// releases return the same.
func SelectTriggers(data []byte, keep func(i int) bool) []byte {
	var kept []byte
	for i, rest := 0, Payload(data); len(rest) > 0; i++ {
		_, _, size := protowire.ConsumeField(rest)
		if keep(i) {
			kept = append(kept, rest[:size]...)
		}
		rest = rest[size:]
	}
	return Seal(kept)
}
