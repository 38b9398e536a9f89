package store

import "google.golang.org/protobuf/encoding/protowire"

// definitionHandler is the number of that field in record.proto.
const definitionHandler = 2

// Handler returns the name of the job's handler, without decoding the rest of its definition.
func (h *JobHead) Handler() (name []byte) {
	_ = eachField(h.def, func(num protowire.Number, _ uint64, data []byte) bool {
		if num == definitionHandler {
			name = data
		}
		return num < definitionHandler
	})
	return name
}
