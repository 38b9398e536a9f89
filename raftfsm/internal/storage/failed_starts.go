package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// failedStarts counts the processes that ended within a minute of their start, without Close.
// Most often your program is the reason, such as a handler that crashes, or a signal. But a
// damaged state can end the process as well. So after startsTolerated of them in a row, the
// state is verified before it is used. If that ends the process, too, for checksTolerated
// times, the state is rebuilt. The count is reset when a node has run for a minute, was closed,
// or has passed the verification.
type failedStarts struct{ path string }

const (
	startsTolerated = 2
	checksTolerated = 3
)

func startsIn(dir string) failedStarts { return failedStarts{path: filepath.Join(dir, "starts")} }

// StartSucceeded resets the failed starts of a directory, because the node has run for a while or
// was closed.
func StartSucceeded(dir string) { startsIn(dir).clear() }

// RebuildState makes the next start rebuild the state from the log and the snapshots.
func RebuildState(dir string, reason error) { startsIn(dir).distrustState(reason.Error()) }

// read returns how many starts in a row have failed. why says why the state must be rebuilt, "" if
// it need not be: an earlier process has found damage, or too many starts have failed.
func (s failedStarts) read() (count int, why string) {
	text, err := os.ReadFile(s.path)
	if err != nil {
		return 0, ""
	}
	if _, err := fmt.Sscanf(string(text), "%d", &count); err != nil {
		return 0, ""
	}
	if _, why, ok := strings.Cut(strings.TrimSpace(string(text)), " "); ok {
		return count, why
	}
	if count >= startsTolerated+checksTolerated {
		return count, fmt.Sprintf("%d starts in a row failed, the last %d while the state was verified", count, checksTolerated)
	}
	return count, ""
}

// countStart counts this start as failed, until clear resets the count. If the state is rebuilt,
// the count begins again.
func (s failedStarts) countStart(before int, rebuild bool) error {
	if rebuild {
		before = 0
	}
	return s.write(fmt.Sprintf("%d\n", before+1))
}

// uncountStart reverts countStart, for a start that ended with an error. doubt is why the state
// must be rebuilt, "" if it need not be.
func (s failedStarts) uncountStart(before int, doubt string) {
	_ = s.write(strings.TrimSpace(fmt.Sprintf("%d %s", before, doubt)) + "\n")
}

// clear resets the count.
func (s failedStarts) clear() {
	if err := os.Remove(s.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		_ = s.write("0\n")
	}
}

// distrustState makes the next start rebuild the state.
func (s failedStarts) distrustState(why string) {
	why = strings.Join(strings.Fields(why), " ")
	_ = s.write(fmt.Sprintf("%d %s\n", startsTolerated, why))
}

// write replaces the file. It does not sync: a power cut is not a failed start.
func (s failedStarts) write(text string) error {
	if err := os.WriteFile(s.path+".tmp", []byte(text), 0o600); err != nil {
		return err
	}
	return os.Rename(s.path+".tmp", s.path)
}
