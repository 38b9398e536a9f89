// Package memory keeps the newest commits in memory, in layers above the tables of Badger, and
// reads both as one.
package memory

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/chronos-go/chronos/store/internal/record"
)

// FlushChanges and FlushBytes are how much may wait in memory until a flush is due. 10,000
// executions a second change that much in about three seconds. Another flush of that size may be
// running.
const (
	FlushChanges = 1 << 17
	FlushBytes   = 16 << 20
)

// badgerState is Badger's state after the newest flush, which all views share.
type badgerState struct {
	tables  *Tables
	applied *record.Applied
	users   int // guarded by Pending.mu
	lastJob lastKey

	recentJobs recentJobs
}

// Pending holds the commits that are not in Badger yet. The Raft log makes a commit durable, so a
// commit does not wait for Badger: it becomes a layer above Badger's tables, and all reads see it.
// A flush writes many layers at once, with the applied index. A record that was created and deleted
// in between is never written. After a crash the state lacks the pending commits, and the log has
// them.
type Pending struct {
	// KeepsQueues spends memory on keeping the waiting items of a busy queue out of Badger. Set it before the first commit.
	KeepsQueues bool

	openTables  func() *Tables
	readApplied func(*Tables) (*record.Applied, error)

	viewedLayers atomic.Int32 // how many the newest view has

	mu              sync.Mutex
	badgerState     *badgerState // nil until the first view
	deferred        *Layer       // new records that the last flush kept out of Badger, nil if none
	inFlush         []*Layer     // being written to Badger, oldest first
	awaitingFlush   []*Layer     // newer ones, oldest first
	flushUnfinished bool         // between TakeForFlush and FinishFlush
	changes         int          // changes in awaitingFlush
	bytes           int
}

// NewPending returns an empty Pending. readApplied reads the position in the log that Badger's
// state has reached.
func NewPending(openTables func() *Tables, readApplied func(*Tables) (*record.Applied, error)) *Pending {
	return &Pending{openTables: openTables, readApplied: readApplied}
}

// View is the state after one commit, whatever is committed or flushed meanwhile.
type View struct {
	from        *Pending
	badgerState *badgerState
	layers      []*Layer // newest first
	Applied     *record.Applied

	inOrder bool
	trails  []*trail // one for each kind of record that was read in order
}

// View returns the newest state for reading: Badger's tables, and above them the commits that are
// not in Badger yet. Release it after use.
func (p *Pending) View() (*View, error) {
	// An allocation may have to help the garbage collector. Under the lock, commits and all readers would wait for that.
	v := &View{from: p, layers: make([]*Layer, 0, p.viewedLayers.Load()+1)}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.badgerState == nil {
		b, err := p.openBadgerState()
		if err != nil {
			return nil, err
		}
		p.badgerState = b
	}
	p.badgerState.users++
	v.badgerState = p.badgerState
	v.Applied = p.badgerState.applied
	// Newest first. The oldest are the records that the last flush kept out of Badger (deferred).
	for _, list := range [2][]*Layer{p.awaitingFlush, p.inFlush} {
		for _, l := range slices.Backward(list) {
			v.layers = append(v.layers, l)
		}
	}
	if p.deferred != nil {
		v.layers = append(v.layers, p.deferred)
	}
	p.viewedLayers.Store(int32(len(v.layers)))
	if len(v.layers) > 0 {
		v.Applied = v.layers[0].Applied
	}
	return v, nil
}

// openBadgerState opens a read transaction on Badger, which all views share until the next flush. The Pending
// itself counts as its first user.
func (p *Pending) openBadgerState() (*badgerState, error) {
	b := &badgerState{tables: p.openTables(), users: 1}
	var err error
	if b.applied, err = p.readApplied(b.tables); err != nil {
		b.tables.Close()
		return nil, err
	}
	return b, nil
}

// Release ends the use of a view.
func (v *View) Release() {
	for _, t := range v.trails {
		t.close()
	}
	v.from.mu.Lock()
	defer v.from.mu.Unlock()
	v.badgerState.release()
}

// release ends one use of the shared read transaction, and discards it after the last. Call it with
// Pending.mu locked.
func (b *badgerState) release() {
	b.users--
	if b.users == 0 {
		b.tables.Close()
	}
}

// Get returns the value of a key, nil if there is none: from the newest commit in memory that has it,
// else from Badger. New jobs often have ascending IDs, so it skips each source whose last job sorts
// before the key.
func (v *View) Get(key []byte) ([]byte, error) {
	if v.inOrder {
		return v.trailOf(key).get(key)
	}
	isJob := bytes.HasPrefix(key, jobsPrefix)
	for _, l := range v.layers {
		if isJob && bytes.Compare(key, l.lastJob) > 0 {
			continue
		}
		if c := l.find(key); c != nil {
			return c.Value, nil
		}
	}
	if isJob {
		return v.readJob(key)
	}
	return v.readBadger(key)
}

// readBadger looks a key up in Badger.
func (v *View) readBadger(key []byte) ([]byte, error) {
	if bytes.HasPrefix(key, jobsPrefix) && v.badgerState.isAfterLastJob(key) {
		return nil, nil
	}
	return v.badgerState.tables.Read(key)
}

// Add adds a commit as a new layer, and merges layers so that reads have few to search.
func (p *Pending) Add(l *Layer) {
	p.addLayer(l)
	for p.mergeNewest() {
	}
}

// addLayer adds a commit above the others. A commit without changes only updates the applied index
// of the newest one.
func (p *Pending) addLayer(l *Layer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := len(p.awaitingFlush); n > 0 && len(l.Changes) == 0 { // only the applied index changes
		top := *p.awaitingFlush[n-1] // a copy, because open views share the layer
		top.Applied = l.Applied
		p.awaitingFlush[n-1] = &top
		return
	}
	p.awaitingFlush = append(p.awaitingFlush, l)
	p.changes += len(l.Changes)
	p.bytes += l.Size
}

// mergeWidth is how many layers of similar size become one. With a larger width, changes are copied
// less often, and reads look through more layers.
const mergeWidth = 4

// mergeMax is the number of changes from which a layer is left for the flush to merge. Only a few
// such layers can be pending.
const mergeMax = FlushChanges / 8

// mergeNewest merges the newest mergeWidth layers (commits in memory) into one, so that reads have few
// to search. It merges without the lock, so reads do not wait. It reports whether there may be more to
// merge.
func (p *Pending) mergeNewest() bool {
	newest := p.newest()
	if newest == nil || !worthMerging(newest) {
		return false
	}
	changes := 0
	bytes := 0
	for _, l := range newest {
		changes += len(l.Changes)
		bytes += l.Size
	}
	merged := Merge(newest)
	p.mu.Lock()
	defer p.mu.Unlock()
	from := len(p.awaitingFlush) - mergeWidth
	if from < 0 || !slices.Equal(p.awaitingFlush[from:], newest) { // a flush has taken them
		return false
	}
	p.changes += len(merged.Changes) - changes // several changes of one record have become one
	p.bytes += merged.Size - bytes
	clear(p.awaitingFlush[from+1:])
	p.awaitingFlush = append(p.awaitingFlush[:from], merged)
	return true
}

// worthMerging reports whether layers, oldest first, are small and of similar size. Merging a large
// layer with each small one would copy its changes again and again.
func worthMerging(layers []*Layer) bool {
	oldest := len(layers[0].Changes)
	newest := len(layers[len(layers)-1].Changes)
	return oldest < mergeMax && oldest < mergeWidth*max(newest, 1)
}

// newest returns the newest mergeWidth layers, nil if there are fewer.
func (p *Pending) newest() []*Layer {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := len(p.awaitingFlush); n >= mergeWidth {
		return slices.Clone(p.awaitingFlush[n-mergeWidth:])
	}
	return nil
}

// IsDue reports whether there are enough new commits for a flush.
func (p *Pending) IsDue() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return reachesFlushSizeTimes(p.flushThresholdMultiplier(), p.changes, p.bytes) || p.itemBytes() >= FlushItemBytes
}

// flushThresholdMultiplier scales the backlog at which a flush starts (FlushChanges or FlushBytes). The
// threshold doubles if the last flush left records of unfinished executions in memory. That gives the
// executions time to end, so that Badger never has to store those records. Call it with p.mu locked.
func (p *Pending) flushThresholdMultiplier() int {
	if p.deferred != nil {
		return 2
	}
	return 1
}

// CommitMustWait reports whether the background flush has fallen so far behind that the next commit has
// to wait for it: the backlog is a whole FlushChanges, FlushBytes or FlushItemBytes above the size that starts a
// flush.
func (p *Pending) CommitMustWait() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	changes, bytes := p.sizeOutsideFlush()
	return reachesFlushSizeTimes(p.flushThresholdMultiplier()+1, changes, bytes) || p.itemBytes() >= 2*FlushItemBytes
}

// AtHardLimit reports whether the next commit has to wait for free space on a full disk: four times
// FlushChanges or FlushBytes are pending.
func (p *Pending) AtHardLimit() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	changes, bytes := p.sizeOutsideFlush()
	return reachesFlushSizeTimes(4, changes, bytes)
}

// reachesFlushSizeTimes reports whether a size reaches a multiple of FlushChanges or FlushBytes.
func reachesFlushSizeTimes(times, changes, bytes int) bool {
	return changes >= times*FlushChanges || bytes >= times*FlushBytes
}

// sizeOutsideFlush returns the size of the commits that no flush has taken yet, plus the records that the
// last flush kept out of Badger. Call it with p.mu locked.
func (p *Pending) sizeOutsideFlush() (changes, bytes int) {
	if p.deferred == nil {
		return p.changes, p.bytes
	}
	return p.changes + len(p.deferred.Changes), p.bytes + p.deferred.Size
}

// Deferred returns the records that the last flush kept out of Badger, nil if there are none.
func (p *Pending) Deferred() *Layer {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.deferred
}

// Size returns how much a flush would write.
func (p *Pending) Size() (changes, bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	changes, bytes = p.sizeOutsideFlush()
	for _, l := range p.inFlush {
		changes += len(l.Changes)
		bytes += l.Size
	}
	return changes, bytes
}

// TakeForFlush returns the commits (layers) that a flush has to write from memory to Badger, oldest first.
// If the previous flush is unfinished, it returns that flush's commits again, without any made since.
// includesNewest is false if it has left out such newer commits, so that the caller must flush once more.
func (p *Pending) TakeForFlush() (layers []*Layer, includesNewest bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.flushUnfinished {
		p.inFlush = p.awaitingFlush
		p.awaitingFlush = nil
		// Both numbers measure awaitingFlush, which is now empty.
		p.changes = 0
		p.bytes = 0
	}
	if p.deferred != nil { // records that the last flush kept out of Badger
		layers = append(layers, p.deferred)
	}
	layers = append(layers, p.inFlush...)
	p.flushUnfinished = len(layers) > 0
	return layers, len(p.awaitingFlush) == 0
}

// UseMerged replaces the layers that TakeForFlush has returned by the result of merging them. That frees the
// layers and their outdated values, which would otherwise stay in memory for the seconds that a flush can take.
func (p *Pending) UseMerged(merged *Layer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inFlush = []*Layer{merged}
	p.deferred = nil
}

// FinishFlush forgets the commits that a flush has written, so that new views read them from Badger.
// deferred has the records that the flush did not write and that stay in memory, or is nil. Both change
// under one lock, so that no view misses a record.
func (p *Pending) FinishFlush(deferred *Layer) error {
	afterFlush, err := p.openBadgerState()
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.badgerState != nil {
		p.badgerState.release()
	}
	p.badgerState = afterFlush
	p.deferred = deferred
	p.inFlush = nil
	p.flushUnfinished = false
	return nil
}

// ReopenTables lets go of the state on disk that views share, so that new views hold no retired value files. An
// unfinished flush does no harm, because its layers cover what it has written.
func (p *Pending) ReopenTables() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.badgerState != nil {
		p.badgerState.release()
		p.badgerState = nil
	}
}

// Close drops everything. There must be no open views.
func (p *Pending) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.badgerState != nil {
		p.badgerState.release()
	}
	p.badgerState = nil
	p.deferred = nil
	p.inFlush = nil
	p.awaitingFlush = nil
	p.flushUnfinished = false
	p.changes = 0
	p.bytes = 0
}
