package raftfsm

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"sync"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// recoveryPause is the time between two tries of a step of a recovery, such as a question to a silent node.
const recoveryPause = 100 * time.Millisecond

// condition is what a node turns out to be when it is asked whether it has survived.
type condition string

const (
	isSilent     condition = "silent"
	isEmpty      condition = "empty"   // it waits to join, perhaps under the name of a lost member
	isOpening    condition = "opening" // it has not read its directory yet
	isSound      condition = "sound"
	isLeftBehind condition = "left behind" // by an earlier recovery
	isAhead      condition = "ahead"       // it belongs to a recovery in which this node has no part yet
)

// survivor is the answer of a node to askSurvivor. If the node gives none, only Node and Condition are set.
type survivor struct {
	Node      string           `json:"-"`
	Condition condition        `json:"condition"`
	Last      storage.Position `json:"last"`
	Leader    string           `json:"leader"`
	Worker    bool             `json:"worker"`
	MayRejoin bool             `json:"may_rejoin"`
}

// canVote reports whether the node would give its vote in an election.
func (s survivor) canVote() bool { return s.Condition == isSound }

// describeSelf returns this node's answer to askSurvivor.
func (n *Node) describeSelf() (survivor, error) {
	s := survivor{Node: n.cfg.ID, Condition: isEmpty, Worker: n.cfg.Cluster.Worker}
	if !n.server.isOpen() {
		if n.finder.HasState() {
			s.Condition = isOpening
		}
		return s, nil
	}
	if epoch, _ := n.epoch.current(); epoch == "" {
		return s, nil
	}
	_, leader := n.raft.LeaderWithID()
	s.Condition = isSound
	s.Leader = string(leader)
	s.MayRejoin = n.mayRejoin()
	var err error
	s.Last, err = n.dir.LastEntry()
	return s, err
}

// answerSurvivor tells another node whether this node has state, and how far its log goes.
func (srv *rpcServer) answerSurvivor() (code byte, answer []byte) {
	s, err := srv.node.describeSelf()
	if err == nil {
		answer, err = json.Marshal(s)
	}
	if err != nil {
		return replyTryAgain, []byte(err.Error())
	}
	return replyDone, answer
}

// askSurvivors asks other nodes at the same time whether they have survived, and yields each answer as it comes. It
// asks a silent node again until timeout has passed, because its connection may have just been dropped.
func (n *Node) askSurvivors(ctx context.Context, nodes []string, timeout time.Duration) iter.Seq[survivor] {
	return func(yield func(survivor) bool) {
		var asking sync.WaitGroup
		defer asking.Wait()
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		answers := make(chan survivor, len(nodes))
		for _, node := range nodes {
			asking.Go(func() {
				s := n.askSurvivor(ctx, node)
				for s.Condition == isSilent {
					if err := n.sleep(ctx, recoveryPause); err != nil {
						break
					}
					s = n.askSurvivor(ctx, node)
				}
				s.Node = node
				answers <- s
			})
		}
		for range nodes {
			if !yield(<-answers) {
				return
			}
		}
	}
}

// askSurvivor asks a node once whether it has survived.
func (n *Node) askSurvivor(ctx context.Context, node string) (s survivor) {
	reply, _, err := n.controlClient.Ask(ctx, node, askSurvivor, nil)
	switch {
	case errors.Is(err, mesh.ErrEpoch):
		if n.epoch.isLeftBehind(node) {
			return survivor{Condition: isLeftBehind}
		}
		return survivor{Condition: isAhead}
	case err != nil:
		return survivor{Condition: isSilent}
	case reply.Code != replyDone || json.Unmarshal(reply.Body, &s) != nil:
		return survivor{Condition: isOpening} // it is there, and cannot say yet what it has
	}
	return s
}

// sleep waits for a time. It fails if ctx ends or the node stops before.
func (n *Node) sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-n.closing:
		return ErrClosed
	}
}
