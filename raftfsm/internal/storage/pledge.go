package storage

import (
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// Pledge is the consent of a running survivor to a recovery. It takes effect when the survivor meets a node of the
// new epoch, unless its log has changed since. So it distinguishes the survivor from a lost node with its name.
type Pledge struct {
	Members raft.Configuration `json:"members"`
	Last    Position           `json:"last"` // of this node's log
}

// Epoch returns the epoch that the recovery begins, "" for nil.
func (p *Pledge) Epoch() mesh.Epoch {
	if p == nil {
		return ""
	}
	return EpochOf(p.Members)
}

// pledgeFile has the newest pledge. The pledge is not among the settings in raft.db, because the previous release
// treats an unknown setting as damage.
const pledgeFile = "recovery.json"

// SavePledge writes a pledge in place of the previous pledge. A node in memory writes nothing, because it does not
// start again.
func (d *Directory) SavePledge(p *Pledge) error {
	text, err := json.Marshal(p)
	if err != nil || d.path == "" {
		return err
	}
	return diskError(disk.WriteDurably(filepath.Join(d.path, pledgeFile), text))
}

// Pledge returns the newest pledge, nil if there is none that can be read. Without it, a survivor counts as left behind.
func (d *Directory) Pledge() *Pledge {
	if d.path == "" {
		return nil
	}
	text, err := os.ReadFile(filepath.Join(d.path, pledgeFile))
	if err != nil {
		return nil
	}
	var p Pledge
	if err := json.Unmarshal(text, &p); err != nil {
		return nil
	}
	return &p
}
