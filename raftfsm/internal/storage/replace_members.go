package storage

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// Position is the last entry of a log.
type Position struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// Compare orders logs as an election does: the greater log has every committed entry of the other.
func (p Position) Compare(other Position) int {
	return cmp.Or(cmp.Compare(p.Term, other.Term), cmp.Compare(p.Index, other.Index))
}

// LastEntry returns the last entry of the log, or of the newest snapshot if the log has no later entry.
func (d *Directory) LastEntry() (last Position, err error) {
	snapshots, err := d.Snapshots.List()
	if err != nil {
		return last, err
	}
	if len(snapshots) > 0 {
		last = Position{snapshots[0].Term, snapshots[0].Index}
	}
	index, err := d.Log.LastIndex()
	if err != nil || index <= last.Index {
		return last, err
	}
	entry, err := d.Log.readEntry(index)
	if err != nil {
		return last, fmt.Errorf("%s: log entry %d: %w", d.Log.path, index, err)
	}
	return Position{entry.Term, index}, nil
}

// RecoveredMembers returns the members with which the running survivors of a cluster begin its next epoch. Only the
// leader votes, so that no shorter log can win. Each survivor keeps the rest of its seat, such as its zone.
//
// A person confirms the plan by naming its epoch. So the epoch also depends on the cluster, on the lost nodes and on
// the end of the leader's log, and the confirmation for another cluster or an earlier outage does not match.
func RecoveredMembers(before raft.Configuration, leader string, last Position, survivors, lost []string) raft.Configuration {
	var list memberList
	for _, node := range survivors {
		list = append(list, listedMember{Node: node, Worker: node != leader})
	}
	identity := IdentityOf(before)
	salt := fmt.Sprintf("%q %q %d %d\n", identity, lost, last.Term, last.Index)
	conf := list.configurationIn(list.epoch(EpochOf(before).Number()+1, salt), identity)
	for i, s := range conf.Servers {
		if old := slices.IndexFunc(before.Servers, func(o raft.Server) bool { return o.ID == s.ID }); old >= 0 {
			seat := SeatOf(before.Servers[old])
			seat.Epoch = SeatOf(s).Epoch
			seat.Barred = Barred{} // the new epoch bars all earlier directories
			conf.Servers[i].Address = seat.Address()
		}
	}
	return conf
}

// ErrHalfReplaced accompanies an error of ReplaceMembers after which Raft must not start. The next Open completes
// the steps.
var ErrHalfReplaced = errors.New("the recovery is incomplete; start the node again")

// ReplaceMembers gives an open directory the members of a new epoch, as a peers file does at a start. No Raft may
// run (see RaftPauses). After an error other than ErrHalfReplaced, the members are as they were.
func (d *Directory) ReplaceMembers(cfg Config, conf raft.Configuration) error {
	r := newRecovery(&cfg)
	r.logs = d.Log
	r.state = d.State
	r.nodeID = d.Node
	if inMemory, ok := d.Snapshots.(*memorySnapshots); ok {
		return r.replaceInMemory(inMemory, conf)
	}
	r.snaps = d.Snapshots.(*snapshotStore)
	if err := r.readMembers(); err != nil {
		return err
	}
	before := EpochOf(r.conf)
	if err := r.replaceConfiguration(conf); err != nil {
		if r.readMembers() == nil && EpochOf(r.conf) == before {
			return err
		}
		return fmt.Errorf("%w: %w", ErrHalfReplaced, err)
	}
	r.conf = conf
	err := r.crashPointForTests("committed")
	if err == nil {
		err = r.removeEarlierEpochs()
	}
	if err == nil {
		err = r.prepareStart()
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrHalfReplaced, err)
	}
	d.startPoint = r.startPoint
	return nil
}

// readMembers finds all lists of members in the snapshots and the log of an open directory, as a start does.
func (r *recovery) readMembers() error {
	r.evidence.snapshots = nil
	if err := r.noteSnapshots(); err != nil {
		return err
	}
	var err error
	if r.contents, err = readLog(r.logs.path); err != nil {
		return err
	}
	return r.noteLogContents()
}

// replaceInMemory replaces the members in the snapshot and the log of a node in memory. The order of the steps does
// not matter, because no later start sees them.
func (r *recovery) replaceInMemory(snapshots *memorySnapshots, conf raft.Configuration) error {
	snapshots.replaceConfiguration(conf)
	first, firstErr := r.logs.FirstIndex()
	last, lastErr := r.logs.LastIndex()
	var all []uint64
	for i := max(first, 1); i <= last; i++ {
		all = append(all, i)
	}
	err := errors.Join(firstErr, lastErr)
	if err == nil {
		err = r.logs.replaceConfigurations(all, conf)
	}
	termErr := r.raiseTerm(firstTermOf(EpochOf(conf)))
	if err := errors.Join(err, termErr); err != nil {
		return fmt.Errorf("%w: %w", ErrHalfReplaced, err)
	}
	return nil
}
