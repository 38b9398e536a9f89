package upkeep

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// On a full disk most commands are refused. Those of jobs with RunOnFullDisk are not,
// because these jobs report the condition or end it. Their entries go into the reserve of
// raft.db (logReserve); the state keeps what they change in memory, because Badger must not
// write. When the reserve is used up, they are refused as well, until there is free space.

// reserveShare says how much of the reserve a command may use on a full disk.
type reserveShare uint8

const (
	noReserve    reserveShare = iota // it waits for free space
	halfReserve                      // it reports the end of an attempt, or is the barrier of a call
	wholeReserve                     // it is of a job with RunOnFullDisk, or of a node that starts or stops
)

// reserveEntry is how many bytes of the reserve one more log entry needs.
const reserveEntry = 2 << 20

// reserveForRestarts is the part of a small reserve that results must not use, so that the node can stop and start.
const reserveForRestarts = 128 << 10

// MayUseReserve reports whether encoded commands may be committed although the disk is full. They
// then use the reserve: disk space that was set aside for the log. Each kind of command may use none,
// half or all of it.
func (k *Keeper) MayUseReserve(body []byte) bool {
	if k.isInMemory() {
		return false
	}
	free, _ := k.dir.Guard.Space()
	left, size := k.dir.Log.ReservedBytes(free)
	// A follower must append its leader's entries in any case, so it leaves the decision to the leader. That lets
	// its attempts end.
	follows := k.node.IsFollower()
	if left < reserveEntry && !follows { // not enough for one more log entry
		return false
	}
	batch := &command.Batch{}
	if err := proto.Unmarshal(body, batch); err != nil {
		return false
	}
	if follows {
		batch.Commands = slices.DeleteFunc(batch.Commands, func(c *command.Command) bool { return c.GetCheckpoint() != nil || c.GetKeepPayload() != nil })
	}
	shares, err := k.reserveShares(batch.Commands)
	return err == nil && reserveSpace{left: left, size: size, largest: k.dir.Guard.Reserve()}.allows(shares, follows)
}

// reserveSpace has the sizes of the log's reserve, in bytes.
type reserveSpace struct{ left, size, largest int64 }

// allows reports whether commands with these shares may be committed together.
func (r reserveSpace) allows(shares []reserveShare, follows bool) bool {
	switch {
	case slices.Contains(shares, noReserve):
		return false // the commands are committed together, so one that must wait makes all wait
	case slices.Contains(shares, wholeReserve):
		return true // such a command must be committed, and the others share its entry
	case slices.Contains(shares, halfReserve) && r.size < r.largest: // no job has RunOnFullDisk
		return follows || r.left >= reserveEntry+reserveForRestarts
	case slices.Contains(shares, halfReserve):
		return follows || r.left >= (r.size+reserveEntry)/2 // the second half is kept for jobs with RunOnFullDisk
	}
	return true
}

// reserveShares returns for each command how much it may use of the space that was set aside for a
// full disk.
func (k *Keeper) reserveShares(cmds []*command.Command) (shares []reserveShare, err error) {
	err = k.dir.State.View(func(r *store.Reader) error {
		for _, c := range cmds {
			share, err := reserveShareOf(r, c)
			if err != nil {
				return err
			}
			shares = append(shares, share)
		}
		return nil
	})
	return shares, err
}

// reserveShareOf returns how much a command may use of the reserve: space that was set aside so that
// the log can grow on a full disk. Commands that jobs with RunOnFullDisk depend on may use all of it.
// Reports that other jobs' attempts have ended may use half. The rest must wait for free space.
func reserveShareOf(r *store.Reader, c *command.Command) (reserveShare, error) {
	var job string
	forOrdinaryJob := noReserve
	switch b := c.Body.(type) {
	case *command.Command_Fire:
		job = b.Fire.Job
	case *command.Command_Ready:
		job = b.Ready.Job
	case *command.Command_OpenCall:
		job = b.OpenCall.Job
	case *command.Command_Trigger:
		job = b.Trigger.Job
	case *command.Command_Cancel:
		job = b.Cancel.Job
	case *command.Command_Receipt:
		job = b.Receipt.Job
	case *command.Command_Fence: // a cancel sends it with its barrier
		return halfReserve, nil
	case *command.Command_Finish:
		job = b.Finish.Job
		forOrdinaryJob = halfReserve
	case *command.Command_HandBack:
		job = b.HandBack.Job
		forOrdinaryJob = halfReserve
	case *command.Command_Checkpoint:
		job = b.Checkpoint.Job
	case *command.Command_KeepPayload:
		job = b.KeepPayload.Job
	case *command.Command_Signal:
		job = b.Signal.Job
	case *command.Command_TimeOut:
		job = b.TimeOut.Job
	case *command.Command_AddChildren:
		job = b.AddChildren.ChildJob
	case *command.Command_AdvanceChildren:
		list, err := r.ChildList(b.AdvanceChildren.List)
		if err != nil {
			return noReserve, err
		}
		job = list.GetJob()
	case *command.Command_Open, *command.Command_Resolve, *command.Command_Hold, *command.Command_LimitJobs, *command.Command_Expire:
		return wholeReserve, nil // a node starts, stops or fails
	case *command.Command_Raise:
		if b.Raise.Level > command.Level9 {
			return noReserve, nil
		}
		return wholeReserve, nil // a node starts with old data
	case *command.Command_Barrier:
		if len(c.Id) == 0 { // of the node itself, which needs one to start
			return wholeReserve, nil
		}
		return halfReserve, nil // of a call; the number of calls has no bound
	default:
		return noReserve, nil
	}
	record, err := r.Job(job)
	if err != nil {
		return noReserve, err
	}
	if record != nil && !record.Deleted && record.GetDefinition().GetRunOnFullDisk() {
		return wholeReserve, nil
	}
	return forOrdinaryJob, nil
}
