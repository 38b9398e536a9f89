package raftfsm

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

func TestAppendInParts(t *testing.T) {
	logs := raft.NewInmemStore()
	req := &raft.AppendEntriesRequest{PrevLogEntry: 10, PrevLogTerm: 1, LeaderCommitIndex: 99}
	for index := uint64(11); index <= 15; index++ {
		_ = logs.StoreLog(&raft.Log{Index: index, Term: 2, Data: make([]byte, appendBytes/2)})
		req.Entries = append(req.Entries, &raft.Log{Index: index, Term: 2})
	}
	want := []string{"2 after 10/1, commit 12", "2 after 12/2, commit 14", "1 after 14/2, commit 99"}
	var resp raft.AppendEntriesResponse
	for accepted := range len(want) + 1 {
		var got []string
		err := appendInParts(logs, req, &resp, func(part *raft.AppendEntriesRequest) error {
			got = append(got, fmt.Sprintf("%d after %d/%d, commit %d", len(part.Entries), part.PrevLogEntry, part.PrevLogTerm, part.LeaderCommitIndex))
			resp.Success = len(got) <= accepted
			return nil
		})
		if err != nil || resp.Success != (accepted == len(want)) || !slices.Equal(got, want[:min(accepted+1, len(want))]) {
			t.Errorf("with %d accepted parts: %q, %t, %v", accepted, got, resp.Success, err)
		}
	}
	_ = logs.StoreLog(&raft.Log{Index: 11, Term: 3, Data: []byte("of the next leader")})
	if err := appendInParts(logs, req, &resp, func(*raft.AppendEntriesRequest) error { return nil }); err == nil {
		t.Error("a replaced entry is sent")
	}
}

func TestFollowerCatchesUpOnStubEntries(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, "a", "b", "c")
		c.start("a", "b", "c")
		defer c.close()
		leader, behind := c.nodes[c.leader()], c.other(c.leader())
		c.stop(behind)
		for i := range maxAppendEntries {
			large := put(fmt.Sprintf("job-%04d", i))
			large.GetPut().Definition.Payload = make([]byte, 40<<10)
			if _, err := leader.Propose(t.Context(), []*Command{large}); err != nil {
				t.Fatal(err)
			}
		}
		var l raft.Log
		if err := (stubbingLog{leader.logs, leader.st.Index}).GetLog(leader.st.Index()-2*wholeWithin, &l); err != nil || l.Data != nil {
			t.Errorf("Raft gets %d bytes of an old entry: %v", len(l.Data), err)
		}
		c.start(behind)
		c.same()
	})
}
