package store

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/base/container"
	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/badgerfile"
	"github.com/chronos-go/chronos/store/internal/badgerfix"
	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/statedir"
)

// Errors that callers distinguish with errors.Is. Their text names the directory and says what to
// do.
var (
	// ErrLocked means that another process, or another Store of this one, has locked the directory.
	ErrLocked = disk.ErrLocked
	// ErrCorrupt means that the data on disk is not what was written, or that a check could not
	// prove that it is. Move the state to quarantine and rebuild it from the Raft log.
	ErrCorrupt = damage.ErrCorrupt
	// ErrFormat means that the state was written by a newer version of the module.
	ErrFormat = codec.ErrFormat
	// ErrDiskFull means that there is too little free space to write. Nothing was changed, and the
	// same call works once there is more.
	ErrDiskFull = disk.ErrFull
	// ErrPausing is the ErrDiskFull of a write that finds Badger's background work being stopped. The disk may have room again.
	ErrPausing = fmt.Errorf("%w: Badger is being stopped", ErrDiskFull)
	// ErrDisplaced means that the store's files were removed, moved or replaced while it was open.
	ErrDisplaced = disk.ErrFilesGone
	// ErrClosed means that the store is closed, or that the transaction has ended.
	ErrClosed = errors.New("closed")
	// ErrTooBig means that a record or its key is larger than the store accepts.
	ErrTooBig = errors.New("too big")
	// ErrFailed means that an earlier write failed halfway. The store writes nothing until it is
	// opened again.
	ErrFailed = errors.New("stopped after a failed commit")
)

// Options configures a store.
type Options struct {
	// Dir is the directory of the program. The state is in state/ below it.
	Dir string
	// InMemory keeps the state in memory only.
	InMemory bool
	// Logger receives messages; nil discards them.
	Logger *slog.Logger
	// OnCorrupt is called from a goroutine of the store when a check in the background finds
	// damage. It must not call Close.
	OnCorrupt func(error)
	// OnFailed is called once if a write fails halfway, after which the store writes nothing
	// (ErrFailed). It must not call the store, which holds locks then.
	OnFailed func(error)
	// Busy reports whether more urgent work is due within a time; nil means never. While it returns
	// true, a flush in the background waits, up to a second.
	Busy func(within time.Duration) bool
	// Guard checks the free space. Nil means a new one for Dir with the default sizes.
	Guard *Guard
	// SmallCache keeps few records in memory between transactions, for a state in which each record
	// is read about once.
	SmallCache bool
	// Temporary is for a state that is read a few times and then removed. Restore does not read it back. Badger
	// has a smaller memtable, so each flush goes in parts; it never compacts, and its tables' pages are released.
	Temporary bool
	// Copied is for a directory that was copied while a store had it open, so that its files are of different moments.
	// Open accepts the state of any of them, and verifies all records before it returns.
	Copied bool
	// NoSync turns durability off, for tests.
	NoSync bool
	// NoCompaction runs Badger without its compactors, in tests: their ticks take most of the time
	// of a simulated day.
	NoCompaction bool
	// HoldBackAlways makes every flush defer records, in tests. Otherwise only large flushes
	// do, which take thousands of executions a second.
	HoldBackAlways bool
	// maxRecordsVerifiedInOpen replaces the constant of that name in tests.
	maxRecordsVerifiedInOpen uint64
	// largeRecords replaces the constant of that name in tests.
	largeRecords uint64
	// untested is the result of badgerfix.Untested, unless a test sets it.
	untested string
	// lean trades speed and disk space for memory, in a small container or a test.
	lean bool
	// mostTables replaces the result of the function of that name in tests.
	mostTables int64
	// hasLargeFloor is set on a large volume, where a compaction may be large, too; see GuardOptions.Floor.
	hasLargeFloor bool
	// onFullDisk opens Badger without allocating its log, which the first write then does.
	onFullDisk bool
	// sparseLogs leaves Badger's logs without disk blocks, in tests whose directory is in memory.
	// There, each allocation clears 19 MiB.
	sparseLogs bool
	// failpoint is called before each step of a restore or large flush, in tests.
	failpoint func(step string) error
	// beforeNextMemtable is called between the check that files can be created and Badger's attempt, in tests.
	beforeNextMemtable func()
	// afterPin is called when a call has chosen its generation, in tests.
	afterPin func()
}

// Store is the state of one node. All goroutines may call its methods.
type Store struct {
	opts    Options
	log     *slog.Logger
	layout  statedir.Layout
	guard   *Guard
	dirLock *DirLock
	unclean bool

	applied   atomic.Pointer[Applied]
	logID     atomic.Pointer[string]
	failed    atomic.Pointer[error]
	filesGone atomic.Pointer[error]
	txOpen    atomic.Bool
	unpacker  unpacker

	opened     time.Time
	lastCommit atomic.Int64 // as a duration since opened, which no change of the clock affects

	current struct {
		sync.Mutex        // held while CURRENT is written
		name       string // of the generation that it names
	}

	restoreOrClose sync.Mutex // one Restore or Close at a time
	mu             sync.Mutex // guards the fields up to closed
	gen            *generation
	generations    []*generation   // every one whose Badger is open
	watched        []disk.OpenFile // besides gen.openFile
	closed         bool

	stop       context.CancelFunc
	ctx        context.Context
	diskFull   chan struct{}  // wakes the watch
	committed  chan struct{}  // wakes the flusher
	damageSeen chan error     // wakes the verification
	flushed    chan struct{}  // wakes the collector
	wg         sync.WaitGroup // collector, verification, removal of old generations
}

// Open opens the state below Dir, or creates an empty one if there is none. If a check fails it
// returns ErrCorrupt: then call Quarantine and rebuild the state.
func Open(o Options) (*Store, error) {
	o = o.withDefaults()
	s := &Store{
		opts: o, log: o.Logger, layout: statedir.In(o.Dir), opened: time.Now(),
		diskFull: make(chan struct{}, 1), committed: make(chan struct{}, 1), flushed: make(chan struct{}, 1),
		damageSeen: make(chan error, 1),
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	if err := s.open(); err != nil {
		s.closeFailedOpen()
		return nil, err
	}
	return s, nil
}

// withDefaults fills in the options that are not set.
func (o Options) withDefaults() Options {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.maxRecordsVerifiedInOpen == 0 {
		o.maxRecordsVerifiedInOpen = maxRecordsVerifiedInOpen
	}
	if o.largeRecords == 0 {
		o.largeRecords = largeRecords
	}
	if container.IsSmall() && !o.InMemory {
		o.lean = true
	}
	if o.mostTables == 0 {
		o.mostTables = mostTables(disk.MostOpenFiles())
	}
	if o.untested == "" {
		o.untested = badgerfix.Untested()
	}
	return o
}

// simulated reports whether the store belongs to a test that needs neither durability nor compaction. Such tests
// open thousands of small stores, and only simulate a full disk.
func (o Options) simulated() bool { return o.NoSync && o.NoCompaction }

// open opens the state, starts the store's goroutines, and begins to verify the records. A panic on
// damaged files becomes ErrCorrupt. After an error, call closeFailedOpen, which ends the goroutines.
func (s *Store) open() (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = damage.Errorf("opening %q panicked: %v", s.layout.Path, p)
		}
	}()
	if s.opts.InMemory {
		err = s.openMemory()
	} else {
		err = s.openDisk()
	}
	if err != nil {
		return err
	}
	if err := s.compressFromTheStart(); err != nil {
		return err
	}
	s.wg.Go(s.runFlusher)
	s.startMaintenance()
	s.watchDisk()
	if s.opts.Temporary && !s.opts.InMemory {
		s.wg.Go(s.keepReleasingTables)
	}
	return s.verifyStart()
}

// closeFailedOpen releases what a failed Open holds.
func (s *Store) closeFailedOpen() {
	s.stop()
	s.wg.Wait()
	if s.gen != nil {
		_ = s.stopGeneration(s.gen)
	}
	if s.dirLock != nil {
		s.dirLock.Unlock()
	}
}

// openMemory creates an empty state in memory.
func (s *Store) openMemory() error {
	var err error
	if s.gen, err = s.startGeneration("memory", "", s.opts); err != nil {
		return err
	}
	if err := writeMeta(s.gen.db, &Format{Version: codec.FirstFormat}, &Applied{}); err != nil {
		return err
	}
	return s.loadMetaRecords()
}

// openDisk opens the state in the directory, or creates an empty one. Before that, it locks the
// directory, and removes what killed processes have left.
func (s *Store) openDisk() error {
	if s.opts.Dir == "" {
		return errors.New("Options.Dir is empty")
	}
	if err := os.MkdirAll(s.layout.Path, 0o700); err != nil {
		return err
	}
	lock, err := s.layout.Lock()
	if err != nil {
		return err
	}
	s.dirLock = lock
	lockFile, err := disk.NoteOpen(s.layout.LockFile())
	if err != nil {
		return err
	}
	lockFile.MustKeepSize = true // in a copy of a closed directory, it is empty
	s.watched = append(s.watched, lockFile)
	s.guard = s.opts.Guard
	if s.guard == nil {
		if s.guard, err = NewGuard(s.opts.Dir, GuardOptions{Logger: s.log}); err != nil {
			return err
		}
	}
	if !s.opts.mayShortenFiles() && !s.opts.Temporary {
		s.log.Info("chronos: this version of Badger is untested; keeping its files at their full size", "reason", s.opts.untested)
	}
	s.opts.hasLargeFloor = s.guard.HasLargeFloor()
	name, err := s.layout.ReadCurrent()
	if err != nil {
		return err
	}
	if err := s.layout.RemoveLeftovers(name); err != nil {
		return err
	}
	if name == "" {
		return s.createState()
	}
	return s.openState(name)
}

// createState creates an empty state. The file CREATING exists meanwhile: a start that finds it
// knows that an earlier one was killed here, and that nothing is lost.
func (s *Store) createState() error {
	if err := s.guard.Check(); err != nil {
		return err
	}
	if err := os.WriteFile(s.layout.CreatingFile(), nil, 0o600); err != nil {
		return err
	}
	if err := errors.Join(disk.SyncDir(s.layout.Path), disk.SyncDir(s.opts.Dir)); err != nil {
		return err
	}
	name, dir, err := s.layout.NewGeneration()
	if err != nil {
		return err
	}
	if s.gen, err = s.startGeneration(name, dir, s.opts); err != nil {
		return err
	}
	if err := writeMeta(s.gen.db, &Format{Version: codec.FirstFormat}, &Applied{}); err != nil {
		return err
	}
	if err := disk.SyncDir(dir); err != nil { // Badger has synced the files
		return err
	}
	if err := s.setCurrent(s.gen); err != nil {
		return err
	}
	if err := disk.RemoveDurably(s.layout.CreatingFile()); err != nil {
		return err
	}
	return s.loadMetaRecords()
}

// openState opens the existing state. After a crash it first checks Badger's files, because Badger
// may end the process if they are damaged.
func (s *Store) openState(name string) error {
	// The start that created this state may have been killed before it removed its "in progress" file.
	if err := disk.RemoveDurably(s.layout.CreatingFile()); err != nil {
		return err
	}
	s.current.name = name
	dir := s.layout.GenerationDir(name)
	if Narrow {
		if err := checkAddressSpace(dir); err != nil {
			return err
		}
	}
	if err := statedir.HideOtherLogs(dir); err != nil {
		return err
	}
	clean, err := s.layout.CheckClean(name)
	if err != nil {
		return err
	}
	s.unclean = !clean
	if s.unclean {
		s.log.Info("chronos: last stop was not clean; checking the state", "path", dir)
		if err := badgerfile.Inspect(dir); err != nil {
			return err
		}
	}
	if err := checkBuilder(dir, s.opts, s.log); err != nil { // while the last stop still counts as clean
		return err
	}
	options := s.opts
	if options.onFullDisk = s.guard.Check() != nil; options.onFullDisk {
		if err := s.guard.CheckLast(bytesNeededToOpen(dir, options, s.unclean)); err != nil {
			return err
		}
	}
	if err := disk.RemoveDurably(s.layout.CleanFile()); err != nil { // so that the next start notices a crash
		return err
	}
	if err := badgerfile.RemoveUnused(dir); err != nil {
		return damage.Classify(err)
	}
	if err := badgerfile.RemoveFlushedLogs(dir); err != nil {
		return damage.Classify(err)
	}
	if s.gen, err = s.startGeneration(name, dir, options); err != nil {
		return err
	}
	if err := s.loadMetaRecords(); err != nil {
		return err
	}
	if s.opts.Copied && s.gen.watermark.Compare(s.Index()) != nil { // the watermark was copied later than Badger's log
		s.gen.noteFlushed(s.Index())
	}
	return s.gen.watermark.Compare(s.applied.Load().Index) // fails if Badger has lost a flush
}

// Applied returns the newest committed position in the log.
func (s *Store) Applied() *Applied { return proto.CloneOf(s.applied.Load()) }

// Index returns the index of the newest committed log entry.
func (s *Store) Index() uint64 { return s.applied.Load().GetIndex() }

// Level returns the feature level after the newest committed log entry; see [Applied].
func (s *Store) Level() uint32 { return s.applied.Load().GetLevel() }

// LogID returns the ID of the Raft log that the state belongs to, "" until it is set.
func (s *Store) LogID() string { return *s.logID.Load() }

// SetLogID durably writes which Raft log the state belongs to.
func (s *Store) SetLogID(id string) error {
	g, err := s.pin()
	if err != nil {
		return err
	}
	defer g.leave()
	if err := s.failure(); err != nil {
		return err
	}
	if err := s.checkSpace(g); err != nil {
		return err
	}
	return g.writeToBadger(func() error {
		if err := s.failure(); err != nil { // another write may have failed meanwhile
			return err
		}
		if err := s.prepareWrite(g, ownRecordsOnly); err != nil {
			return err
		}
		if err := writeMeta(g.db, &Format{Version: formatOf(s.applied.Load()), LogId: id}, nil); err != nil {
			return s.fail(err)
		}
		s.logID.Store(&id)
		return nil
	})
}

// Unclean reports whether the last stop before this start was not clean.
func (s *Store) Unclean() bool { return s.unclean }

// Guard returns the guard of the store's disk, nil in memory.
func (s *Store) Guard() *Guard { return s.guard }

// live returns the generation (the copy of the state) in use, nil after Close.
func (s *Store) live() *generation {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.gen
}

// pin returns the generation (the copy of the state) in use, and keeps it open until the caller calls
// its leave method.
func (s *Store) pin() (*generation, error) {
	if s.opts.afterPin != nil {
		defer s.opts.afterPin()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || !s.gen.enter() {
		return nil, ErrClosed
	}
	return s.gen, nil
}

// pinAsWriter is pin for a transaction or a restore, of which there is one at a time. Call leaveAsWriter after use.
// It keeps other writers out before it pins, because a writer may replace the generation.
func (s *Store) pinAsWriter() (*generation, error) {
	if !s.txOpen.CompareAndSwap(false, true) {
		return nil, errTxOpen
	}
	g, err := s.pin()
	if err != nil {
		s.txOpen.Store(false)
	}
	return g, err
}

// leaveAsWriter releases the generation from pinAsWriter, and admits the next writer.
func (s *Store) leaveAsWriter(g *generation) {
	g.leave()
	s.txOpen.Store(false)
}

// startGeneration opens a generation (one copy of the state). It registers it, so that watchDisk can
// pause its background work on a full disk.
func (s *Store) startGeneration(name, dir string, o Options) (*generation, error) {
	if dir != "" {
		// A Badger that fails to open keeps its descriptors and leaves a log, so each try would need more.
		if err := s.guard.CheckOpen(dir); errors.Is(err, ErrDiskFull) {
			return nil, err
		}
	}
	g, err := openGeneration(name, dir, o, s.log)
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.generations = append(s.generations, g)
	}
	return g, err
}

// stopGeneration closes a generation, and removes it from those that watchDisk controls.
func (s *Store) stopGeneration(g *generation) error {
	if s.filesGone.Load() != nil {
		s.detach(g)
	}
	err := g.close()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.generations = slices.DeleteFunc(s.generations, func(o *generation) bool { return o == g })
	return err
}

// openGenerations returns the generations whose Badger is open. Only a restore leads to more than
// one.
func (s *Store) openGenerations() []*generation {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.generations)
}

// isLive reports whether a generation is the one that calls read and write.
func (s *Store) isLive(g *generation) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.gen == g && !s.closed && s.failed.Load() == nil
}

// checkSpace returns ErrDiskFull if there is too little free space to write, or to allocate Badger's
// newest log file. It then wakes watchDisk, which pauses Badger's background work on a full disk.
func (s *Store) checkSpace(g *generation) error {
	if s.guard == nil {
		return nil
	}
	err := s.guard.Check()
	if err == nil {
		err = s.guard.Explain(g.logSpace.retryAllocation())
	}
	if err != nil {
		return s.wakeDiskWatch(err)
	}
	return nil
}

// failure returns why the store writes nothing any more, nil while it does.
func (s *Store) failure() error {
	if p := s.failed.Load(); p != nil {
		return *p
	}
	return nil
}

// fail ends all writing, and returns the ErrFailed for cause.
func (s *Store) fail(cause error) error {
	err := fmt.Errorf("%w: close it and open it again: %w", ErrFailed, cause)
	if errors.Is(cause, ErrDiskFull) { // keep only its text, or callers would wait for free space and retry
		err = fmt.Errorf("%w: close it and open it again: %v", ErrFailed, cause)
	}
	return s.stopWriting(err)
}

// stopWriting ends all writing, and returns err. The first call also runs OnFailed.
func (s *Store) stopWriting(err error) error {
	if s.failed.CompareAndSwap(nil, &err) && s.opts.OnFailed != nil {
		s.opts.OnFailed(err)
	}
	return err
}
