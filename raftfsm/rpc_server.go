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

	"github.com/chronos-go/chronos/raftfsm/internal/link"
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
	permits   *permitOffice
}

func newRPCServer(n *Node) *rpcServer {
	return &rpcServer{node: n, open: make(chan struct{}), permits: newPermitOffice(n.cfg.Clock.own)}
}

// setStage sets what this node answers, until its log is open, to nodes that ask whether there is a
// cluster already.
func (srv *rpcServer) setStage(s stage) { srv.initialStage.Store(int32(s)) }

// acceptCommands lets the server answer the questions that need the log. Call it when Raft runs.
func (srv *rpcServer) acceptCommands() { srv.once.Do(func() { close(srv.open) }) }

func (srv *rpcServer) wait() { srv.tasks.Wait() }

// serve answers the questions of one node until the connection ends. It answers several at the same
// time, up to link.QuestionsMax.
func (srv *rpcServer) serve(from string, conn net.Conn) {
	defer conn.Close()
	defer srv.node.renewals.noteHangUp(from)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	slots := make(chan struct{}, link.QuestionsMax)
	var sending sync.Mutex
	for {
		f, err := link.ReadFrame(conn)
		if err != nil {
			return
		}
		srv.noteContact(from)
		select {
		case slots <- struct{}{}:
		case <-srv.node.closing:
			return
		}
		srv.tasks.Go(func() {
			defer func() { <-slots }()
			code, body := srv.answer(ctx, from, f)
			sending.Lock()
			defer sending.Unlock()
			_ = conn.SetWriteDeadline(time.Now().Add(link.WriteTimeout))
			if _, err := conn.Write(link.Frame{Number: f.Number, Code: code, Body: body}.Encode()); err != nil {
				cancel()
			}
		})
	}
}

// answer returns the answer to a question of another node.
func (srv *rpcServer) answer(ctx context.Context, from string, f link.Frame) (code byte, body []byte) {
	switch f.Code {
	case askStage:
		return replyStage, []byte{byte(srv.stageFor(ctx, from))}
	case askPermitted:
		return srv.answerPermitted(ctx, from, f.Body)
	case askCommands, askLeave, askRemove: // without a permit
		if !srv.leads() {
			return replyTryAgain, nil
		}
		return srv.answerWrite(ctx, from, f, srv.whileLeading(srv.node.raft.CurrentTerm()))
	case askDefer:
		return srv.answerDefer(f.Body)
	case askAwait:
		return srv.answerAwait(f.Body)
	case askRenewLease:
		return srv.renewLease(ctx, from, f.Body)
	case askApplied:
		return srv.answerApplied(ctx)
	case askChecksum:
		return srv.answerChecksum(f.Body)
	case askContact:
		return srv.answerContact(ctx, f.Body)
	case askCanPlan:
		return replyDone, []byte{srv.node.countPlannable(f.Body)}
	case askClock:
		return replyDone, srv.node.answerClock()
	case askDepart:
		return srv.answerDeparture(from)
	case askSeat:
		return srv.answerSeatRequest(from, f)
	case askSurvivor:
		return srv.answerSurvivor()
	case askRecover, askPledge:
		return srv.answerRecovery(ctx, f)
	case askTakeVote:
		return srv.answerTakeVote(from)
	}
	return replyRefused, []byte("unknown question")
}

// answerWrite answers a question that changes something, on the leader. It changes nothing once check fails.
func (srv *rpcServer) answerWrite(ctx context.Context, from string, f link.Frame, check func() error) (code byte, body []byte) {
	switch f.Code {
	case askCommands:
		return srv.commit(ctx, f.Body, check)
	case askLeave, askRemove:
		return srv.changeMembers(from, f, check)
	}
	return replyRefused, []byte("unknown question")
}

// isOpen reports whether the node's log is open.
func (srv *rpcServer) isOpen() bool {
	select {
	case <-srv.open:
		return true
	default:
		return false
	}
}

// leads reports whether this node leads and its log is open.
func (srv *rpcServer) leads() bool { return srv.isOpen() && srv.node.IsLeader() }

// noteContact counts a question of a member as a sign of life.
func (srv *rpcServer) noteContact(from string) {
	if srv.leads() && srv.node.isMember(from) {
		srv.node.renewals.noteRequest(from)
	}
}

// stageFor returns what this node knows about the cluster: whether one exists, and whether the node
// that asks is a member. A new node asks this before it forms or joins a cluster.
func (srv *rpcServer) stageFor(ctx context.Context, from string) stage {
	if !srv.isOpen() {
		return stage(srv.initialStage.Load())
	}
	if srv.node.raft.LastIndex() <= 1 {
		return stageNew // the log has only the first configuration
	}
	if srv.node.hasOldData() {
		return stageUnknown // catching up must not precede the raise
	}
	ctx, cancel := context.WithTimeout(ctx, srv.node.askTimeout())
	defer cancel()
	// Raft's list of members may be outdated, or contain an uncommitted change. So read it before and
	// after catching up with the leader, and trust it only if both agree.
	wasMember := srv.node.isMember(from)
	if err := srv.node.catchUp(ctx); err != nil {
		return stageUnknown // its configuration may be outdated
	}
	isMember := srv.node.isMember(from)
	switch {
	case wasMember && isMember:
		return stageMember
	case wasMember || isMember:
		return stageUnknown // a change is being committed, and may fail
	}
	return stageNotMember
}

// changeMembers removes a member for a node that asks for it.
func (srv *rpcServer) changeMembers(from string, f link.Frame, check func() error) (code byte, answer []byte) {
	var err error
	switch f.Code {
	case askLeave: // the node has lost its disk, and wants to join again
		if srv.node.mayHaveLease(from) {
			return replyRefused, []byte(fmt.Sprintf("a process that is node %q is alive: give this one another name", from))
		}
		err = srv.node.changeSeats(func() error { return srv.node.barAndRemove(from) }) // its vote is lost already
	case askRemove:
		err = srv.node.removeAsLeader(context.Background(), string(f.Body), check)
	}
	switch {
	case errors.Is(err, ErrRefused):
		return replyRefused, []byte(err.Error())
	case errors.Is(err, errLate):
		return replyLate, nil
	case err != nil:
		return replyTryAgain, []byte(err.Error())
	}
	return replyDone, nil
}

// renewLease renews the lease of the node that asks, if that is a member and this one leads. body has the
// node's incarnation (which start of it this is) and checksums of its state.
// These show whether it has diverged. The answer is a Report about all members.
func (srv *rpcServer) renewLease(ctx context.Context, from string, body []byte) (code byte, answer []byte) {
	renewal := &renewalRequest{}
	if len(body) < incarnationBytes || proto.Unmarshal(body[incarnationBytes:], renewal) != nil {
		return replyRefused, nil
	}
	if !srv.leads() || !srv.node.isMember(from) {
		return replyTryAgain, nil
	}
	incarnation := binary.BigEndian.Uint64(body)
	// sessionExpired can block behind a large write, and the node must not seem silent meanwhile.
	srv.node.renewals.noteArrival(from, incarnation)
	follower := from
	if renewal.FollowsOther {
		follower = ""
	}
	if srv.node.confirmLease(ctx, follower) != nil {
		return replyTryAgain, nil
	}
	if srv.node.sessionExpired(from, incarnation) {
		return replyRefused, []byte("that session has ended")
	}
	srv.node.renewals.renew(from, incarnation)
	srv.node.members.setSkew(from, time.Duration(renewal.Skew))
	srv.node.noteDiskOf(from, renewal)
	theirChecksums := renewal.Marks
	srv.compareChecksums(from, theirChecksums)
	answer, err := proto.Marshal(srv.node.reportFor(from))
	if err != nil {
		answer = nil // the lease is renewed even without a report
	}
	return replyDone, answer
}

// commit commits the commands of another node. The answer has their results.
func (srv *rpcServer) commit(ctx context.Context, body []byte, check func() error) (code byte, answer []byte) {
	r, err := decodeCommands(body, srv.node.cfg.supportedLevel())
	if err != nil {
		return replyRefused, []byte(err.Error())
	}
	ctx, cancel := context.WithTimeout(ctx, srv.node.entryTimeout())
	defer cancel()
	ctx, withdraw := context.WithCancelCause(ctx)
	defer withdraw(nil)
	r.ctx = ctx
	r.cancelIfLate = func() {
		if err := check(); err != nil {
			withdraw(err)
		}
	}
	results, err := srv.node.proposer.submit(r)
	switch {
	case err == nil:
		answer, err = encodeResults(results)
		if err == nil {
			return replyDone, answer
		}
		return replyUncertain, []byte(err.Error())
	case errors.Is(err, ErrUncertain):
		return replyUncertain, []byte(err.Error())
	case errors.Is(err, errLate):
		return replyLate, nil
	case errors.Is(err, store.ErrDiskFull) && !(srv.node.DiskFull() && srv.node.othersHaveSpace()): // or another is about to lead
		return replyDiskFull, []byte(err.Error())
	}
	return replyTryAgain, []byte(err.Error()) // certainly not committed
}
