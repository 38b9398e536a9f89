package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/store"
)

// A single process has the same log as a cluster, with itself as the only voter. So its directory becomes
// a member as it is. Only the ID of its log is not that of the cluster. One file records that it belongs to
// the cluster anyway: a kill leaves the directory of a single process, or a member. The file has the ID of
// the log, a space, and the ID that the cluster gives its logs.
const grownName = "grown"

// checkCluster refuses a directory of another cluster, and one of a cluster without Config.Cluster. It lets
// the directory of a single process become the first member.
func (r *recovery) checkCluster() error {
	c := r.cfg.Cluster
	switch {
	case r.evidence.noUsableLog:
		return nil
	case c == nil:
		return r.checkAlone()
	case r.logID == c.LogID:
		return nil
	}
	path := filepath.Join(r.cfg.Dir, grownName)
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	r.grown = string(text) == r.logID+" "+c.LogID
	if r.grown {
		return nil
	}
	if !r.ranAlone() {
		return fmt.Errorf("%w: %q is not a directory of cluster %q", ErrWrongCluster, r.cfg.Dir, c.ID)
	}
	if c.Worker {
		return fmt.Errorf("%w: %q is the directory of a single process, which must vote to become the first member; do not set Cluster.Worker", ErrWrongCluster, r.cfg.Dir)
	}
	if err := c.AwaitGrowth(r.waitedForLock); err != nil {
		return err
	}
	if err := r.crashPointForTests("may grow"); err != nil {
		return err
	}
	if err := store.WriteDurably(path, []byte(r.logID+" "+c.LogID)); err != nil {
		return diskError(err)
	}
	r.grown = true
	r.log.Info("chronos: the directory of a single process becomes the first member of the cluster", "path", r.cfg.Dir, "node", r.nodeID)
	return r.crashPointForTests("grown")
}

// isOnlyVoter reports whether the files list this node, and no other one, as a voter.
func (r *recovery) isOnlyVoter() (only bool) {
	for _, s := range r.conf.Servers {
		if s.Suffrage == raft.Voter {
			only = string(s.ID) == r.nodeID
			if !only {
				return false
			}
		}
	}
	return only
}

// ranAlone reports whether the directory is that of a single process, and not of a cluster with one member.
// Such a member has an identity, or at least an address.
func (r *recovery) ranAlone() bool {
	if !r.membersKnown || len(r.conf.Servers) != 1 || !r.isOnlyVoter() || IdentityOf(r.conf) != "" || r.state == nil {
		return false
	}
	var session *store.Session
	err := r.state.View(func(v *store.Reader) (err error) {
		session, err = v.Session(r.nodeID)
		return err
	})
	return err == nil && session.GetAddr() == ""
}

// checkAlone refuses the directory of a member that could never be elected without the others.
func (r *recovery) checkAlone() error {
	if r.isOnlyVoter() || r.cfg.AcceptLostWrites {
		return nil
	}
	return fmt.Errorf("%w: %q is a member of a cluster of %d nodes; set Options.Cluster, or see https://github.com/chronos-go/chronos/blob/main/docs/cluster.md#back-to-one-process",
		ErrNeedsCluster, r.cfg.Dir, len(r.conf.Servers))
}

// abandonEmptyLog lets a node that has never received an entry begin like a new one, if it discovers its
// peers. It has never voted, so it forgets nothing.
func (r *recovery) abandonEmptyLog() error {
	if c := r.cfg.Cluster; c == nil || !c.Discovers || !r.evidence.isBlank() {
		return nil
	}
	r.evidence.noUsableLog = true
	return r.closeLog()
}
