package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Without a free descriptor or inode, no file can be created. That is no damage, and it passes, so the
// guard treats it as a full disk. Files that are open still work, so it begins to refuse writes only when
// a new file is needed.

// probeFiles is how many files the guard must be able to create at once: a memtable's log, its table, and
// those of a compaction or a snapshot.
const probeFiles = 8

// probePrefix begins the names of files that exist only for a moment.
const probePrefix = "chronos.probe."

// ShortageError means that files cannot be created at the moment. It matches ErrFull.
type ShortageError struct {
	dir   string
	cause error
}

func (e *ShortageError) Error() string {
	what := "out of inodes"
	remedy := "delete files on that volume (df -i)"
	if LacksDescriptors(e.cause) {
		what = "out of file descriptors"
		remedy = "close some, or raise the limit (ulimit -n)"
	}
	return fmt.Sprintf("%s: cannot create files in %q: %v; %s, and writes continue", what, e.dir, e.cause, remedy)
}

func (e *ShortageError) Unwrap() []error { return []error{ErrFull, e.cause} }

// LacksDescriptors reports whether an error means that the process or the system has no free file
// descriptor. Bolt and Badger turn some errors into text, so the text counts, too.
func LacksDescriptors(err error) bool {
	if err == nil {
		return false
	}
	for _, e := range []error{syscall.EMFILE, syscall.ENFILE} {
		if errors.Is(err, e) || strings.Contains(err.Error(), e.Error()) {
			return true
		}
	}
	return false
}

// AwaitDescriptors repeats an operation for as long as it lacks a descriptor, or until stop is closed. It is for a step that
// follows one which cannot be undone, where giving up would stop the node.
func AwaitDescriptors(stop <-chan struct{}, operation func() error) error {
	for {
		err := operation()
		if !LacksDescriptors(err) {
			return err
		}
		select {
		case <-stop:
			return err
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// CheckNewFiles returns a ShortageError if new files cannot be created. Check then refuses writes until
// they can.
func (g *Guard) CheckNewFiles() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.noteShortage(g.probe(probeFiles))
}

// CheckOpen is CheckNewFiles while each file of dir takes a descriptor, as it does in Badger.
func (g *Guard) CheckOpen(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return g.Explain(err)
	}
	var opened []*os.File
	defer func() {
		for _, f := range opened {
			_ = f.Close()
		}
	}()
	for range entries {
		f, err := os.Open(dir)
		if err != nil {
			return g.Explain(err)
		}
		opened = append(opened, f)
	}
	return g.CheckNewFiles()
}

// Explain returns err, the result of creating or opening a file. If a shortage has caused it, Explain
// returns a ShortageError, and Check refuses writes until new files can be created.
func (g *Guard) Explain(err error) error {
	if errors.Is(err, ErrFull) || !isShortage(err) {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.noteShortage(&ShortageError{g.dir, err})
}

// isShortage reports whether the error of creating an empty file means that descriptors or inodes lack.
func isShortage(err error) bool { return LacksDescriptors(err) || IsFull(err) }

// noteShortage records and logs that a shortage holds, or with nil that it does not. It returns err.
func (g *Guard) noteShortage(err error) error {
	g.short.Store(err != nil)
	if err != nil {
		g.shortageLog.Error(g.log, "chronos: cannot create files; refusing writes until that is possible again", "path", g.dir, "error", err,
			"advice", "free file descriptors (ulimit -n) or inodes (df -i), as the error says")
	} else {
		g.shortageLog.End(g.log, "chronos: files can be created again; accepting writes", "path", g.dir)
	}
	return err
}

// probe creates count empty files and removes them. It returns a ShortageError or nil: other errors show
// when a real file is created.
func (g *Guard) probe(count int) error {
	var files []*os.File
	defer func() {
		for _, f := range files {
			_ = f.Close()
			_ = Remove(f.Name())
		}
	}()
	for i := range count {
		f, err := os.OpenFile(filepath.Join(g.dir, probePrefix+strconv.Itoa(i)), os.O_CREATE|os.O_WRONLY, 0o600)
		if isShortage(err) {
			return &ShortageError{g.dir, errors.Unwrap(err)} // without the name of the file
		}
		if err != nil {
			return nil
		}
		files = append(files, f)
	}
	return nil
}
