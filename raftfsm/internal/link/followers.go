package link

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/base/aligned"
)

// idlePauseMax is how long replication pauses for a follower that has all entries, and knows that they are committed.
const idlePauseMax = time.Second

// repeatsBeforePause lets Raft first do what has queued up while the follower was behind. A leadership transfer
// waits for such a request.
const repeatsBeforePause = 2

// A Contact is the newest request by which a follower has accepted this node as its leader.
type Contact struct {
	// Request counts the requests to all followers, in the order in which they were sent.
	Request uint64
	// Heard is when the answer came. An overdue answer counts from when it was due, because it may have waited in a
	// buffer while this process was frozen.
	Heard time.Time
}

// followers is what the transport has learned from Raft's requests in the newest term in which this node has led.
type followers struct {
	mu       sync.Mutex
	term     uint64
	header   raft.RPCHeader
	requests uint64
	byID     map[raft.ServerID]*follower
	answered event
	resume   event // ends the pause of all idle followers
}

type follower struct {
	Contact
	committed uint64 // the commit index that it got last
	repeats   int    // how many requests in a row have told it nothing but that index, which is its last entry
	beating   bool   // a heartbeat is under way

	stored  uint64 // the last entry that it has accepted
	toTell  uint64 // see TellCommitted; 0 once it is sent
	telling bool
}

// An event wakes all that wait for it. Its user provides the lock.
type event struct{ waiting chan struct{} }

func (e *event) next() <-chan struct{} {
	if e.waiting == nil {
		e.waiting = make(chan struct{})
	}
	return e.waiting
}

func (e *event) fire() {
	if e.waiting != nil {
		close(e.waiting)
		e.waiting = nil
	}
}

// inTerm returns a follower, nil if Raft has sent it nothing in a term. The caller holds mu.
func (fs *followers) inTerm(term uint64, id raft.ServerID) *follower {
	if term != fs.term {
		return nil
	}
	return fs.byID[id]
}

// noteRequest returns the number of a request that is about to be sent.
func (fs *followers) noteRequest(id raft.ServerID, req *raft.AppendEntriesRequest) uint64 {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if req.Term > fs.term {
		fs.term = req.Term
		fs.header = req.RPCHeader
		fs.byID = map[raft.ServerID]*follower{}
	}
	if req.Term == fs.term && fs.byID[id] == nil {
		fs.byID[id] = &follower{}
	}
	fs.requests++
	return fs.requests
}

// noteAnswer records what an answer says about its follower.
func (fs *followers) noteAnswer(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, c Contact) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	f := fs.inTerm(req.Term, id)
	if f == nil {
		return
	}
	if resp.Term > req.Term { // Raft steps down when it gets this answer itself
		fs.resume.fire()
		return
	}
	f.Request = max(f.Request, c.Request)
	if c.Heard.After(f.Heard) {
		f.Heard = c.Heard
	}
	if isHeartbeat := req.LeaderCommitIndex == 0; !isHeartbeat {
		f.repeats++
		lacksNothing := resp.Success && len(req.Entries) == 0 && req.PrevLogEntry == req.LeaderCommitIndex
		if !lacksNothing || f.committed != req.LeaderCommitIndex {
			f.repeats = 0
		}
		f.committed = req.LeaderCommitIndex
	}
	fs.answered.fire()
}

// send makes an AppendEntries request, and records the answer.
func (t *Transport) send(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	number := t.followers.noteRequest(id, req)
	sent := time.Now()
	if err := t.NetworkTransport.AppendEntries(id, to, req, resp); err != nil {
		return err
	}
	took := min(time.Since(sent), t.streams.watch.Lag.Stretch(t.answerDue))
	t.followers.noteAnswer(id, req, resp, Contact{Request: number, Heard: sent.Add(took)})
	if resp.Success && len(req.Entries) > 0 {
		t.noteStored(id, req)
	}
	return nil
}

// Heartbeat tells a follower that this node still leads in a term, and waits for the answer. It does nothing while
// another heartbeat is under way, or if Raft has not addressed the follower as the leader of that term.
func (t *Transport) Heartbeat(term uint64, id raft.ServerID) {
	fs := &t.followers
	fs.mu.Lock()
	f := fs.inTerm(term, id)
	if f == nil || f.beating {
		fs.mu.Unlock()
		return
	}
	f.beating = true
	req := &raft.AppendEntriesRequest{RPCHeader: fs.header, Term: term}
	fs.mu.Unlock()

	var resp raft.AppendEntriesResponse
	err := t.send(id, raft.ServerAddress(id), req, &resp) // Raft's own requests report failures

	fs.mu.Lock()
	defer fs.mu.Unlock()
	f.beating = false
	if err == nil && resp.Success { // somebody may wait to send the next one
		fs.answered.fire()
	}
}

// Contact returns the newest contact with a follower in a term, the zero Contact if there was none.
func (t *Transport) Contact(term uint64, id raft.ServerID) Contact {
	t.followers.mu.Lock()
	defer t.followers.mu.Unlock()
	if f := t.followers.inTerm(term, id); f != nil {
		return f.Contact
	}
	return Contact{}
}

// Requests returns the number of the newest request to a follower.
func (t *Transport) Requests() uint64 {
	t.followers.mu.Lock()
	defer t.followers.mu.Unlock()
	return t.followers.requests
}

// NextContact returns a channel that is closed at the next contact with any follower.
func (t *Transport) NextContact() <-chan struct{} {
	t.followers.mu.Lock()
	defer t.followers.mu.Unlock()
	return t.followers.answered.next()
}

// AppendEntriesPipeline refuses pipelining, which can deadlock (raft #612), and would send stub entries. Raft asks for
// it after each successful request. So this is also where replication pauses for a follower that lacks nothing.
// Otherwise Raft would repeat the commit index to it 33 times a second.
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, _ raft.ServerAddress) (raft.AppendPipeline, error) {
	fs := &t.followers
	fs.mu.Lock()
	var committed uint64
	if f := fs.byID[id]; f != nil && f.repeats >= repeatsBeforePause {
		committed = f.committed
	}
	resumed := fs.resume.next()
	fs.mu.Unlock()
	if committed > 0 && t.endsAt(committed) {
		select {
		case <-resumed:
		case <-aligned.Next(idlePauseMax):
		case <-t.streams.done:
		}
	}
	return nil, raft.ErrPipelineReplicationNotSupported
}

// endsAt reports whether an entry is the last of the log.
func (t *Transport) endsAt(index uint64) bool {
	last, err := t.logs.LastIndex()
	return err == nil && last == index
}

// ResumeReplication ends the pauses of idle followers. Call it when the log has grown.
func (t *Transport) ResumeReplication() {
	t.followers.mu.Lock()
	defer t.followers.mu.Unlock()
	t.followers.resume.fire()
}
