package raftfsm

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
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
	return max(diskTimeoutHeartbeats*n.cfg.Cluster.heartbeat(), diskTimeoutMin)
}

// watchDisk calls checkDisk at intervals until the node closes. It must not wait for anything that
// can hang with the disk.
func (n *Node) watchDisk() {
	ticker := time.NewTicker(diskCheckInterval)
	defer ticker.Stop()
	stopped := n.fsm.stopCh
	for {
		select {
		case <-ticker.C:
		case <-stopped:
			stopped = nil // once is enough: the channel stays closed
		case <-n.closing:
			return
		}
		n.checkDisk()
	}
}

// checkDisk takes the node off the network while its log disk does not respond, and brings it back
// afterwards. Otherwise such a node would continue to lead, and nothing could be committed. A node
// whose state machine has stopped leaves for the same reason.
func (n *Node) checkDisk() {
	if n.mesh == nil {
		return
	}
	longestWrite := n.logs.LongestWrite()
	stopped := n.fsm.stopped() != nil // otherwise its Raft would continue to lead
	unusable := stopped || longestWrite > n.diskTimeout()
	// A leader also leaves for a while if a failed leadership transfer makes Raft reject every command.
	n.mesh.Suspend(n.mustLeaveAfterStuckTransfer() || unusable)
	if unusable == n.diskHangs || stopped {
		return // nothing new to log
	}
	n.diskHangs = unusable
	if unusable {
		n.log.Error("chronos: log disk not responding; leaving cluster until it recovers", "duration", longestWrite)
	} else {
		n.log.Warn("chronos: log disk responds again; rejoining the cluster")
	}
}

// On a full disk most commands are refused. Those of jobs with RunOnFullDisk are not,
// because these jobs report the condition or end it. Their entries go into the reserve of
// raft.db (logReserve); the state keeps what they change in memory, because Badger must not
// write. When the reserve is used up, they are refused as well, until there is free space.

// need says what a command is for, as far as a full disk is concerned.
type need uint8

const (
	needsSpace   need      = iota // it waits for free space
	endsAttempt                   // it reports how an attempt ended that had begun before
	runsOnFull                    // it is of a job with RunOnFullDisk, or of a node that starts or stops
	reserveEntry = 2 << 20        // bytes of the reserve that one more log entry needs
)

// mayUseReserve reports whether encoded commands may be committed although the disk is full. They
// then use the reserve: disk space that was set aside for the log. That is for jobs with
// RunOnFullDisk, and for nodes that start or stop. As long as half of the reserve is left, it is also
// for the ends of running attempts.
func (n *Node) mayUseReserve(body []byte) bool {
	if n.guard == nil {
		return false
	}
	free, _ := n.guard.Space()
	left, size := n.logs.ReservedBytes(free)
	if left < reserveEntry { // not enough for one more log entry
		return false
	}
	batch := &command.Batch{}
	if err := proto.Unmarshal(body, batch); err != nil {
		return false
	}
	anyNeedsSpace, anyEndsAttempt, anyRunsOnFull := false, false, false
	err := n.st.View(func(r *store.Reader) error {
		for _, c := range batch.Commands {
			need, err := spaceNeed(r, c)
			if err != nil {
				return err
			}
			anyNeedsSpace = anyNeedsSpace || need == needsSpace
			anyEndsAttempt = anyEndsAttempt || need == endsAttempt
			anyRunsOnFull = anyRunsOnFull || need == runsOnFull
		}
		return nil
	})
	if err != nil || anyNeedsSpace { // one such command makes all wait
		return false
	}
	onlyEndsAttempts := anyEndsAttempt && !anyRunsOnFull
	return !onlyEndsAttempts || left >= size/2 // the second half is kept for RunOnFullDisk
}

// spaceNeed classifies a command for a full disk, on which the log can grow only into space that was
// set aside. Most commands must wait (needsSpace). Those that jobs with RunOnFullDisk depend on may
// use all of that space (runsOnFull). Reports that other jobs' attempts have ended may use half
// (endsAttempt), so that the rest remains for RunOnFullDisk.
func spaceNeed(r *store.Reader, c *command.Command) (need, error) {
	var job string
	forOrdinaryJob := needsSpace
	switch b := c.Body.(type) {
	case *command.Command_Fire:
		job = b.Fire.Job
	case *command.Command_Ready:
		job = b.Ready.Job
	case *command.Command_Trigger:
		job = b.Trigger.Job
	case *command.Command_Cancel:
		job = b.Cancel.Job
	case *command.Command_Finish:
		job, forOrdinaryJob = b.Finish.Job, endsAttempt
	case *command.Command_HandBack:
		job, forOrdinaryJob = b.HandBack.Job, endsAttempt
	case *command.Command_Checkpoint:
		job = b.Checkpoint.Job
	case *command.Command_Open, *command.Command_Resolve, *command.Command_Hold, *command.Command_Expire:
		return runsOnFull, nil // a node starts, stops or fails
	default:
		return needsSpace, nil
	}
	record, err := r.Job(job)
	if err != nil {
		return needsSpace, err
	}
	if record != nil && !record.Deleted && record.GetDefinition().GetRunOnFullDisk() {
		return runsOnFull, nil
	}
	return forOrdinaryJob, nil
}

// DiskFull reports whether the disk is full, as far as the last write has seen.
func (n *Node) DiskFull() bool { return n.guard != nil && n.guard.Full() }
