package raftfsm

import (
	"time"

	"github.com/chronos-go/chronos/internal/base/aligned"
)

// If the disk of a leader hangs without an error, Raft stops in the middle of an append, but
// continues to send heartbeats. The other nodes would wait indefinitely (raft #503). So a node
// leaves the network when a write to its log has taken too long. The others elect a leader, and the
// node comes back when its disk answers.
const (
	diskCheckInterval     = 500 * time.Millisecond
	diskTimeoutHeartbeats = 10              // heartbeats
	diskTimeoutMin        = 2 * time.Second // a busy disk may take a second
)

// diskTimeout returns how long a write to the log may take before the disk counts as hanging.
func (n *Node) diskTimeout() time.Duration {
	return n.lag.Stretch(max(diskTimeoutHeartbeats*n.cfg.Cluster.heartbeat(), diskTimeoutMin))
}

// watchHealth calls suspendIfUnhealthy at intervals until the node closes. It must not wait for
// anything that can hang with the disk.
func (n *Node) watchHealth() {
	stopped := n.fsm.stopCh
	for {
		select {
		case <-aligned.Next(diskCheckInterval):
		case <-stopped:
			stopped = nil // once is enough: the channel stays closed
		case <-n.closing:
			return
		}
		n.suspendIfUnhealthy()
	}
}

// suspendIfUnhealthy keeps the node off the network while it cannot commit: its state machine has
// stopped, its log disk hangs, or a leadership transfer is stuck. Otherwise it would continue to send
// heartbeats, and the others would elect no new leader.
func (n *Node) suspendIfUnhealthy() {
	if n.mesh == nil {
		return
	}
	longestWrite := n.logs.LongestWrite()
	diskHangs := longestWrite > n.diskTimeout()
	stopped := n.fsm.stopped() != nil
	transferStuck := n.checkForStuckTransfer()
	n.mesh.Suspend(stopped || diskHangs || transferStuck)
	if !stopped { // a stopped node does not rejoin, whatever its disk does
		n.logDiskChange(diskHangs, longestWrite)
	}
}

// logDiskChange logs once when the log disk begins to hang, and once when it responds again.
func (n *Node) logDiskChange(hangs bool, longestWrite time.Duration) {
	if hangs == n.diskHangs {
		return
	}
	n.diskHangs = hangs
	if hangs {
		n.log.Error("chronos: log disk not responding; leaving cluster until it recovers", "duration", longestWrite,
			"advice", "check whether the disk is full or failing")
	} else {
		n.log.Warn("chronos: log disk responds again; rejoining the cluster")
	}
}
