package link

import "github.com/hashicorp/raft"

// Raft tells a follower of a commit with the next entries, or after 20 to 40 ms. A call on that follower would take
// this long, and so would the start of its attempts. So the transport tells it at once if no entry follows.

// TellCommitted lets the followers know that an entry is committed, as soon as they have it. It does not wait, and does
// nothing unless this node has led in the entry's term.
func (t *Transport) TellCommitted(index, term uint64) {
	fs := &t.followers
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if term != fs.term {
		return
	}
	for id, f := range fs.byID {
		f.toTell = index
		t.tellLocked(term, id)
	}
}

// tellLocked sends the newest commit to a follower, if that is its last entry and the last of the log. The request
// names the entry by index and term, so it is true whoever leads when it arrives.
func (t *Transport) tellLocked(term uint64, id raft.ServerID) {
	fs := &t.followers
	f := fs.inTerm(term, id)
	if f == nil || f.telling || f.toTell <= f.committed || f.toTell != f.stored {
		return
	}
	req := &raft.AppendEntriesRequest{RPCHeader: fs.header, Term: term, PrevLogEntry: f.toTell, PrevLogTerm: term, LeaderCommitIndex: f.toTell}
	f.toTell = 0
	f.telling = true
	go func() {
		if t.endsAt(req.LeaderCommitIndex) {
			_ = t.NetworkTransport.AppendEntries(id, raft.ServerAddress(id), req, &raft.AppendEntriesResponse{}) // Raft repeats it
		}
		fs.mu.Lock()
		defer fs.mu.Unlock()
		f.telling = false
		t.tellLocked(term, id)
	}()
}

// noteStored records that a follower has accepted entries.
func (t *Transport) noteStored(id raft.ServerID, req *raft.AppendEntriesRequest) {
	fs := &t.followers
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if f := fs.inTerm(req.Term, id); f != nil {
		f.stored = req.Entries[len(req.Entries)-1].Index
		t.tellLocked(req.Term, id)
	}
}
