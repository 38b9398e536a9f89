package faults

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"
)

const volumeSize = 320 << 20

func firstImage(t *testing.T, size int64) []byte {
	t.Helper()
	need(t)
	if _, err := os.Stat("/dev/fuse"); err != nil {
		t.Skipf("needs FUSE: %v", err)
	}
	image, err := os.ReadFile(newImage(t, memory(t), size))
	if err != nil {
		t.Fatal(err)
	}
	return image
}

// cutOnce runs a child on a machine and cuts the power at a random moment. It
// answers what is left on the disk.
func cutOnce(t *testing.T, cfg *childConfig, image []byte, mode cutMode, rng *rand.Rand) ([]byte, error) {
	t.Helper()
	m := boot(t, image)
	cfg.Dir = filepath.Join(m.vol.dir, "data")
	cfg.Seed, cfg.HoldBack = rng.Uint64(), rng.IntN(4) > 0
	capFailedStarts(t, *cfg)
	p := start(t, *cfg)
	writes := 1 + rng.IntN(40)
	moment := rng.IntN(8)
	opened := moment > 1
	switch {
	case opened:
		if err := p.ready(60 * time.Second); err != nil {
			return nil, err
		}
		time.Sleep(time.Duration(rng.IntN(1500)) * time.Millisecond)
	case moment == 1:
		time.Sleep(time.Duration(rng.IntN(200)) * time.Millisecond)
	default: // the first writes of a start repair the log
		writes = 1 + rng.IntN(4)
	}
	if rng.IntN(2) == 0 {
		m.disk.cutAtWrite(writes, time.Second)
	} else {
		m.disk.cutAtFlush(writes, time.Second)
	}
	left, at, unflushed := m.disk.afterCut(mode, rng)
	p.kill() // what it did since the cut, it did to nowhere
	t.Logf("power cut: %s, %d writes were not flushed", mode, unflushed)
	if opened && !cfg.NoSync {
		examine(t, *cfg, false)
	}
	return left, errors.Join(forgetAfter(cfg.Journal, at), m.off())
}

// forgetAfter drops what the child wrote down after the cut: nobody would have
// received it.
func forgetAfter(path string, at int64) error {
	journal, err := readJournal(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil // it was cut before it came so far
	}
	if err != nil {
		return err
	}
	if err := os.Truncate(path, 0); err != nil { // the parent may have it open
		return err
	}
	rec, err := openRecorder(path)
	if err != nil {
		return err
	}
	defer rec.f.Close()
	for _, e := range journal {
		if e.T < at {
			rec.put(e)
		}
	}
	return nil
}

// TestPowerCut: what TestKill shows holds when the disk loses everything that
// was not flushed, too, or any part of it.
func TestPowerCut(t *testing.T) {
	t.Parallel()
	rng := random(t)
	image := firstImage(t, volumeSize)
	cfg := configIn(scratch(t), rng)
	var err error
	for i := range *cuts {
		mode := cutMode(1+i) % cutModes
		if image, err = cutOnce(t, &cfg, image, mode, rng); err != nil {
			t.Fatal(err)
		}
	}
	m := boot(t, image)
	cfg.Dir = filepath.Join(m.vol.dir, "data")
	finish(t, cfg)
	checkNotRebuilt(t, cfg)
	t.Logf("%d starts have dropped a write to the log", droppedWrites(cfg))
}

// droppedWrites counts the starts that have found the last write to the log torn.
func droppedWrites(cfg childConfig) int {
	logged, _ := os.ReadFile(cfg.Log)
	return bytes.Count(logged, []byte("dropping a write to the log"))
}

// TestPowerCutInCrowd: what TestKillInCrowd shows holds when the power fails there, too.
func TestPowerCutInCrowd(t *testing.T) {
	t.Parallel()
	runCrowd(t, func(c *crowd) {
		c.alone()
		var host *machine
		switchOn := func(image []byte) {
			host = boot(t, image)
			c.members[0].cfg.Dir = filepath.Join(host.vol.dir, "data")
		}
		switchOn(firstImage(t, volumeSize+int64(*crowdJobs)*20<<10)) // whole sectors for their history, its log and snapshots
		firstMode := c.rng.IntN(int(cutModes))
		c.fault = func(m *member) int64 {
			host.disk.cutAtWrite(1+c.rng.IntN(10), flushInterval)
			mode := cutMode(firstMode+len(c.hits)) % cutModes
			left, at, unflushed := host.disk.afterCut(mode, c.rng)
			m.process().kill()
			t.Logf("power cut: %s, %d writes were not flushed", mode, unflushed)
			if err := errors.Join(forgetAfter(c.journal(), at), host.off()); err != nil {
				t.Fatal(err)
			}
			c.rec.write(event{Kind: "down", Node: m.name()})
			switchOn(left)
			return at
		}
	})
}

// TestPowerCutControl: a child that does not fsync must be caught with
// acknowledged writes missing.
func TestPowerCutControl(t *testing.T) {
	t.Parallel()
	rng := random(t)
	image := firstImage(t, volumeSize)
	cfg := configIn(t.TempDir(), rng)
	cfg.NoSync = true
	for range 10 {
		var err error
		image, err = cutOnce(t, &cfg, image, cutKeepsNone, rng)
		if _, ok := errors.AsType[*refused](err); ok {
			t.Logf("caught: %v", err)
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(cfg.Dump); err != nil {
			continue
		}
		for _, v := range audit(t, cfg, false).violations {
			if v.Kind == "lost" {
				t.Logf("caught: %s: %s", v.Job, v.Text)
				return
			}
		}
	}
	t.Fatal("the control passed: this test proves nothing")
}

// TestPowerCutControlWithoutSums: without the sums in its meta pages, the log is that of a Bolt which only syncs once. The
// cuts must tear it so that a start refuses it, or loses acknowledged writes.
func TestPowerCutControlWithoutSums(t *testing.T) {
	if *cuts < 100 {
		t.Skip("it takes long: make powercut")
	}
	t.Parallel()
	rng := random(t)
	image := firstImage(t, volumeSize)
	cfg := configIn(t.TempDir(), rng)
	for cut := range *cuts {
		m := boot(t, image)
		cfg.Dir = filepath.Join(m.vol.dir, "data")
		eraseSums(t, filepath.Join(cfg.Dir, "raft.db"))
		p := start(t, cfg)
		err := p.ready(60 * time.Second)
		if no, ok := errors.AsType[*refused](err); ok && no.Corrupt {
			t.Logf("caught after %d cuts: %v", cut, err)
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		if found := audit(t, cfg, false); len(found.violations) > 0 {
			t.Logf("caught after %d cuts: %s", cut, found.report())
			return
		}
		time.Sleep(500 * time.Millisecond)
		m.disk.cutAtFlush(1+rng.IntN(40), time.Second)
		var at int64
		image, at, _ = m.disk.afterCut(cutKeepsPages, rng)
		p.kill()
		if err := errors.Join(forgetAfter(cfg.Journal, at), m.off()); err != nil {
			t.Fatal(err)
		}
	}
	t.Fatal("the control passed: this test proves nothing")
}

// eraseSums clears what follows Bolt's own fields in the two meta pages of a log, if the log exists.
func eraseSums(t *testing.T, path string) {
	t.Helper()
	const boltFields = 80
	content, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return
	}
	for page := 0; page < 2 && err == nil; page++ {
		clear(content[page*os.Getpagesize():][boltFields:os.Getpagesize()])
	}
	if err := errors.Join(err, os.WriteFile(path, content, 0o600)); err != nil {
		t.Fatal(err)
	}
}
