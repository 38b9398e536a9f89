package raftfsm

import (
	"bytes"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/sparse"
)

// copyTool is a way in which people copy a directory into another, which may have files already.
type copyTool struct {
	name    string
	command string // copies the current directory to $TO

	// What imitate needs to know.
	inPlace    bool // it writes into a file that exists, and makes no new one
	skipsEqual bool
	deletes    bool // the files that only the target has
}

// The tests have hours of work within a second, so rsync must compare the times of files exactly.
var (
	withTar         = copyTool{name: "tar", command: `tar -Scf - . | tar -C "$TO" -xf -`}
	withCp          = copyTool{name: "cp", command: `cp -a . "$TO"`, inPlace: true}
	withRsync       = copyTool{name: "rsync", command: `rsync -a --modify-window=-1 ./ "$TO"`, skipsEqual: true}
	withRsyncDelete = copyTool{name: "rsync --delete", command: `rsync -a --modify-window=-1 --delete ./ "$TO"`, skipsEqual: true, deletes: true}

	copyTools = []copyTool{withTar, withCp, withRsync, withRsyncDelete}
)

// run runs the real tool, and calls meanwhile until that ends.
func (c copyTool) run(t *testing.T, from, to string, meanwhile func()) {
	t.Helper()
	cmd := exec.Command("sh", "-c", c.command)
	cmd.Dir = from
	cmd.Env = append(os.Environ(), "TO="+to)
	ended := make(chan []byte, 1)
	go func() {
		out, _ := cmd.CombinedOutput() // the tools complain of files that change or go
		ended <- out
	}()
	for meanwhile != nil && len(ended) == 0 {
		meanwhile()
	}
	if out := <-ended; len(out) > 0 && meanwhile == nil {
		t.Fatalf("%s: %s", c.name, out)
	}
}

// imitate does what the tool does, on any system. It takes the files in a random order, and calls meanwhile between two.
func (c copyTool) imitate(t *testing.T, from, to string, rng *rand.Rand, meanwhile func()) {
	t.Helper()
	var names []string
	listed := map[string]bool{}
	noError(t, fs.WalkDir(os.DirFS(from), ".", func(name string, d fs.DirEntry, err error) error {
		listed[name] = true
		if err == nil && d.IsDir() {
			return os.MkdirAll(filepath.Join(to, name), 0o700)
		}
		names = append(names, name)
		return nil
	}))
	noError(t, fs.WalkDir(os.DirFS(to), ".", func(name string, _ fs.DirEntry, _ error) error {
		if c.deletes && !listed[name] {
			return os.RemoveAll(filepath.Join(to, name))
		}
		return nil
	}))
	for _, i := range rng.Perm(len(names)) {
		noError(t, c.imitateForFile(filepath.Join(from, names[i]), filepath.Join(to, names[i])))
		if meanwhile != nil {
			meanwhile()
		}
	}
}

func (c copyTool) imitateForFile(from, to string) error {
	content, size, errFrom := sparse.Read(from)
	old, oldSize, errTo := sparse.Read(to)
	isEqual := errTo == nil && oldSize == size && bytes.Equal(old, content)
	switch {
	case errors.Is(errFrom, fs.ErrNotExist):
		return nil
	case errFrom != nil:
		return errFrom
	case isEqual && c.skipsEqual:
		return nil
	case c.inPlace:
		return sparse.Write(to, content, size)
	}
	return errors.Join(sparse.Write(to+"~", content, size), os.Rename(to+"~", to))
}
