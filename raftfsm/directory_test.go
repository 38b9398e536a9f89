package raftfsm

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/internal/testutil/sparse"
	"github.com/chronos-go/chronos/store"
)

// Names in a node's directory.
const (
	logName         = "raft.db"
	watermarkName   = "raft.last"
	snapshotDir     = "snapshots"
	snapshotContent = "state.bin"
	peersApplied    = "peers.json.applied"
)

// put is a command that leaves a trace: a job with that ID.
func put(id string) *Command {
	return &Command{Id: commandID(), Now: 1_000, Actor: "test", Body: &Command_Put{Put: &Put{
		Job: id, Definition: &store.Definition{Handler: "h", Payload: []byte("payload of " + id)},
	}}}
}

func commandID() []byte {
	id := make([]byte, 16)
	_, _ = rand.Read(id)
	return id
}

// fill commits jobs from..to-1, one entry each.
func fill(t testing.TB, n *Node, from, to int) {
	t.Helper()
	for i := from; i < to; i++ {
		res, err := n.Propose(context.Background(), []*Command{put(fmt.Sprintf("job-%04d", i))})
		if err != nil || res[0].Code != Code_CODE_OK {
			t.Fatalf("put %d: %v %v", i, res, err)
		}
	}
}

// jobs counts the jobs in the state and fails unless they are the first ones,
// without a gap.
func jobs(t testing.TB, n *Node) int {
	t.Helper()
	count := 0
	err := n.Store().View(func(r *store.Reader) error {
		return r.Jobs("", func(id string, decode func() (*store.Job, error)) (bool, error) {
			j, err := decode()
			if err != nil {
				return false, err
			}
			if want := fmt.Sprintf("job-%04d", count); id != want || string(j.Definition.Payload) != "payload of "+id {
				t.Errorf("job %q instead of %q", id, want)
			}
			count++
			return true, nil
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return count
}

// sum is a digest over everything in the state.
func sum(t testing.TB, n *Node) string {
	t.Helper()
	h := sha256.New()
	err := n.Store().Dump(func(key, value []byte) error {
		var size [8]byte
		binary.BigEndian.PutUint32(size[:], uint32(len(key)))
		binary.BigEndian.PutUint32(size[4:], uint32(len(value)))
		_, _ = h.Write(size[:])
		_, _ = h.Write(key)
		_, _ = h.Write(value)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return hex.EncodeToString(h.Sum(nil))
}

// copyDir copies a directory, holes as holes: what a kill at this moment
// would leave, when nothing is being written.
func copyDir(t testing.TB, from string) string {
	t.Helper()
	to := t.TempDir()
	copyInto(t, from, to)
	return to
}

func copyInto(t testing.TB, from, to string) {
	t.Helper()
	err := filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		if d.IsDir() {
			return os.MkdirAll(filepath.Join(to, rel), 0o700)
		}
		if d.Name() == "reserve" || d.Name() == disk.RunningName { // without the mark, the copy counts as the original
			return nil
		}
		return sparse.CopyFile(path, filepath.Join(to, rel))
	})
	if err != nil {
		t.Fatal(err)
	}
}

// alter changes a file in place.
func alter(t testing.TB, path string, fn func([]byte) []byte) {
	t.Helper()
	used, size, err := sparse.Read(path)
	if err != nil {
		t.Fatal(err)
	}
	content := make([]byte, size)
	copy(content, used)
	content = fn(content)
	if err := sparse.Write(path, content, int64(len(content))); err != nil {
		t.Fatal(err)
	}
}

func remove(t testing.TB, path ...string) {
	t.Helper()
	if err := os.RemoveAll(filepath.Join(path...)); err != nil {
		t.Fatal(err)
	}
}

// snapshotDirs lists the snapshots, newest first.
func snapshotDirs(t testing.TB, dir string) []string {
	t.Helper()
	s, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	list, err := s.List()
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, m := range list {
		out = append(out, filepath.Join(dir, snapshotDir, m.ID))
	}
	return out
}
