package store

import (
	"bytes"
	"cmp"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/chronos-go/chronos/store/internal/codec"
)

// jobDecoder decodes jobs that nobody changes. The jobs of a crowd often differ only in their IDs, so consecutive ones
// with equal definitions share one, which is most of a job's memory.
type jobDecoder struct {
	field      []byte // the last definition, encoded with its tag
	definition *Definition
}

// sharedJobMax is the size of the largest record that a jobDecoder keeps in memory.
const sharedJobMax = 1 << 10

func (d *jobDecoder) decode(key, encoded []byte) (*Job, error) {
	j := &Job{}
	start, end := findDefinition(encoded)
	if start == end || len(encoded) > sharedJobMax {
		return j, codec.Merge(key, encoded, j)
	}
	if field := encoded[start:end]; !bytes.Equal(field, d.field) {
		if err := codec.Merge(key, encoded, j); err != nil {
			return nil, err
		}
		*d = jobDecoder{field, j.Definition}
		return j, nil
	}
	j.Definition = d.definition
	return j, cmp.Or(codec.Merge(key, encoded[:start], j), codec.Merge(key, encoded[end:], j))
}

// findDefinition returns where an encoded job has the field with its definition. The range is empty unless the job is
// well-formed, and has exactly one.
func findDefinition(encoded []byte) (start, end int) {
	for at := 0; at < len(encoded); {
		num, _, size := protowire.ConsumeField(encoded[at:])
		if size < 0 || (num == jobDefinition && end > 0) {
			return 0, 0
		}
		if num == jobDefinition {
			start = at
			end = at + size
		}
		at += size
	}
	return start, end
}
