package storage

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store"
)

// flipPayload damages each copy of an entry in a raft.db.
func flipPayload(content []byte, index uint64) []byte {
	damaged := payloadOf(index)
	damaged[100] ^= 1
	return bytes.ReplaceAll(content, payloadOf(index), damaged)
}

func TestDamageIsNoUnfinishedWrite(t *testing.T) {
	const last, reported = 30, -1
	for name, c := range map[string]struct {
		damaged  uint64
		powerCut bool // the watermark lacks the last append
		want     int  // entries
	}{
		"the last append":                     {damaged: last, want: reported},
		"the last append, before a power cut": {damaged: last, powerCut: true, want: last - 1},
		"the one before, before a power cut":  {damaged: last - 1, powerCut: true, want: reported},
		"an old entry":                        {damaged: 3, want: reported},
		"an old entry, before a power cut":    {damaged: 3, powerCut: true, want: reported},
		"nothing, before a power cut":         {powerCut: true, want: last},
	} {
		t.Run(name, func(t *testing.T) {
			l := newOneSyncLog(t, last-1)
			watermark := l.read(watermarkName)
			must(t, errors.Join(l.appendOne(), l.Close()))
			if c.powerCut {
				l.write(watermarkName, watermark)
			}
			l.write(logName, flipPayload(l.read(logName), c.damaged))
			if older, _ := findUnfinishedWrite(l.cfg.Dir); older != nil && !c.powerCut {
				t.Error("the start drops an acknowledged append")
			}
			log, found, err := startLog(l.cfg)
			if err == nil {
				defer log.Close()
			}
			if c.want == reported && !errors.Is(err, errRefused) || c.want != reported && (err != nil || len(found.entries) != c.want) {
				t.Errorf("%v, %v", found, err)
			}
		})
	}
}

// The state may make up for an old entry, but not for the last append.
func TestOldDamageKeepsTheLastAppend(t *testing.T) {
	l := newOneSyncLog(t, 30)
	must(t, errors.Join(l.Close(), removeWatermark(l.cfg.Dir)))
	l.write(logName, flipPayload(l.read(logName), 3))
	if older, err := findUnfinishedWrite(l.cfg.Dir); older != nil || err != nil {
		t.Error(older, err)
	}
}

func TestNoDamageTakesBackAVote(t *testing.T) {
	l := newOneSyncLog(t, 10)
	must(t, errors.Join(l.SetUint64([]byte("Vote"), 7), l.Close(), removeWatermark(l.cfg.Dir)))
	whole := l.read(logName)
	h, err := (&boltFile{f: bytes.NewReader(whole)}).newestMeta()
	must(t, err)
	for page := range int(h.pages) {
		for _, at := range []int{boltPageHeader + 1, metaSumAt} {
			content := bytes.Clone(whole)
			content[page*h.pageSize+at] ^= 1
			l.write(logName, content)
			log, found, err := startLog(l.cfg)
			if err == nil {
				err = log.Close()
				if found.settings["Vote"] != 7 {
					t.Errorf("byte %d of page %d: %v", at, page, found)
				}
			}
			if err != nil && !errors.Is(err, errRefused) {
				t.Errorf("byte %d of page %d: %v", at, page, err)
			}
		}
	}
}

// cutLastAppend closes the log after an append, of which the disk has only the meta page. The other pages are those of
// an older tree. With breakRoot, they are no tree.
func (l *oneSyncLog) cutLastAppend(breakRoot bool) {
	l.t.Helper()
	before, watermark := l.read(logName), l.read(watermarkName)
	must(l.t, errors.Join(l.appendOne(), l.Close()))
	after := l.read(logName)
	file := &boltFile{f: bytes.NewReader(after)}
	h, err := file.newestMeta()
	must(l.t, err)
	older, err := file.readMeta(int64(h.pageSize) - h.offset())
	must(l.t, err)
	copy(before, after[:2*h.pageSize])
	root := before[int(h.root)*h.pageSize:][:h.pageSize]
	copy(root, before[int(older.root)*h.pageSize:])
	if !breakRoot {
		copy(root, after[int(h.root)*h.pageSize:][:8]) // its ID
	}
	l.write(logName, before)
	l.write(watermarkName, watermark)
	if err := checkBoltFile(l.path); (err != nil) != breakRoot {
		l.t.Fatal(err)
	}
}

// The disk has confirmed an append, and has kept an older page in place of its root.
func TestLostPageOfAnAcknowledgedAppend(t *testing.T) {
	l := newOneSyncLog(t, 10)
	l.cutLastAppend(false)
	h, err := newestMetaIn(l.path)
	must(t, err)
	l.write(watermarkName, watermarkOf(l.cfg.Dir, "log", "node").encode(h.txid, 11))
	for start := range 2 {
		if _, found, err := startLog(l.cfg); !errors.Is(err, errRefused) {
			t.Fatalf("start %d: %v, %v", start, found, err)
		}
	}
}

func TestNodeNameAfterAPowerCut(t *testing.T) {
	l := newOneSyncLog(t, 10)
	l.cutLastAppend(true)
	l.syncs.err = syscall.ENOSPC // only Open can free space
	if name, err := NodeName(*l.cfg); name != "node" || err != nil {
		t.Errorf("%q, %v", name, err)
	}
}

// A disk that copies on write needs free space even to overwrite a meta page.
func TestUnfinishedWriteOnAFullDisk(t *testing.T) {
	const size = 100 << 30
	for _, dispensable := range []string{disk.ReserveName, logName + ".new"} {
		l := newOneSyncLog(t, 10)
		l.cutLastAppend(true)
		l.write(dispensable, make([]byte, 4*smallFiles))
		l.syncs.err = syscall.ENOSPC
		l.cfg.Guard = store.GuardOptions{Floor: smallFiles, Reserve: 2 * smallFiles, Free: func(dir string) (free, total uint64, _ error) {
			if _, err := os.Stat(filepath.Join(dir, dispensable)); err == nil && l.syncs.err != nil {
				return 0, size, nil //nolint:nilerr // that error is the mark of the full disk, and no failure of this call
			}
			l.syncs.err = nil
			return size, size, nil
		}}
		d, err := Open(*l.cfg)
		if err != nil {
			t.Errorf("with %s: %v", dispensable, err)
			continue
		}
		if last, err := d.Log.LastIndex(); last != 10 || err != nil {
			t.Errorf("with %s, the log ends at %d: %v", dispensable, last, err)
		}
		must(t, d.Close())
	}
}

// The previous release opens the log with Bolt before it refuses the state.
func TestLogThatOnlyBoltHasOpened(t *testing.T) {
	for _, c := range []struct {
		openings int
		isTorn   bool
	}{{1, false}, {2, false}, {1, true}} {
		l := newOneSyncLog(t, 10)
		if c.isTorn {
			l.cutLastAppend(false)
		}
		must(t, l.Close())
		for range c.openings {
			b, err := openBolt(l.path, true)
			must(t, err)
			must(t, b.Close())
		}
		log, found, err := startLog(l.cfg)
		if err == nil {
			must(t, log.Close())
		}
		if c.isTorn != errors.Is(err, errRefused) || !c.isTorn && len(found.entries) != 10 {
			t.Errorf("%+v: %v, %v", c, found, err)
		}
	}
}

// A tool reads the meta pages first, and the others when they have been used again.
func TestLiveCopyIsNotRefusedForItsSums(t *testing.T) {
	l := newOneSyncLog(t, 10)
	metas := l.read(logName)[:2*os.Getpagesize()]
	for range 30 { // Bolt picks free pages at random
		must(t, l.appendOne())
	}
	must(t, disk.Running{LogID: "log", Node: "node"}.Write(l.cfg.Dir))
	copied := &Config{Dir: t.TempDir(), Logger: l.cfg.Logger}
	must(t, os.WriteFile(filepath.Join(copied.Dir, logName), slices.Concat(metas, l.read(logName)[len(metas):]), 0o600))
	for _, isKnownAsCopy := range []bool{false, true} {
		if isKnownAsCopy {
			must(t, os.WriteFile(filepath.Join(copied.Dir, disk.RunningName), l.read(disk.RunningName), 0o600))
		}
		r := newRecovery(copied)
		if err := r.dropUnfinishedWrite(); err != nil || r.hasTornTree == isKnownAsCopy {
			t.Errorf("known as a copy: %v: %v, %v", isKnownAsCopy, err, r.hasTornTree)
		}
	}
}

// FuzzUnfinishedWrite: whatever is patched into a log's file, a start goes back only to the tree before the last append.
func FuzzUnfinishedWrite(f *testing.F) {
	const last = 12
	l := newOneSyncLog(f, last)
	must(f, l.Close())
	whole := l.read(logName)
	h, err := (&boltFile{f: bytes.NewReader(whole)}).newestMeta()
	must(f, err)
	whole = whole[:int(h.pages)*h.pageSize]
	for page := range uint32(h.pages) {
		at := page * uint32(h.pageSize)
		f.Add(at+boltCountAt, bytes.Repeat([]byte{0xff}, 6), uint16(0))
		f.Add(at+boltPageHeader+boltChildAt, []byte{byte(page)}, uint16(0)) // a branch is its own child
	}
	f.Add(uint32(metaSumAt), []byte("sum"), uint16(h.pageSize))
	dir := f.TempDir()
	path := filepath.Join(dir, logName)
	f.Fuzz(func(t *testing.T, at uint32, patch []byte, cut uint16) {
		content := bytes.Clone(whole)
		copy(content[at%uint32(len(content)):], patch)
		content = content[:len(content)-min(len(content), int(cut))]
		must(t, os.WriteFile(path, content, 0o600))
		older, err := findUnfinishedWrite(dir)
		if err != nil && !errors.Is(err, errTornTree) {
			t.Fatal(err)
		}
		if older == nil {
			return
		}
		file, err := os.OpenFile(path, os.O_RDWR, 0)
		must(t, err)
		must(t, errors.Join(goBackTo(*older, unsyncedFile{file}), file.Close()))
		if c, err := readLog(path); err != nil || c.extent.damage != "" || c.extent.last != last-1 {
			t.Fatalf("%+v, %v", c, err)
		}
	})
}
