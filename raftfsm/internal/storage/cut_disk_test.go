package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
)

const sectorSize = 512

var (
	errCrashed    = errors.New("the process has ended")
	errDiskFailed = errors.New("the disk has failed")
)

// cutDisk is the disk below a raft.db and its watermark; the real files stand for the page cache. Bolt's writes cannot be
// intercepted, so it finds them by comparison, whenever the log itself writes or syncs.
type cutDisk struct {
	t   testing.TB
	dir string
	rng *rand.Rand

	file       fs.FileInfo
	synced     []byte
	cached     []byte           // at the last comparison
	spare      []byte           // memory for the next one
	unsynced   map[int][][]byte // by offset: each content that a sector has had since the last sync
	watermarks [][]byte         // each content that the file has had; nil stands for no file
	forgotten  map[int]bool     // by offset: pages that a failed sync has left in the cache, as if they were on disk

	stepsLeft int // until the process ends; 0: it does not
	hasEnded  bool
	callsLeft int // until a write or a sync fails; 0: none does
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (d *cutDisk) logPath() string       { return filepath.Join(d.dir, logName) }
func (d *cutDisk) watermarkPath() string { return filepath.Join(d.dir, watermarkName) }

// compare notes what was written since the last call.
func (d *cutDisk) compare() {
	f, err := os.Open(d.logPath())
	must(d.t, err)
	defer f.Close()
	info, err := f.Stat()
	must(d.t, err)
	now := slices.Grow(d.spare[:0], int(info.Size()))[:info.Size()]
	_, err = f.ReadAt(now, 0)
	must(d.t, err)
	if d.file == nil || !os.SameFile(d.file, info) { // a new file is synced before it gets its name
		d.file, d.synced, d.cached = info, bytes.Clone(now), bytes.Clone(now)
		d.unsynced, d.watermarks, d.forgotten = map[int][][]byte{}, [][]byte{nil}, map[int]bool{}
	}
	d.cached = extended(d.cached, len(now))
	for at := 0; at < len(now); at += sectorSize {
		if sector := now[at : at+sectorSize]; !bytes.Equal(sector, d.cached[at:at+sectorSize]) {
			d.unsynced[at] = append(d.unsynced[at], bytes.Clone(sector))
		}
	}
	d.cached, d.spare = now, d.cached
	for at := range d.unsynced {
		d.remember(pageOf(at))
	}
	if mark, _ := os.ReadFile(d.watermarkPath()); !bytes.Equal(mark, d.watermarks[len(d.watermarks)-1]) {
		d.watermarks = append(d.watermarks, mark)
	}
}

func pageOf(offset int) int { return offset - offset%os.Getpagesize() }

// remember lets the next sync include all of a forgotten page, because something was written to it.
func (d *cutDisk) remember(page int) {
	for at := page; d.forgotten[page] && at < page+os.Getpagesize(); at += sectorSize {
		d.unsynced[at] = append(d.unsynced[at], bytes.Clone(d.cached[at:at+sectorSize]))
	}
	delete(d.forgotten, page)
}

// evict lets the cache read the forgotten pages from the disk again.
func (d *cutDisk) evict() {
	if len(d.forgotten) == 0 {
		return
	}
	d.compare()
	f, err := os.OpenFile(d.logPath(), os.O_WRONLY, 0)
	must(d.t, err)
	for page := range d.forgotten {
		onDisk := d.synced[page:][:os.Getpagesize()]
		copy(d.cached[page:], onDisk)
		_, err = f.WriteAt(onDisk, int64(page))
		must(d.t, err)
	}
	clear(d.forgotten)
	must(d.t, f.Close())
}

func extended(b []byte, length int) []byte { return append(b, make([]byte, max(length-len(b), 0))...) }

// sync makes raft.db durable, as of the last comparison.
func (d *cutDisk) sync() {
	d.synced = extended(d.synced, len(d.cached))
	for at, contents := range d.unsynced {
		copy(d.synced[at:], contents[len(contents)-1])
	}
	clear(d.unsynced)
}

// step is a moment at which the process may end. From then on, it reaches neither the cache nor the disk.
func (d *cutDisk) step() error {
	if d.stepsLeft--; d.stepsLeft == 0 {
		d.hasEnded = true
	}
	if d.hasEnded {
		return errCrashed
	}
	return nil
}

// failure returns an error if this write or sync is to fail. The process may be killed before it can act on that.
func (d *cutDisk) failure() error {
	if d.callsLeft--; d.callsLeft != 0 {
		return nil
	}
	d.hasEnded = d.rng.IntN(2) == 0
	return fmt.Errorf("%w: %w", errDiskFailed, []error{syscall.EIO, syscall.ENOSPC}[d.rng.IntN(2)])
}

// failSync writes any of the unsynced sectors, and forgets the others, as Linux does.
func (d *cutDisk) failSync() {
	d.synced = extended(d.synced, len(d.cached))
	for at := range d.unsynced {
		d.forgotten[pageOf(at)] = true
	}
	d.keepAnySectors()
}

// keepAnySectors writes any of the unsynced sectors, each with any of its contents.
func (d *cutDisk) keepAnySectors() {
	offsets := slices.Sorted(maps.Keys(d.unsynced))
	keeps := d.chooseSectors(offsets)
	for _, at := range offsets {
		if contents := d.unsynced[at]; at < len(d.synced) && keeps(at) {
			newestOrAny := max(d.rng.IntN(len(contents)), d.rng.IntN(2)*(len(contents)-1))
			copy(d.synced[at:], contents[newestOrAny])
		}
	}
	clear(d.unsynced)
}

// cutPower leaves in the files what the disk has: any of the unsynced sectors, and any watermark since the last cut.
func (d *cutDisk) cutPower() {
	d.compare()
	if d.rng.IntN(4) > 0 { // the new length
		d.synced = extended(d.synced, len(d.cached))
	}
	d.keepAnySectors()
	clear(d.forgotten)
	d.cached = append(d.cached[:0], d.synced...)
	f, err := os.OpenFile(d.logPath(), os.O_WRONLY, 0) // without O_TRUNC, for which ext4 writes the file at once
	must(d.t, err)
	_, err = f.Write(d.synced)
	must(d.t, errors.Join(err, f.Truncate(int64(len(d.synced))), f.Close()))

	mark := d.watermarks[d.rng.IntN(len(d.watermarks))]
	d.watermarks = [][]byte{mark}
	must(d.t, removeWatermark(d.dir))
	if mark != nil {
		must(d.t, os.WriteFile(d.watermarkPath(), mark, 0o600))
	}
}

// chooseSectors returns which sectors survive a cut. A coin for each sector would nearly always leave pages that are
// plainly broken, while whole older pages are harder to notice.
func (d *cutDisk) chooseSectors(offsets []int) (keeps func(offset int) bool) {
	unit := []int{sectorSize, os.Getpagesize()}[d.rng.IntN(2)]
	if len(offsets) > 0 && d.rng.IntN(4) == 0 {
		lost := offsets[d.rng.IntN(len(offsets))] / unit
		return func(at int) bool { return at/unit != lost }
	}
	share := []float64{0.1, 0.5, 0.9, d.rng.Float64()}[d.rng.IntN(4)]
	seed := d.rng.Uint64()
	return func(at int) bool { return rand.New(rand.NewPCG(seed, uint64(at/unit))).Float64() < share }
}

// wrap is a fileWrapper.
func (d *cutDisk) wrap(f syncedFile) syncedFile { return fileOnCutDisk{f, d} }

type fileOnCutDisk struct {
	syncedFile
	disk *cutDisk
}

func (f fileOnCutDisk) WriteAt(p []byte, at int64) (int, error) {
	f.disk.compare()
	if err := f.disk.step(); err != nil {
		return 0, err
	}
	if err := f.disk.failure(); err != nil {
		return 0, err
	}
	n, err := f.syncedFile.WriteAt(p, at)
	if len(f.disk.forgotten) > 0 { // a comparison misses a write that changes nothing
		f.disk.compare()
		for page := pageOf(int(at)); page < int(at)+n; page += os.Getpagesize() {
			f.disk.remember(page)
		}
	}
	return n, err
}

func (f fileOnCutDisk) Sync() error {
	f.disk.compare()
	if err := f.disk.step(); err != nil {
		return err
	}
	if err := f.disk.failure(); err != nil {
		f.disk.failSync()
		return err
	}
	f.disk.sync()
	return f.disk.step()
}
