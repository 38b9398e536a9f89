package raftfsm

import (
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/chronos-go/chronos/internal/testutil/sparse"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
	"github.com/chronos-go/chronos/store"
)

var flips = flag.Int("flips", testlong.Size(3, 30), "flipped bits and cuts per class of file")

// TestFlippedBits: one flipped bit or a cut anywhere in raft.db or a snapshot
// is healed or refused, never silently wrong, and never a crash.
func TestFlippedBits(t *testing.T) {
	t.Parallel()
	b := makeBase(t)
	file := func(pattern string) func(t *testing.T, rnd *rand.Rand, dir string) string {
		return func(t *testing.T, rnd *rand.Rand, dir string) string {
			found, err := filepath.Glob(filepath.Join(dir, pattern))
			if err != nil || len(found) == 0 {
				t.Fatalf("no %s: %v", pattern, err)
			}
			return found[rnd.IntN(len(found))]
		}
	}
	for _, class := range []struct {
		name    string
		pick    func(t *testing.T, rnd *rand.Rand, dir string) string
		noState bool // so that the file has to be used
	}{
		{"log", file(logName), false},
		{"log, state gone", file(logName), true},
		{"snapshot", file("snapshots/*/state.bin"), true},
		{"snapshot meta", file("snapshots/*/meta.json"), true},
		{"snapshot meta, state kept", file("snapshots/*/meta.json"), false},
	} {
		t.Run(class.name, func(t *testing.T) {
			t.Parallel()
			rnd, outcome := testseed.Rand(t), map[string]int{}
			for i := range *flips {
				dir, err := os.MkdirTemp(t.TempDir(), "")
				if err != nil {
					t.Fatal(err)
				}
				copyInto(t, b.killed, dir)
				if class.noState {
					remove(t, dir, "state")
				}
				what := flipOne(t, rnd, class.pick(t, rnd, dir), i%10 == 2)
				outcome[survey(t, dir, b, what)]++
				remove(t, dir)
			}
			t.Logf("%v", outcome)
		})
	}
}

// flipOne flips a random bit of what the file uses, or cuts it.
func flipOne(t *testing.T, rnd *rand.Rand, path string, cut bool) (what string) {
	t.Helper()
	alter(t, path, func(b []byte) []byte {
		used := len(sparse.Trim(b))
		if cut {
			at := rnd.IntN(used)
			what = fmt.Sprintf("%s cut at %d of %d", filepath.Base(path), at, used)
			return b[:at]
		}
		at := rnd.IntN(used)
		for i := 0; i < 8 && b[at] == 0; i++ { // rather where something is
			at = rnd.IntN(used)
		}
		bit := byte(1) << rnd.IntN(8)
		b[at] ^= bit
		what = fmt.Sprintf("%s byte %d bit %#x", filepath.Base(path), at, bit)
		return b
	})
	return what
}

// survey opens a harmed directory and says how that went.
func survey(t *testing.T, dir string, b *base, what string) string {
	t.Helper()
	n, err := OpenNode(testConfig(t, dir))
	if err != nil {
		if !errors.Is(err, store.ErrCorrupt) {
			t.Errorf("%s: refused without a type: %v", what, err)
		}
		return "refused"
	}
	defer n.Close()
	if got := jobs(t, n); got != baseJobs || n.Status().AppliedIndex == b.applied && sum(t, n) != b.sum {
		t.Errorf("%s: silently wrong: %d jobs", what, got)
	}
	fill(t, n, baseJobs, baseJobs+2)
	if n.Status().Recovered != "" {
		return "healed"
	}
	return "unharmed"
}

// TestFlippedMetaPage: with one flipped bit in the newer of Bolt's two meta pages Bolt takes
// the older one. The entry that is lost by that is in the state, or missed.
func TestFlippedMetaPage(t *testing.T) {
	t.Parallel()
	b := makeBase(t)
	for _, dir := range []string{b.clean, b.killed, b.behind} {
		alter(t, filepath.Join(dir, logName), func(file []byte) []byte {
			// A meta page has its size at byte 24, its transaction at 64 and ends at 80.
			size := int(binary.NativeEndian.Uint32(file[24:]))
			newer := 0
			if binary.NativeEndian.Uint64(file[size+64:]) > binary.NativeEndian.Uint64(file[64:]) {
				newer = size
			}
			file[newer+79] ^= 1
			return file
		})
	}
	checkWhole(t, testConfig(t, b.killed), b, false)
	checkRefused(t, testConfig(t, b.behind), "was stored")
	n := mustOpen(t, testConfig(t, b.clean))
	if got := jobs(t, n); got != baseJobs {
		t.Errorf("%d jobs of %d", got, baseJobs)
	}
}

// TestFailedStarts: however many processes in a row end soon after their start, a healthy
// state is checked and stays. One whose check ends the process several times is rebuilt.
func TestFailedStarts(t *testing.T) {
	t.Parallel()
	b := makeBase(t)
	dir := b.killed
	quarantined := func() int {
		found, _ := filepath.Glob(filepath.Join(dir, "quarantine", "*", "state"))
		return len(found)
	}
	start := func() (recovered string) {
		t.Helper()
		n := mustOpen(t, testConfig(t, dir))
		if jobs(t, n) != baseJobs || sum(t, n) == "" {
			t.Fatal("lost something")
		}
		recovered = n.Status().Recovered
		count, err := os.ReadFile(filepath.Join(dir, "starts"))
		if err := errors.Join(err, n.Close(), os.WriteFile(filepath.Join(dir, "starts"), count, 0o600)); err != nil {
			t.Fatal(err) // the count is what a killed process leaves
		}
		return recovered
	}
	for i := range 8 {
		if recovered := start(); recovered != "" || quarantined() > 0 {
			t.Errorf("start %d: recovered %q, %d quarantined", i, recovered, quarantined())
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "starts"), []byte("5\n"), 0o600); err != nil { // three of these in the check
		t.Fatal(err)
	}
	n := mustOpen(t, testConfig(t, dir))
	if n.Status().Recovered == "" || quarantined() != 1 || jobs(t, n) != baseJobs {
		t.Errorf("a state whose check does not end: recovered %q, %d quarantined, %d jobs", n.Status().Recovered, quarantined(), jobs(t, n))
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, "starts")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("an orderly stop did not end the count: %v", err)
	}
}

// TestDamageWhileOpen: the state turns out to be damaged at run time. The node
// stops, and its next start rebuilds.
func TestDamageWhileOpen(t *testing.T) {
	dir := t.TempDir()
	n := mustOpen(t, testConfig(t, dir))
	fill(t, n, 0, 20)
	want := sum(t, n)
	n.stateDamaged(fmt.Errorf("%w: flipped bit", store.ErrCorrupt))
	if _, err := n.Propose(t.Context(), []*Command{put("x")}); !errors.Is(err, ErrStopped) || !errors.Is(err, store.ErrCorrupt) {
		t.Errorf("a stopped node took a command: %v", err)
	}
	if err := n.Snapshot(); !errors.Is(err, ErrStopped) {
		t.Errorf("a stopped node took a snapshot: %v", err)
	}
	if n.IsLeader() || n.Status().Stopped == nil {
		t.Errorf("status of a stopped node: %+v", n.Status())
	}
	if jobs(t, n) != 20 {
		t.Error("a stopped node cannot be read")
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	n = mustOpen(t, testConfig(t, dir))
	if n.Status().Recovered == "" || sum(t, n) != want {
		t.Errorf("recovered %q, same state: %v", n.Status().Recovered, sum(t, n) == want)
	}
}

// TestFailedStateWhileOpen: the state cannot be written any more. The node stops at once,
// also with nothing to apply; its next start takes the rest from the log.
func TestFailedStateWhileOpen(t *testing.T) {
	dir := t.TempDir()
	n := mustOpen(t, testConfig(t, dir))
	fill(t, n, 0, 20)
	n.stateFailed(fmt.Errorf("%w: msync: input/output error", store.ErrFailed))
	<-n.Stopped()
	if n.IsLeader() || !errors.Is(n.Status().Stopped, store.ErrFailed) {
		t.Errorf("status of a stopped node: %+v", n.Status())
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	n = mustOpen(t, testConfig(t, dir))
	if got := jobs(t, n); got != 20 || n.Status().Recovered != "" {
		t.Errorf("%d jobs, recovered %q", got, n.Status().Recovered)
	}
}

// TestMixedDirectories: files of two nodes in one directory.
func TestMixedDirectories(t *testing.T) {
	one, two := t.TempDir(), t.TempDir()
	for i, dir := range []string{one, two} {
		n := mustOpen(t, testConfig(t, dir))
		fill(t, n, 0, 5*(i+1))
		if err := n.Snapshot(); err != nil {
			t.Fatal(err)
		}
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
	}
	mixed := copyDir(t, one)
	if err := sparse.CopyFile(filepath.Join(two, logName), filepath.Join(mixed, logName)); err != nil {
		t.Fatal(err)
	}
	checkRefused(t, testConfig(t, mixed), "mixture")
	remove(t, mixed, "state")
	copyInto(t, filepath.Join(two, "state"), filepath.Join(mixed, "state"))
	n := mustOpen(t, testConfig(t, mixed)) // only the snapshots are foreign
	if got := jobs(t, n); got != 10 {
		t.Errorf("%d jobs", got)
	}
	cfg := testConfig(t, one)
	cfg.ID = "somebody"
	if _, err := OpenNode(cfg); !errors.Is(err, ErrWrongNode) {
		t.Errorf("opened under another name: %v", err)
	}
}

// TestLocked: two nodes never share a directory.
func TestLocked(t *testing.T) { synctest.Test(t, testLocked) }

func testLocked(t *testing.T) {
	dir := t.TempDir()
	n := mustOpen(t, testConfig(t, dir))
	if _, err := OpenNode(testConfig(t, dir)); !errors.Is(err, store.ErrLocked) {
		t.Errorf("second open: %v", err)
	}
	fill(t, n, 0, 1)
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	mustOpen(t, testConfig(t, dir))
}
