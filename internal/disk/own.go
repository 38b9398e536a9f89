package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// A node's directory may also have files of the program, of a file manager or of a NAS. Chronos reads, counts, moves
// and removes only its own, which it knows by their names. A folder that it names by a number or a time is its own
// as a whole.

// The folders that other files may share, because their names are common.
const (
	StateDir    = "state"
	SnapshotDir = "snapshots"
)

// ScratchDir is the folder of a node's directory that has a backup while it is restored.
const ScratchDir = "chronos.restore"

// NotesName is the file in which a process tells the next how far its periodic duties have come, and which jobs it had.
const NotesName = "chronos.notes"

const logName = "raft.db"

// The files whose names a program could also choose: those of any node, and those of a member of a cluster.
var (
	nodeFiles   = []string{ReserveName, "starts", "purged", "overdue", "overdue.logged", "level.json", "gave-way"}
	memberFiles = []string{"diverged", "grown", "member-since", "formation.json", "recovery.json"}
)

var (
	ownAtTop        = regexp.MustCompile(`^(raft\.(db|db\.new|last)|chronos\.(lock|running|seal|restore|reserve|notes)|peers\.json|state|snapshots|quarantine)$`)
	ownInState      = regexp.MustCompile(`^(gen-\d{6,}|LOCK|CREATING|(CURRENT|CLEAN)(\.tmp)?)$`)
	ownInQuarantine = regexp.MustCompile(`^\d{8}T\d{6}(Z-\d{3,}$|\.\d{9}Z-)`)
	ownInSnapshots  = regexp.MustCompile(`^\d+-\d+-(\d+)(\.tmp)?$`) // term, index and millisecond
)

// IsOwn reports whether Chronos has made a file or folder of a node's directory. relative is its path within dir.
func IsOwn(dir, relative string) bool {
	top, below, _ := strings.Cut(filepath.ToSlash(relative), "/")
	name, _, _ := strings.Cut(below, "/")
	switch {
	case name != "" && top == StateDir:
		return ownInState.MatchString(name)
	case name != "" && top == quarantineName:
		return ownInQuarantine.MatchString(name)
	case name != "" && top == SnapshotDir:
		return isSnapshot(filepath.Join(dir, top, name))
	}
	return ownAtTop.MatchString(top) || slices.Contains(nodeFiles, top) || slices.Contains(memberFiles, top)
}

func isSnapshot(path string) bool {
	const digitsSince1973 = 12
	match := ownInSnapshots.FindStringSubmatch(filepath.Base(path))
	// With fewer digits, the name is a date, or the machine has no clock.
	return match != nil && (len(match[1]) >= digitsSince1973 || exists(filepath.Join(path, "state.bin")))
}

func isShared(folder string) bool {
	return folder == StateDir || folder == SnapshotDir || folder == quarantineName
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// List returns the sorted names in a folder of a node's directory: those that Chronos has made, and the others.
func List(dir, folder string) (own, others []string, err error) {
	entries, err := os.ReadDir(filepath.Join(dir, folder))
	for _, e := range entries {
		if IsOwn(dir, filepath.Join(folder, e.Name())) {
			own = append(own, e.Name())
		} else {
			others = append(others, e.Name())
		}
	}
	return own, others, err
}

// GenerationPrefix begins the name of each copy of the state in StateDir.
const GenerationPrefix = "gen-"

// Generations lists the copies of the state in a node's directory. Normally there is one.
func Generations(dir string) ([]string, error) {
	names, _, err := List(dir, StateDir)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, GenerationPrefix) }), err
}

// Locate returns the directory that has a node's files, or will have them. That is dir, unless the program has changed
// from a directory to its subdirectory "chronos", and the files are still in the former.
func Locate(dir string) string {
	if filepath.Base(dir) != "chronos" {
		return dir
	}
	own, _, err := List(dir, ".")
	isUnused := len(own) == 0 && (err == nil || errors.Is(err, fs.ErrNotExist))
	parent := filepath.Dir(filepath.Clean(dir))
	generations, _ := Generations(parent)
	hasState := len(generations) > 0
	hasLog := exists(filepath.Join(parent, logName)) && exists(filepath.Join(parent, lockName)) // other users of Raft have that name, too
	if isUnused && (hasState || hasLog) {
		return parent
	}
	return dir
}

// CheckNames returns an UnfitError if no node has used dir yet, and a node would overwrite a file there.
func CheckNames(dir string, isMember bool) error {
	names := nodeFiles
	if isMember {
		names = slices.Concat(nodeFiles, memberFiles)
	}
	taken := slices.IndexFunc(names, func(name string) bool {
		info, err := os.Lstat(filepath.Join(dir, name))
		return err == nil && !info.IsDir()
	})
	state, _, _ := List(dir, StateDir)
	if taken < 0 || exists(filepath.Join(dir, lockName)) || exists(filepath.Join(dir, logName)) || len(state) > 0 {
		return nil
	}
	return &UnfitError{dir, fmt.Sprintf("has a file %q, which Chronos would overwrite; move that file, or use a directory such as %q",
		names[taken], filepath.Join(dir, "chronos"))}
}

// RemoveScratch removes what a restore has left in a node's directory.
func RemoveScratch(dir string) error {
	return errors.Join(RemoveAll(filepath.Join(dir, ScratchDir)), removeOlderScratch(filepath.Join(dir, "restore")))
}

// removeOlderScratch removes the folder that a restore may have left in formats 2 to 7, if it has a state and nothing
// else.
func removeOlderScratch(scratch string) error {
	entries, _ := os.ReadDir(scratch) // most directories have none
	_, others, err := List(scratch, StateDir)
	if len(entries) == 1 && entries[0].Type() == fs.ModeDir && err == nil && len(others) == 0 {
		return RemoveAll(scratch)
	}
	return nil
}
