package disk

import (
	"errors"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
)

// reserveStep is how much a growing reserve changes at least.
const reserveStep = 256 << 10

// FitReserve gives the reserve of a growing guard at least so many bytes, unless that is more than Reserve.
func (g *Guard) FitReserve(bytes int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	size := (min(bytes, g.reserve) + reserveStep - 1) / reserveStep * reserveStep
	size = min(size, g.reserve)
	// What a store needs rises and falls with each flush, which is not worth a write.
	if !g.grows || (size <= g.reserveWanted && size > g.reserveWanted/4*3) {
		return
	}
	g.reserveWanted = size
	if free, total, err := g.readSpace(g.dir); err == nil && !g.Full() {
		g.ensureReserve(int64(free) - g.floorLocked(free, total).bytes)
	}
}

// Grows reports whether the reserve follows FitReserve.
func (g *Guard) Grows() bool { return g.grows }

// ReleaseReserve frees the reserve for a write that cannot wait, and reports whether there was one.
func (g *Guard) ReleaseReserve() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.reserved == 0 {
		return false
	}
	g.deleteReserve()
	return g.reserved == 0
}

// RetakeReserve occupies what is left of a released reserve on a full disk. Badger must be paused or closed.
func (g *Guard) RetakeReserve() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.full.Load() || g.short.Load() || g.reserved > 0 || g.released == 0 {
		return
	}
	size := g.released
	if free, _, err := g.readSpace(g.dir); err == nil && g.isSimulated {
		size = min(size, int64(free))
	}
	_ = createReserve(g.path, size) // after an error, the file has what was left
	if info, err := os.Stat(g.path); err == nil {
		g.reserved = info.Size()
	}
}

// canAllocate reports whether so many bytes fit in the place of a released reserve. The free space does not tell if
// root has filled the volume, because it leaves out the blocks that only root may use.
func (g *Guard) canAllocate(bytes int64) bool {
	if g.isSimulated || g.reserved > 0 || g.released == 0 {
		return false
	}
	err := createReserve(g.path, bytes)
	return errors.Join(err, Remove(g.path)) == nil
}

// deleteReserve deletes the reserve.
func (g *Guard) deleteReserve() {
	if err := Remove(g.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		g.log.Warn("chronos: cannot delete the disk reserve", "path", g.path, "error", err,
			"advice", "enlarge the volume, or free space; see https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#full-disk")
		return
	}
	g.released = max(g.released, g.reserved)
	g.reserved = 0
}

// ensureReserve gives the reserve the size that is wanted, unless that does not fit above the floor.
func (g *Guard) ensureReserve(aboveFloor int64) {
	if g.reserved == g.reserveWanted || g.reserve == 0 || aboveFloor < g.reserveWanted-g.reserved {
		return
	}
	err := createReserve(g.path, g.reserveWanted)
	g.reserved = g.reserveWanted
	if err != nil {
		_ = Remove(g.path)
		g.reserved = 0
	}
	g.reserveLog.Retried(g.log, slog.LevelWarn, err, "chronos: cannot create the disk reserve; retrying", "path", g.path)
}

// createReserve makes a file occupy size bytes, and keeps the blocks that it has. Its content cannot be
// compressed, so it occupies them on every file system.
func createReserve(path string, size int64) (err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.Size() >= size {
		return os.Truncate(path, size)
	}
	if Extend(f, size) == nil {
		return nil // the file system has allocated the blocks, so there is no need to write
	}
	random := rand.NewChaCha8([32]byte{})
	chunk := make([]byte, 1<<16)
	for left := size - info.Size(); left > 0; left -= int64(len(chunk)) {
		_, _ = random.Read(chunk)
		if _, err := f.Write(chunk[:min(left, int64(len(chunk)))]); err != nil {
			return err
		}
	}
	return f.Sync()
}
