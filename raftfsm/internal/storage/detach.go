package storage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// Detach makes a node the only member of its cluster. It changes cfg.Dir, so pass a copy of the
// node's directory. It returns the name of the node. A node that is alone already stays as it is. The
// error is fs.ErrNotExist if the directory has no log.
func Detach(cfg Config) (node string, err error) {
	if _, err := os.Stat(filepath.Join(cfg.Dir, logName)); err != nil {
		return "", err
	}
	r := newRecovery(&cfg)
	defer func() { err = errors.Join(err, r.release()) }()
	steps := []func() error{
		r.lockDir, r.openDiskGuard, r.dropUnfinishedWrite, r.detectCrashLoop, r.findStrays, r.setAsideStrayFiles, r.repairCopy,
		r.openAndIdentifyLog, r.readSnapshots, r.noteLogContents, r.leaveCluster,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return "", err
		}
	}
	if r.evidence.noUsableLog {
		return "", fs.ErrNotExist
	}
	return r.nodeID, nil
}

// leaveCluster makes this node the only member in its files, so that a copy of its directory opens
// without the others. It works like a recovery from a lost majority: it writes the new list of members
// under the next recovery number (epoch), and removes the earlier lists.
func (r *recovery) leaveCluster() error {
	alone := len(r.conf.Servers) == 1 && r.conf.Servers[0].ID == raft.ServerID(r.nodeID)
	if alone || r.evidence.noUsableLog {
		return nil
	}
	conf := memberList{{Node: r.nodeID}}.configuration(EpochOf(r.conf).Number()+1, IdentityOf(r.conf))
	if err := r.replaceConfiguration(conf); err != nil {
		return err
	}
	r.conf = conf
	r.membersKnown = true
	return r.removeEarlierEpochs()
}
