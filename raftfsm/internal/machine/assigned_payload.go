package machine

import "github.com/chronos-go/chronos/store"

// The items of a backlog are assigned in the order of their keys, so an entry finds each payload a step behind the last. The
// end of the attempt then finds it in the cache. A node that read it alone would search all levels of Badger, and decompress
// a block on each. So a small payload comes with its assignment. That is only an effect, in which nodes may differ.

const (
	// assignedPayloadMax is the size up to which a payload takes less memory than the attempt that waits with it.
	assignedPayloadMax = 512
	// unreadAfterLarge is how many payloads stay unread after a larger one, because only reading it tells its size.
	unreadAfterLarge = 1_000
)

// payloadForAssignment returns the own payload of an execution, or nil if its node has to read that.
func (e *entry) payloadForAssignment(job, exec string, x *store.Execution) ([]byte, error) {
	if !x.HasPayload {
		return nil, nil
	}
	if e.m.unreadPayloads > 0 {
		e.m.unreadPayloads--
		return nil, nil
	}
	p, err := e.tx.Payload(job, exec)
	if len(p.GetData()) > assignedPayloadMax {
		e.m.unreadPayloads = unreadAfterLarge
		return nil, nil
	}
	return p.GetData(), err
}
