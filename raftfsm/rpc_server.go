package raftfsm

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

// stage is how far a node is from being a member of a formed cluster.
type stage byte

const (
	stageUnknown   stage = iota // it does not know
	stageNew                    // its directory is new
	stageMember                 // there is a cluster, and the node that asks is a member
	stageNotMember              // there is a cluster, and the node that asks is not a member
)

// rpcServer answers the questions of other nodes.
type rpcServer struct {
	node         *Node
	initialStage atomic.Int32  // the answer before the log is open
	open         chan struct{} // closed when the log is open
	once         sync.Once
	tasks        sync.WaitGroup

	comparing atomic.Bool // one comparison of checksums at a time
}

const (
	// questionsMax is how many questions on one connection are answered at the same time.
	questionsMax = 16
	// writeTimeout bounds how long an answer may take to be sent.
	writeTimeout = 10 * time.Second
)

func newRPCServer(n *Node) *rpcServer { return &rpcServer{node: n, open: make(chan struct{})} }

func (d *rpcServer) setStage(s stage) { d.initialStage.Store(int32(s)) }

// acceptCommands is called when the log is open.
func (d *rpcServer) acceptCommands() { d.once.Do(func() { close(d.open) }) }

func (d *rpcServer) wait() { d.tasks.Wait() }

// serve answers the questions of one node until the connection ends. It answers several at the same
// time, up to questionsMax.
func (d *rpcServer) serve(from string, conn net.Conn) {
	defer conn.Close()
	defer d.node.renewals.noteHangUp(from)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	places := make(chan struct{}, questionsMax)
	var sending sync.Mutex
	for {
		f, err := readFrame(conn)
		if err != nil {
			return
		}
		d.noteContact(from)
		select {
		case places <- struct{}{}:
		case <-d.node.closing:
			return
		}
		d.tasks.Go(func() {
			defer func() { <-places }()
			code, body := d.answer(ctx, from, f)
			sending.Lock()
			defer sending.Unlock()
			_ = conn.SetWriteDeadline(time.Now().Add(writeTimeout))
			if _, err := conn.Write(frame{f.number, code, body}.encode()); err != nil {
				cancel()
			}
		})
	}
}

// answer returns the answer to a question of another node.
func (d *rpcServer) answer(ctx context.Context, from string, f frame) (code byte, body []byte) {
	switch f.code {
	case askStage:
		return replyStage, []byte{byte(d.stageFor(ctx, from))}
	case askCommands:
		return d.commit(ctx, f.body)
	case askRenewLease:
		return d.renewLease(from, f.body)
	case askChecksum:
		return d.checksum(f.body)
	case askContact:
		return d.tryContact(ctx, f.body)
	case askJoin, askLeave, askRemove:
		return d.changeMembers(from, f)
	}
	return replyRefused, []byte("unknown question")
}

// isOpen reports whether the node's log is open.
func (d *rpcServer) isOpen() bool {
	select {
	case <-d.open:
		return true
	default:
		return false
	}
}

// leads reports whether this node leads and its log is open.
func (d *rpcServer) leads() bool { return d.isOpen() && d.node.IsLeader() }

// noteContact counts a question of a member as a sign of life.
func (d *rpcServer) noteContact(from string) {
	if !d.leads() {
		return
	}
	if _, member := d.node.membership(from); member {
		d.node.renewals.noteCall(from)
	}
}

// stageFor returns what this node knows about the cluster: whether one exists, and whether the node
// that asks is a member. A new node asks this before it forms or joins a cluster.
func (d *rpcServer) stageFor(ctx context.Context, from string) stage {
	select {
	case <-d.open:
	default:
		return stage(d.initialStage.Load())
	}
	if d.node.raft.LastIndex() <= 1 {
		return stageNew // its configuration, and nothing else
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, before := d.node.membership(from)
	if _, err := d.node.Propose(ctx, []*Command{{Body: &Command_Barrier{Barrier: &Barrier{}}}}); err != nil {
		return stageUnknown // its configuration may be outdated
	}
	_, after := d.node.membership(from)
	switch {
	case before && after:
		return stageMember
	case before || after:
		return stageUnknown // a change is being committed, and may fail
	}
	return stageNotMember
}

// changeMembers adds or removes a member for a node that asks for it, if this node leads.
func (d *rpcServer) changeMembers(from string, f frame) (code byte, answer []byte) {
	if !d.leads() {
		return replyNotLeader, nil
	}
	var err error
	switch f.code {
	case askJoin:
		err = d.node.addMember(from, len(f.body) == 1 && f.body[0] == 1)
	case askLeave:
		if d.node.mayLive(from) {
			return replyRefused, []byte(fmt.Sprintf("a process that is node %q is alive: give this one another name", from))
		}
		err = d.node.removeOnce(context.Background(), from)
	case askRemove:
		err = d.node.removeOnce(context.Background(), string(f.body))
	}
	if err != nil {
		return replyNotLeader, []byte(err.Error())
	}
	return replyDone, nil
}

// renewLease renews the lease of the node that asks, if this one leads. The answer is a Report
// about all members. Older nodes send only the incarnation.
func (d *rpcServer) renewLease(from string, body []byte) (code byte, answer []byte) {
	beat := &Beat{}
	if len(body) < incarnationBytes || proto.Unmarshal(body[incarnationBytes:], beat) != nil {
		return replyRefused, nil
	}
	if !d.leads() {
		return replyNotLeader, nil
	}
	if _, member := d.node.membership(from); !member {
		return replyNotLeader, nil
	}
	incarnation := binary.BigEndian.Uint64(body)
	d.node.renewals.noteArrival(from, incarnation)
	if d.node.sessionExpired(from, incarnation) { // this may have to wait for a large write
		return replyRefused, []byte("that session has ended")
	}
	d.node.renewals.renew(from, incarnation)
	d.compareChecksums(from, beat.Marks)
	report := d.node.membersReport()
	report.Odd = d.node.members.majorityMark(from)
	answer, err := proto.Marshal(report)
	if err != nil {
		answer = nil // the lease is renewed even without a report
	}
	return replyDone, answer
}

// commit commits the commands of another node, if this one leads. The answer has their results.
func (d *rpcServer) commit(ctx context.Context, body []byte) (code byte, answer []byte) {
	if !d.leads() {
		return replyNotLeader, nil
	}
	r, err := decodeCommands(body, d.node.cfg.level())
	if err != nil {
		return replyRefused, []byte(err.Error())
	}
	ctx, cancel := context.WithTimeout(ctx, d.node.cfg.EntryTimeout)
	defer cancel()
	r.ctx = ctx
	results, err := d.node.proposer.submit(r)
	switch {
	case err == nil:
		if answer, err = encodeResults(results); err == nil {
			return replyDone, answer
		}
		return replyUncertain, []byte(err.Error())
	case errors.Is(err, ErrUncertain):
		return replyUncertain, []byte(err.Error())
	case errors.Is(err, store.ErrDiskFull):
		return replyDiskFull, []byte(err.Error())
	}
	return replyNotLeader, []byte(err.Error())
}
