package formation

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// promisesFile keeps the promises of a node until it has a log.
const promisesFile = "formation.json"

// promises are what a node has agreed to.
type promises struct {
	Directory string    `json:"directory"` // random; it names the node's directory
	Promised  ballot    `json:"promised"`  // it accepts no lower one
	Accepted  *proposal `json:"accepted,omitempty"`
}

// readPromises returns the promises of an earlier process, or none. dir is "" for a node in memory.
func readPromises(dir string) (promises, error) {
	p := promises{Directory: rand.Text()}
	if dir == "" {
		return p, nil
	}
	path := filepath.Join(dir, promisesFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	}
	if err != nil {
		return p, err
	}
	if err := json.Unmarshal(text, &p); err != nil {
		return p, &storage.DamageError{Path: path, Reason: err.Error(), Remedy: "The directory has no jobs yet: start the node with an empty one"}
	}
	return p, nil
}

func (p promises) write(dir string) error {
	if dir == "" {
		return nil
	}
	text, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return disk.WriteDurably(filepath.Join(dir, promisesFile), text)
}

// DropPromises deletes the promises of a node whose log has entries. If it lost that log, they would make
// it a founder once more, without the entries that it has acknowledged.
func DropPromises(dir string) error {
	if dir == "" {
		return nil
	}
	err := disk.Remove(filepath.Join(dir, promisesFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(err, disk.SyncDir(dir))
}

// after returns the promises after a step of the agreement, and whether the step is granted.
func (p promises) after(q question) (next promises, granted bool) {
	switch {
	case q.Prepare != nil && q.Prepare.compare(p.Promised) > 0:
		p.Promised = *q.Prepare
	case q.Accept != nil && q.Accept.Ballot.compare(p.Promised) >= 0:
		p.Promised = q.Accept.Ballot
		p.Accepted = q.Accept
	default:
		return p, false
	}
	return p, true
}
