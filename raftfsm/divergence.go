package raftfsm

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/store"
)

// After the same entry, all nodes must have the same state. If one differs, something other than
// the log has changed it, such as faulty memory, and its own checks may not notice. So each node
// sends checksums of its state with its lease renewals, and the leader compares them. If they
// differ, it asks all members for their checksums after that entry, and a majority decides. The
// nodes with another one stop. Their next start moves the files to quarantine and joins like a
// node that has lost its disk.
//
// The checksum follows from the commits, not from the files. So it does not show flipped bits on
// disk, which the checks of the records find. It also misses a difference that a later commit
// overwrites before the leader compares.

// checksumAtEntry is the checksum (Sum) of a node's state after a log entry (Index).
type checksumAtEntry = Mark

// compareChecksums compares the state checksums that another node has sent, newest first, with this
// node's after the same log entries. If they differ, one of the two has diverged, and the other members
// are asked which one.
func (srv *rpcServer) compareChecksums(from string, theirs []*checksumAtEntry) {
	n := srv.node
	if len(theirs) == 0 {
		return // the list comes from the network, so it may be empty
	}
	n.members.setApplied(from, theirs[0].Index)
	inSync, differing := n.fsm.checksums.compare(theirs)
	if inSync {
		n.members.setInSync(from)
		return
	}
	if len(differing) > 0 && !n.cfg.testIgnoresDivergence {
		srv.findOutWhoDiverged(from, differing)
	}
}

// findOutWhoDiverged lets the majority decide, in the background, whether a follower or this leader has the
// wrong state. Their checksums differ after the given log entries.
func (srv *rpcServer) findOutWhoDiverged(follower string, indexes []uint64) {
	// One inquiry at a time is enough: the follower sends checksums again with its next lease renewal.
	if alreadyComparing := srv.comparing.Swap(true); alreadyComparing {
		return
	}
	srv.tasks.Go(func() {
		defer srv.comparing.Store(false)
		for _, index := range indexes {
			if decided := srv.stopDivergedMembers(index); decided {
				return
			}
		}
		srv.node.members.setDivergedFromLeader(srv.node.log, follower)
	})
}

// stopDivergedMembers asks all members for the checksum of their state after an entry, and stops those
// that differ from a majority. It returns false if there is no majority.
func (srv *rpcServer) stopDivergedMembers(index uint64) (decided bool) {
	n := srv.node
	members := n.HasVoteByMember()
	sums := srv.askChecksums(index, members)
	majority, ok := majorityChecksum(sums, members)
	if !ok {
		return false
	}
	expected := &checksumAtEntry{Index: index, Sum: majority}
	for _, node := range slices.Sorted(maps.Keys(sums)) {
		switch {
		case sums[node] == majority:
		case node == n.id:
			n.stopIfDiverged(expected)
		default:
			n.members.setDivergedFromMajority(n.log, node, expected) // it stops at its next lease renewal
		}
	}
	return true
}

// askChecksums asks all members for the checksum of their state after an entry. It returns the
// answers of those that still know it.
func (srv *rpcServer) askChecksums(index uint64, members map[string]bool) map[string]uint64 {
	type reply struct {
		node string
		sum  uint64
		ok   bool
	}
	n := srv.node
	out := map[string]uint64{}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	got := make(chan reply, len(members))
	for node := range members {
		srv.tasks.Go(func() {
			if node == n.id {
				sum, ok := n.fsm.checksums.sum(index)
				got <- reply{node, sum, ok}
				return
			}
			f, _, err := n.controlClient.Ask(ctx, node, askChecksum, binary.BigEndian.AppendUint64(nil, index))
			v := reply{node: node, ok: err == nil && f.Code == replyDone && len(f.Body) == 8}
			if v.ok {
				v.sum = binary.BigEndian.Uint64(f.Body)
			}
			got <- v
		})
	}
	for range members {
		if v := <-got; v.ok {
			out[v.node] = v.sum
		}
	}
	return out
}

// majorityChecksum returns the state checksum that most of the answering members have. These must also be
// a majority of all voters, so that the cluster still works when the others are stopped.
func majorityChecksum(sumByMember map[string]uint64, hasVoteByMember map[string]bool) (majority uint64, ok bool) {
	if len(sumByMember) < 3 { // too few to outvote one
		return 0, false
	}
	membersWith := map[uint64]int{}
	votersWith := map[uint64]int{}
	voters := 0
	for node, isVoter := range hasVoteByMember {
		if isVoter {
			voters++
		}
		if sum, answered := sumByMember[node]; answered {
			membersWith[sum]++
			if isVoter {
				votersWith[sum]++
			}
		}
	}
	for sum := range membersWith {
		if membersWith[sum] > len(sumByMember)/2 && votersWith[sum] > voters/2 {
			return sum, true
		}
	}
	return 0, false
}

// answerChecksum answers another node that asks for the checksum of this node's state after an entry.
// body is the index of the entry.
func (srv *rpcServer) answerChecksum(body []byte) (code byte, answer []byte) {
	if len(body) != 8 {
		return replyRefused, nil
	}
	if !srv.isOpen() {
		return replyTryAgain, nil
	}
	sum, known := srv.node.fsm.checksums.sum(binary.BigEndian.Uint64(body))
	if !known || srv.node.fsm.stopped() != nil {
		return replyTryAgain, nil
	}
	return replyDone, binary.BigEndian.AppendUint64(nil, sum)
}

// stopIfDiverged stops this node if its state has another checksum after an entry than that of a
// majority. The next start moves the files to quarantine, and receives the state from the others.
func (n *Node) stopIfDiverged(majority *checksumAtEntry) {
	ours, known := n.fsm.checksums.sum(majority.Index)
	if !known || ours == majority.Sum || n.cfg.testIgnoresDivergence || n.fsm.stopped() != nil {
		return
	}
	why := fmt.Errorf("%w: after entry %d it sums up to %016x, that of a majority to %016x. "+
		"Open the node again: what is in its directory is moved to quarantine, and the others send it theirs",
		ErrDiverged, majority.Index, ours, majority.Sum)
	if !n.cfg.InMemory {
		if err := storage.MarkDiverged(n.cfg.Dir, why.Error()); err != nil {
			n.log.Error("chronos: cannot mark the directory as diverged; do not use it again", "path", n.cfg.Dir, "error", err,
				"advice", "start this node with an empty directory")
		}
	}
	n.fsm.stop(why)
}

// recentChecksums remembers the checksum of this node's state after each of its newest commits,
// with the time of each. Nodes compare these checksums to find one that has diverged. The state
// machine does not depend on them.
//
// Each node decides by itself how many entries one commit has. So two nodes may have no commit
// that ends at the same entry. Only after every checkpointEvery-th entry do all of them end one.
type recentChecksums struct {
	began time.Time

	mu         sync.Mutex
	commits    []commitChecksum // ring buffer in log order; it begins at oldest
	oldest     int
	checkpoint *checksumAtEntry // the newest
}

// commitChecksum is the checksum of the state after one commit.
type commitChecksum struct {
	index, sum uint64
	at         time.Duration // since began
}

const (
	checksumsKept   = 4_096
	checkpointEvery = 256
)

// newRecentChecksums returns a history of checksums that begins with that of the current state.
func newRecentChecksums(a *store.Applied) *recentChecksums {
	t := &recentChecksums{began: time.Now()}
	t.add(a)
	return t
}

// sumOf returns one checksum of all that two nodes must agree on after the same entry.
func sumOf(a *store.Applied) uint64 {
	h := fnv.New64a()
	var b []byte
	for _, n := range []uint64{a.GetDigest(), a.GetRecords(), a.GetSequence(), uint64(a.GetLogTime()), uint64(a.GetLevel())} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	_, _ = h.Write(b)
	return h.Sum64()
}

// add remembers the state after a commit.
func (c *recentChecksums) add(a *store.Applied) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.addLocked(a)
}

// addLocked remembers the checksum of the state after its newest commit, for comparison with other
// nodes. commits is a ring: when it is full, the oldest is overwritten. The caller holds mu.
func (c *recentChecksums) addLocked(a *store.Applied) {
	s := commitChecksum{a.GetIndex(), sumOf(a), time.Since(c.began)}
	if len(c.commits) < checksumsKept {
		c.commits = append(c.commits, s)
	} else {
		c.commits[c.oldest] = s
		c.oldest = (c.oldest + 1) % checksumsKept
	}
	if s.index%checkpointEvery == 0 { // every node has a checksum for this entry
		c.checkpoint = &checksumAtEntry{Index: s.index, Sum: s.sum}
	}
}

// restart forgets all earlier commits, because the state was replaced as a whole.
func (c *recentChecksums) restart(a *store.Applied) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.commits = nil
	c.oldest = 0
	c.checkpoint = nil
	c.addLocked(a)
}

// nth returns the i-th oldest commit in the ring buffer. The caller holds mu.
func (c *recentChecksums) nth(i int) commitChecksum { return c.commits[(c.oldest+i)%len(c.commits)] }

// find returns the position, for nth, of the first commit that ends at or after an entry. The caller
// holds mu.
func (c *recentChecksums) find(index uint64) int {
	return sort.Search(len(c.commits), func(i int) bool { return c.nth(i).index >= index })
}

// sum returns the checksum of the state after an entry. It is known only if a commit ended there
// and is still remembered.
func (c *recentChecksums) sum(index uint64) (sum uint64, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := c.find(index); i < len(c.commits) && c.nth(i).index == index {
		return c.nth(i).sum, true
	}
	return 0, false
}

// compare compares another node's state checksums, newest first, with this node's. The two are in sync
// if they agree at the newest log entry for which both have a checksum. Otherwise compare returns the
// entries at which they differ.
func (c *recentChecksums) compare(theirs []*checksumAtEntry) (inSync bool, differing []uint64) {
	for _, their := range theirs {
		ourSum, known := c.sum(their.Index)
		if !known {
			continue
		}
		if ourSum != their.Sum {
			differing = append(differing, their.Index)
		} else if isNewestShared := len(differing) == 0; isNewestShared {
			return true, nil
		}
	}
	return false, differing
}

// newest returns the checksums that a node sends to the leader for comparison. The first is of its
// newest commit, but the leader may have no commit that ends at the same entry. So it adds that of
// the newest checkpoint: an entry at which every node ends a commit.
func (c *recentChecksums) newest() []*checksumAtEntry {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.nth(len(c.commits) - 1)
	out := []*checksumAtEntry{{Index: last.index, Sum: last.sum}}
	if c.checkpoint != nil && c.checkpoint.Index != last.index {
		out = append(out, c.checkpoint)
	}
	return out
}

// lagOf compares this node with one that has applied the log up to index. entries is how many
// more entries this node has applied, and since is how long ago it applied the first of them.
func (c *recentChecksums) lagOf(index uint64) (entries uint64, since time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.nth(len(c.commits) - 1)
	if index >= last.index {
		return 0, 0
	}
	return last.index - index, time.Since(c.began) - c.nth(c.find(index+1)).at
}
