package storage

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/disk"
)

// TornCopy says that a node has started from a copy of its directory that may lack the last changes.
type TornCopy struct {
	StateOf   time.Time `json:"state_of"` // the copy has all changes up to this time
	StartedAt time.Time `json:"started_at"`
	Path      string    `json:"-"` // of the quarantine with the torn files
}

// tornCopyName is the file with a TornCopy. It is in the quarantine, so that a person removes both at once.
const tornCopyName = "copy.json"

func (c TornCopy) write() error {
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return disk.WriteDurably(filepath.Join(c.Path, tornCopyName), text)
}

// readTornCopy returns the newest TornCopy in a directory, nil if there is none.
func readTornCopy(dir string) *TornCopy {
	for _, path := range slices.Backward(disk.Quarantines(dir)) {
		c := &TornCopy{Path: path}
		text, _ := os.ReadFile(filepath.Join(path, tornCopyName))
		if json.Unmarshal(text, c) == nil {
			return c
		}
	}
	return nil
}

// TornCopy returns nil unless the directory comes from a torn copy, and still has the torn files.
func (d *Directory) TornCopy() *TornCopy {
	if !d.hadTornCopy {
		return nil
	}
	return readTornCopy(d.path)
}
