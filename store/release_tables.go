package store

import (
	"path/filepath"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/store/internal/badgerfile"
)

// releaseTables lets an idle store use less memory: it releases the pages of Badger's mapped table
// files. It does so only while Badger's background work is paused, because then no table is opened or
// closed. It goes table by table, so that a write waits for one table at most.
func (g *generation) releaseTables() {
	pause, ok := g.pauseDueForRelease()
	if !ok {
		return
	}
	for _, m := range badgerfile.MappedTables(g.realDir) {
		if !g.whilePaused(pause, m.Release) {
			return
		}
	}
}

// keepReleasingTables releases the pages of a temporary store until it closes. A scan would otherwise add the
// whole state to the memory of the process. Without compactions, no table is closed while its generation is open.
func (s *Store) keepReleasingTables() {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-s.ctx.Done():
			return
		}
		g, err := s.pin()
		if err != nil {
			return
		}
		for _, m := range badgerfile.MappedTables(g.realDir) {
			m.Release()
		}
		g.leave()
	}
}

// pauseDueForRelease returns the current pause of Badger's background work, if it is time to release the
// memory pages of its tables. It notes the time, so that ok is true at most once in releaseEvery.
func (g *generation) pauseDueForRelease() (pause *badger.StreamWriter, ok bool) {
	if !g.writing.TryLock() {
		return nil, false
	}
	defer g.writing.Unlock()
	if !g.onDisk() || !g.isPaused() || g.closed || time.Since(g.tablesReleased) < releaseEvery {
		return nil, false
	}
	g.tablesReleased = time.Now()
	return g.currentPause, true
}

// whilePaused runs fn, unless the given pause of the background work has ended or a write is about
// to end it. It reports whether fn ran.
func (g *generation) whilePaused(pause *badger.StreamWriter, fn func()) bool {
	if !g.writing.TryLock() {
		return false
	}
	defer g.writing.Unlock()
	if g.currentPause != pause || g.closed {
		return false
	}
	fn()
	return true
}

// realPath returns the absolute path of a directory without links, which is how Linux lists mapped
// files. It returns "" if it cannot find out.
func realPath(dir string) string {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return ""
	}
	if dir, err = filepath.EvalSymlinks(dir); err != nil {
		return ""
	}
	return dir
}
