package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/chronos-go/chronos/internal/disk"
)

// failedStarts counts the processes that ended within a minute of their start, without Close.
// Most often your program is the reason, such as a handler that crashes, or a signal. But a
// damaged state can end the process as well. So after crashesUntilVerify of them in a row, the
// state is verified before it is used. If that ends the process, too, the count reaches
// crashesUntilRebuild, and the state is rebuilt. The count is reset when a node has run for a minute,
// was closed, or has passed the verification.
type failedStarts struct{ path string }

// startsRecord is the content of the file of failedStarts.
type startsRecord struct {
	crashes       int    // in a row
	rebuildReason string // why the state must be rebuilt; "" if it need not be
}

const (
	crashesUntilVerify  = 2
	crashesUntilRebuild = 5
)

// failedStartsIn returns the counter of failed starts of a directory, which is its file "starts".
func failedStartsIn(dir string) failedStarts { return failedStarts{path: filepath.Join(dir, "starts")} }

// StartSucceeded resets the failed starts of a directory, because the node has run for a while or
// was closed.
func StartSucceeded(dir string) { failedStartsIn(dir).clear() }

// RebuildState makes the next start rebuild the state from the log and the snapshots.
func RebuildState(dir string, reason error) error {
	return failedStartsIn(dir).distrustState(reason.Error())
}

// read parses the file that counts crashed starts. It is one line: "<count>", or "<count> <reason>" if a
// process found the state damaged. A missing or unreadable file counts as 0.
func (s failedStarts) read() (record startsRecord) {
	text, err := os.ReadFile(s.path)
	if err != nil {
		return startsRecord{}
	}
	if _, err := fmt.Sscanf(string(text), "%d", &record.crashes); err != nil {
		return startsRecord{}
	}
	_, record.rebuildReason, _ = strings.Cut(strings.TrimSpace(string(text)), " ")
	return record
}

// countStart counts this start as crashed in advance, because a process that crashes cannot do so.
// StartSucceeded resets the count later.
func (s failedStarts) countStart(earlierCrashes int) error {
	return s.write(fmt.Sprintf("%d\n", earlierCrashes+1))
}

// restore writes an earlier content back to the file that counts crashed starts: "<count>", or
// "<count> <reason>".
func (s failedStarts) restore(earlier startsRecord) {
	_ = s.write(strings.TrimSpace(fmt.Sprintf("%d %s", earlier.crashes, earlier.rebuildReason)) + "\n")
}

// clear resets the count of failed starts. It removes the file, or writes 0 if it cannot.
func (s failedStarts) clear() {
	if err := disk.Remove(s.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		_ = s.write("0\n")
	}
}

// distrustState makes the next start rebuild the state. It writes the line "<count> <reason>", which
// read parses.
func (s failedStarts) distrustState(reason string) error {
	reason = strings.Join(strings.Fields(reason), " ")
	return s.write(fmt.Sprintf("%d %s\n", crashesUntilVerify, reason))
}

// write replaces the file. It does not sync: a power cut is not a failed start.
func (s failedStarts) write(text string) error {
	if err := os.WriteFile(s.path+".tmp", []byte(text), 0o600); err != nil {
		return err
	}
	return disk.Rename(s.path+".tmp", s.path)
}
