package link

import (
	"testing"

	"github.com/hashicorp/raft"
)

// A leadership transfer can wait behind the request that announces a commit, and would fail during a rest.
func TestFollowerRestsOnlyAfterRepeats(t *testing.T) {
	entry := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 4, LeaderCommitIndex: 4, Entries: []*raft.Log{{Index: 5}}}
	commit := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 5, LeaderCommitIndex: 5}
	heartbeat := &raft.AppendEntriesRequest{Term: 1}
	uncommitted := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 6, LeaderCommitIndex: 5}
	var fs followers
	for i, req := range []*raft.AppendEntriesRequest{entry, commit, heartbeat, commit, commit, uncommitted} {
		contact := Contact{Request: fs.noteRequest("b", req)}
		fs.noteAnswer("b", req, &raft.AppendEntriesResponse{Term: 1, Success: true}, contact)
		if pauses := fs.byID["b"].repeats >= repeatsBeforePause; pauses != (i == 4) {
			t.Errorf("after request %d, it pauses: %v", i, pauses)
		}
	}
}

// Otherwise a deposed leader would confirm reads and leases with the answers that refuse it.
func TestAnswerFromALaterTermIsNoContact(t *testing.T) {
	var fs followers
	req := &raft.AppendEntriesRequest{Term: 1}
	contact := Contact{Request: fs.noteRequest("b", req)}
	fs.noteAnswer("b", req, &raft.AppendEntriesResponse{Term: 2}, contact)
	if got := fs.byID["b"].Contact; got != (Contact{}) {
		t.Errorf("%+v", got)
	}
}
