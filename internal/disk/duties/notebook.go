// Package duties carries periodic duties from one process to the next, so that they get done even if no process lives
// until a timer fires. A process may end at any moment, so it notes what it has begun, and never relies on Close.
// It also notes which jobs it has had, when it has run, how much history it wants, and whether it has an outbox.
//
// The notes are hints of one node, and no part of the state. Losing them only delays a duty, lets a job skip due times
// with a warning, or lets timers overtake a relay that comes late. Below feature level 10, it also lets a program with default options apply the default retention.
package duties

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/disk"
)

// Notes is what a process leaves to the next. It has no names of jobs, which an erasure would have to remove.
type Notes struct {
	// ShortRuns counts the runs of the planner in a row that have not reached their first regular round of retention.
	ShortRuns int
	// NewReading is a time at which a run of the planner began, and OldReading such a time at least a minute from it.
	NewReading, OldReading time.Time
	// JobsScanned is how many jobs, in the order of their IDs, retention has checked in such runs.
	JobsScanned int
	Room        Room
	Duties      [dutyCount]progress
	Defined     Defined `json:",omitzero"`
	Runs        Runs    `json:",omitzero"`
	Retention   Limits  `json:",omitzero"`
	// Outboxes is for how many tables the program runs relays.
	Outboxes int `json:",omitzero"`
	// HeldTimers says that timers have waited for rows of an outbox at the last start, and may not have started.
	HeldTimers bool `json:",omitzero"`
}

// Limits has the limits of history that programs have last set in this directory. 0 means that none has.
type Limits struct{ Age, Count int64 }

// Room is the room that a disk has had in the long run.
type Room struct {
	Bytes int64 // 0 if it is not known
	// These are zero unless the room is smaller at present.
	Lasted  time.Duration // how long it had been so at SeenAt
	SeenAt  time.Time
	Largest int64 // in that time
}

// A Notebook holds the notes of a node. The zero Notebook keeps them in memory.
type Notebook struct {
	path      string
	displaced func() error

	mu          sync.Mutex
	notes       Notes
	saved       []byte
	mayComeLate []jobKey // early jobs of the last life, which this one may yet define

	endedDowntime bool // the present Run has added the last of the downtimes
}

// The file is overwritten in place, so that a full disk takes it. It has a checksum instead of a sync. It is one block,
// unless the program defines hundreds of scheduled jobs.
const (
	blockSize    = 4096
	checksumSize = 8
)

// Open reads the notes in a directory. They are empty if the file is missing or damaged. The Notebook writes nothing
// while displaced returns an error.
func Open(dir string, displaced func() error) *Notebook {
	b := &Notebook{path: filepath.Join(dir, disk.NotesName), displaced: displaced}
	content, _ := os.ReadFile(b.path)
	if len(content) < blockSize {
		return b
	}
	text := bytes.TrimSpace(content[checksumSize:])
	if !bytes.Equal(content, frame(text)) || json.Unmarshal(text, &b.notes) != nil {
		b.notes = Notes{}
	}
	b.saved = content
	return b
}

func frame(text []byte) []byte {
	const around = checksumSize + len(" \n")
	blocks := (len(text) + around + blockSize - 1) / blockSize
	return fmt.Appendf(nil, "%08x %-*s\n", crc32.ChecksumIEEE(text), blocks*blockSize-around, text)
}

// Edit lets fn read and change the notes, and saves them if they have changed.
func (b *Notebook) Edit(fn func(*Notes)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	fn(&b.notes)
	if b.path == "" {
		return
	}
	text, err := json.Marshal(b.notes)
	content := frame(text)
	if err != nil || bytes.Equal(content, b.saved) || b.displaced() != nil {
		return
	}
	file, err := os.OpenFile(b.path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return // the next call tries again
	}
	defer file.Close()
	if _, err := file.Write(content); err == nil && file.Truncate(int64(len(content))) == nil {
		b.saved = content
	}
}
