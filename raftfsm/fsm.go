package raftfsm

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/machine"
	"github.com/chronos-go/chronos/raftfsm/internal/stall"
	"github.com/chronos-go/chronos/store"
)

// fsm is the state machine that Raft calls. It lets internal/machine apply log entries, and commits
// the result to the store. If that fails, it stops this node.
type fsm struct {
	st      *store.Store
	logs    raft.LogStore // has the commands of stub entries
	machine *machine.Machine
	onApply func(*Effects)
	// onCommit, if not nil, is called with the last entry of a batch, before that is applied.
	onCommit func(index, term uint64)
	log      *slog.Logger

	writing chan struct{} // has an element while a goroutine changes the store, or rehearses a change

	reuseEffects bool      // see Config.ReuseEffects
	spareEffects sync.Pool // of *Effects; a pool, so that an idle node frees them

	// emptySnapshots is set if nobody ever reads a snapshot. It then only lets Raft shorten the log.
	emptySnapshots bool
	omitsContent   func() bool // reports whether a snapshot on a disk is written without the state; may be nil

	watch     *stall.Watch // times each call of Raft
	applied   progress
	checksums *recentChecksums // nil on a node that is alone

	stopOnce sync.Once
	stopCh   chan struct{}
	stopErr  atomic.Pointer[error]
	closing  atomic.Bool
}

// newFSM returns the state machine of a program that knows feature levels up to level.
func newFSM(st *store.Store, level uint32, onApply func(*Effects), log *slog.Logger) *fsm {
	if onApply == nil {
		onApply = func(*Effects) {}
	}
	f := &fsm{st: st, onApply: onApply, log: log, writing: make(chan struct{}, 1), stopCh: make(chan struct{})}
	f.watch = stall.New(stall.Node{Steps: st.Steps, LacksRoom: st.LacksRoom, Stalled: func() { f.stop(errStuck) }})
	f.spareEffects.New = func() any { return &Effects{} }
	var err error
	if f.machine, err = machine.New(st, level); err != nil {
		f.stop(err)
	}
	f.applied.advance(st.Index())
	return f
}

var errStuck = fmt.Errorf("the state machine is stuck: it has applied nothing for %v, and waits for neither a processor nor the disk", stall.Limit)

// stopped returns why the state machine has stopped, nil while it applies entries.
func (f *fsm) stopped() error {
	if p := f.stopErr.Load(); p != nil {
		return *p
	}
	return nil
}

// stop ends Apply permanently, without advancing the applied index. Your program continues, but
// this node does not.
func (f *fsm) stop(err error) {
	f.stopOnce.Do(func() {
		f.stopErr.Store(&err)
		close(f.stopCh)
		f.watch.Stop()
		advice := "fix the cause of the error, often the disk, then restart this node"
		if errors.Is(err, errStuck) {
			advice = "restart this process; no acknowledged write is lost"
		}
		if !f.closing.Load() {
			f.log.Error("chronos: state machine stopped", "error", err, "advice", advice)
		}
	})
}

// close stops the state machine, also if Apply waits for disk space.
func (f *fsm) close() {
	f.closing.Store(true)
	f.stop(ErrClosed)
}

// Apply implements raft.FSM.
func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies committed log entries to the state, and returns the results of their commands.
// Raft calls it. After an error, the state machine stops: to skip an entry would make this node
// diverge.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	if f.onCommit != nil && len(logs) > 0 {
		last := logs[len(logs)-1]
		f.onCommit(last.Index, last.Term)
	}
	out := make([]any, len(logs))
	for i := 0; i < len(logs); {
		n, err := f.applySome(logs[i:], out[i:])
		if err != nil {
			f.stop(err)
			for j := i; j < len(logs); j++ {
				out[j] = &entryResult{err: f.stopped()}
			}
			break
		}
		i += n
	}
	return out
}

// applySome applies entries from the front of logs in one transaction, as many as fit. Then it
// reports what follows from them (onApply), and returns how many entries it applied.
func (f *fsm) applySome(logs []*raft.Log, out []any) (n int, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("raftfsm: apply panicked: %v\n%s", r, debug.Stack())
		}
	}()
	if err := f.stopped(); err != nil {
		return 0, err
	}
	f.watch.Begin()
	defer f.watch.End()
	f.writing <- struct{}{}
	defer func() { <-f.writing }()
	tx := f.st.Begin()
	defer tx.Discard()
	eff := f.spareEffects.Get().(*Effects)
	defer f.recycle(eff)
	if n, err = f.applyToTx(tx, eff, logs, out); err != nil {
		return 0, err
	}
	eff.LogTime = tx.Applied().GetLogTime()
	if err := f.commit(tx); err != nil {
		return 0, err
	}
	if f.checksums != nil {
		f.checksums.add(f.st.Applied()) // cluster members compare them to detect divergence
	}
	f.onApply(eff)
	f.applied.advance(logs[n-1].Index)
	return n, nil
}

// recycle empties effects that have been reported, and keeps their long lists for a later commit.
func (f *fsm) recycle(eff *Effects) {
	if !f.reuseEffects {
		return
	}
	clear(eff.Assigned) // lets the garbage collector free the records
	clear(eff.Changes)
	clear(eff.DueEntries)
	*eff = Effects{Assigned: eff.Assigned[:0], Changes: eff.Changes[:0], DueEntries: eff.DueEntries[:0]}
	f.spareEffects.Put(eff)
}

// applyToTx applies entries from the front of logs to a transaction, until that is full. It returns
// how many entries it applied. It stores the result of each in out, and collects in eff what planner
// and dispatch must learn.
func (f *fsm) applyToTx(tx *store.Tx, eff *Effects, logs []*raft.Log, out []any) (n int, err error) {
	for n < len(logs) {
		l := logs[n]
		res, err := f.applyEntry(tx, eff, l)
		if err != nil {
			return 0, fmt.Errorf("raftfsm: entry %d: %w", l.Index, err)
		}
		out[n] = res
		n++
		// All members also end a transaction at certain indexes, so that they can compare checksums there.
		if machine.Full(tx, eff) || f.mustCommitAfter(l.Index) {
			break
		}
	}
	return n, nil
}

// mustCommitAfter reports whether every node must end a commit with this entry, so that the checksums of
// the nodes can be compared.
func (f *fsm) mustCommitAfter(index uint64) bool {
	return f.checksums != nil && index%checkpointEvery == 0
}

// commit commits a transaction. On a full disk it waits for free space. The entry is already in the
// log, so this node can neither refuse nor skip it.
func (f *fsm) commit(tx *store.Tx) error {
	for {
		err := tx.Commit()
		if !errors.Is(err, store.ErrDiskFull) {
			return err
		}
		if !errors.Is(err, store.ErrPausing) { // a compaction in a deadlock never pauses
			f.watch.Excuse()
		}
		select {
		case <-f.stopCh:
			return err
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// applyEntry applies one entry. An entry without commands, which Raft writes for itself, only
// advances the applied index. One that the state has already does nothing.
func (f *fsm) applyEntry(tx *store.Tx, eff *Effects, l *raft.Log) (*entryResult, error) {
	if l.Type != raft.LogCommand || l.Index <= tx.Applied().GetIndex() {
		machine.Advance(tx, l.Index, l.Term)
		return &entryResult{}, nil
	}
	l, err := wholeEntry(f.logs, l)
	if err != nil {
		return nil, err
	}
	results, err := f.machine.Apply(tx, eff, l.Index, l.Term, l.Data)
	return &entryResult{results: results}, err
}

// progress knows how far this node has applied the log, and lets callers wait for an entry.
type progress struct {
	mu    sync.Mutex
	index uint64
	moved chan struct{} // closed by the next advance; nil if nobody has waited since the last
}

// advance notes that the log is applied up to index, and wakes the callers of wait.
func (p *progress) advance(index uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.index = max(p.index, index)
	if p.moved != nil {
		close(p.moved)
		p.moved = nil
	}
}

// reached reports whether an entry has been applied.
func (p *progress) reached(index uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.index >= index
}

// wait returns when an entry has been applied, or with an error when ctx ends.
func (p *progress) wait(ctx context.Context, index uint64) error {
	for {
		p.mu.Lock()
		if p.index >= index {
			p.mu.Unlock()
			return nil
		}
		if p.moved == nil {
			p.moved = make(chan struct{})
		}
		moved := p.moved
		p.mu.Unlock()
		select {
		case <-moved:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
