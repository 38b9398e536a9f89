package disk

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
)

// RunningName is the file that a single process has from its start to its clean stop. The file names its own identity,
// so any other file with that content is part of a copy that may be torn.
const RunningName = "chronos.running"

// Running is the content of that file. It repeats the names in the log, which such a copy may have lost.
type Running struct {
	LogID, Node string
	Grown       bool // the directory was the first of a cluster before

	identity string
}

const runningFormat = "%q %q %q %t"

func (m Running) encode() string {
	text := fmt.Sprintf(runningFormat, m.identity, m.LogID, m.Node, m.Grown)
	return fmt.Sprintf("%s %08x\n", text, crc32.ChecksumIEEE([]byte(text)))
}

func parseRunning(text string) (m Running, ok bool) {
	_, err := fmt.Sscanf(text, runningFormat, &m.identity, &m.LogID, &m.Node, &m.Grown)
	return m, err == nil && m.encode() == text
}

// CopiedFrom reports whether dir was copied from a single process that had not stopped, and describes that process.
func CopiedFrom(dir string) (original Running, isCopy bool) {
	path := filepath.Join(dir, RunningName)
	text, _ := os.ReadFile(path) // without a sound file, the directory counts as the original
	original, ok := parseRunning(string(text))
	identity, err := identityOf(path)
	return original, ok && err == nil && (identity != original.identity || hasBrokenSeal(dir))
}

// Write makes dir an original. It does not sync, because a power cut ends each copy, too.
func (m Running) Write(dir string) error {
	path := filepath.Join(dir, RunningName)
	f, err := os.OpenFile(path+".tmp", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if m.identity, err = identityOf(f.Name()); err == nil {
		_, err = f.WriteString(m.encode())
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := Rename(f.Name(), path); err != nil {
		return err
	}
	_ = Remove(filepath.Join(dir, sealName)) // one that stays names another mark
	Seal(dir)
	return nil
}

// MarkStopped removes the mark and its seal.
func MarkStopped(dir string) {
	_ = Remove(filepath.Join(dir, sealName))
	_ = Remove(filepath.Join(dir, RunningName))
}
