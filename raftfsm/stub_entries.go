package raftfsm

import (
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// Raft bounds its buffers by the number of entries. It queues 128 batches for the state machine, which is 2 GB when a
// node catches up or replays its log, and it reads a batch for each follower. So Raft gets a stub in place of a large
// entry: the entry without its commands. The state machine and the transport read the commands when they need them.

const (
	// stubAbove is the size above which a stub can replace an entry.
	stubAbove = 2 << 10
	// wholeWithin is how near to the applied index entries stay whole, so that a node which keeps up reads each once.
	wholeWithin = 2 * workers
	// appendBytes is the size at which a request to a follower takes no further entry.
	appendBytes = 1 << 20
)

// stubbingLog is the log as Raft sees it.
type stubbingLog struct {
	*storage.LogStore
	applied func() uint64
}

// GetLog implements raft.LogStore.
func (h stubbingLog) GetLog(index uint64, l *raft.Log) error {
	err := h.LogStore.GetLog(index, l)
	applied := h.applied()
	isFar := index > applied+wholeWithin || index+wholeWithin < applied
	if isFar && l.Type == raft.LogCommand && len(l.Data) > stubAbove {
		l.Data = nil
	}
	return err
}

// wholeEntry returns an entry with its commands. It does not change the stub l, because Raft still refers to it.
func wholeEntry(logs raft.LogStore, l *raft.Log) (*raft.Log, error) {
	if l.Type != raft.LogCommand || l.Data != nil {
		return l, nil
	}
	whole := &raft.Log{}
	if err := logs.GetLog(l.Index, whole); err != nil {
		return nil, err
	}
	if whole.Term != l.Term {
		return nil, fmt.Errorf("another leader has replaced entry %d", l.Index)
	}
	return whole, nil
}

// appendInParts sends the entries of a request, whole, in requests of about appendBytes. resp is the answer to the
// last one, or to the first that is refused.
func appendInParts(logs raft.LogStore, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, send func(*raft.AppendEntriesRequest) error) error {
	part := *req
	for rest := req.Entries; ; {
		part.Entries = nil
		for size := 0; len(rest) > 0 && size < appendBytes; rest = rest[1:] {
			l, err := wholeEntry(logs, rest[0])
			if err != nil {
				return err
			}
			part.Entries = append(part.Entries, l)
			size += len(l.Data)
		}
		*resp = raft.AppendEntriesResponse{}
		if len(rest) == 0 {
			part.LeaderCommitIndex = req.LeaderCommitIndex
			return send(&part)
		}
		last := part.Entries[len(part.Entries)-1]
		part.LeaderCommitIndex = min(req.LeaderCommitIndex, last.Index) // the follower may have wrong entries behind it
		if err := send(&part); err != nil || !resp.Success {
			return err
		}
		part.PrevLogEntry = last.Index
		part.PrevLogTerm = last.Term
	}
}
