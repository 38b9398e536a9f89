package disk

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/internal/base/logonce"
)

// Default sizes of the guard.
const (
	defaultReserve = 16 << 20
	defaultFloor   = 128 << 20
	largeFloor     = 384 << 20 // default on a large volume
	largeVolume    = 8 << 30
	floorShare     = 2       // the floor is at most half of the share; see floor.go
	reserveShare   = 32      // the reserve is at most a 32nd of it
	leastReserve   = 4 << 20 // unless the volume itself is that small
)

// ReserveName is the name of the file that occupies the reserve.
const ReserveName = "reserve"

// How often the free space needs a look, see Guard.NextCheck.
const (
	fillBytesPerSecond = 1 << 30 // bytes per second that other processes may write
	nextCheckMin       = 50 * time.Millisecond
	nextCheckMax       = time.Second
)

// GuardOptions sets the sizes of a Guard. The zero value suits most programs.
type GuardOptions struct {
	// Reserve is the size of a file that the guard deletes when a write needs its space. 0 means 16 MiB or
	// a 32nd of what the directory can have, whichever is less; negative means none.
	Reserve int64
	// Floor is how many bytes must be free for a write. 0 means 384 MiB on a volume of 8 GiB or
	// more, else 128 MiB, but at most half of what the directory can have. At full speed Badger was
	// measured to write up to 72 MiB after its last commit, as much as one compaction takes. A
	// large volume may have a huge state, or one with the larger tables that formats 5 to 9 may have, whose compactions
	// take up to 224 MiB.
	Floor int64
	// Logger receives when the disk becomes full and when it has free space again.
	Logger *slog.Logger
	// Free replaces the call to the file system in tests.
	Free func(dir string) (free, total uint64, err error)
}

// Guard keeps a full disk from ending the process. Badger writes through memory maps, and a page
// without a free block raises a signal that ends your program. So below the floor the guard refuses
// writes, and the store stops Badger's background work. Once there is space for the floor and the reserve
// again, the guard accepts writes.
//
// A program that has filled the disk takes whatever becomes free. So the guard releases the reserve only for a write
// that cannot wait, and then takes back what is left.
type Guard struct {
	dir           string
	path          string
	reserve       int64 // at its largest
	grows         bool
	minFree       int64 // the highest floor; see GuardOptions.Floor
	hasFixedFloor bool
	isSimulated   bool // by GuardOptions.Free
	log           *slog.Logger
	readSpace     func(string) (uint64, uint64, error)

	mu            sync.Mutex
	reserved      int64 // the size of the reserve's file; 0 if there is none
	reserveWanted int64
	released      int64       // the size that RetakeReserve gives it
	full          atomic.Bool // the free space fell below the floor, and has not returned to floor and reserve since

	floor      floor
	measuredAt time.Time // when that was measured

	short atomic.Bool // new files could not be created when that was last tried

	shortageLog logonce.Condition // logs that files cannot be created
	fullLog     logonce.Condition // logs that the disk is full
	reserveLog  logonce.Condition // logs that the reserve cannot be created
}

// NewGuard returns a Guard, which refuses writes before the disk of dir is full. dir must exist.
// The guard keeps a part of the disk in reserve, as a file. It is created now if there is enough
// free space.
func NewGuard(dir string, opts GuardOptions) (*Guard, error) { return newGuard(dir, opts, false) }

// NewGrowingGuard is NewGuard with a reserve that stays as it is until FitReserve, unless opts sets its size.
func NewGrowingGuard(dir string, opts GuardOptions) (*Guard, error) {
	return newGuard(dir, opts, opts.Reserve == 0)
}

func newGuard(dir string, opts GuardOptions, grows bool) (*Guard, error) {
	g := &Guard{dir: dir, path: filepath.Join(dir, ReserveName), readSpace: opts.Free, log: opts.Logger, grows: grows}
	g.isSimulated = opts.Free != nil
	if !g.isSimulated {
		g.readSpace = freeSpace
	}
	if g.log == nil {
		g.log = slog.New(slog.DiscardHandler)
	}
	free, total, err := g.readSpace(dir)
	if err != nil {
		return nil, fmt.Errorf("cannot read the free space of %q: %w", dir, err)
	}
	highest := min(defaultFloor, int64(total/floorShare))
	if total >= largeVolume {
		highest = largeFloor
	}
	g.minFree = sizeOr(opts.Floor, highest)
	g.hasFixedFloor = opts.Floor != 0
	share := int64(min(free, unlimited)) + OwnUsage(dir, ".")
	g.reserve = sizeOr(opts.Reserve, min(defaultReserve, int64(total/reserveShare), max(share/reserveShare, leastReserve)))
	if info, err := os.Stat(g.path); err == nil && info.IsDir() { // of the program
		g.path = filepath.Join(dir, "chronos."+ReserveName)
	}
	if info, err := os.Stat(g.path); err == nil {
		g.reserved = info.Size()
	}
	g.reserveWanted = g.reserve
	if grows {
		g.reserveWanted = g.reserved
	}
	g.ensureReserve(int64(free) - g.floorLocked(free, total).bytes)
	return g, nil
}

// HasLargeFloor reports whether the floor leaves enough space for large compactions.
func (g *Guard) HasLargeFloor() bool { return g.minFree >= largeFloor }

// sizeOr returns the size that an option asks for: 0 means the standard, less means none.
func sizeOr(asked, standard int64) int64 {
	switch {
	case asked < 0:
		return 0
	case asked == 0:
		return standard
	default:
		return asked
	}
}

// Check returns an ErrFull if there is too little free space to write, or a shortage lasts. Call it before each write.
// On a full disk, writes are allowed again when there is space for the whole reserve, too.
func (g *Guard) Check() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.short.Load() {
		if err := g.noteShortage(g.probe(probeFiles)); err != nil {
			return err
		}
	}
	size, total, err := g.readSpace(g.dir)
	if err != nil {
		return nil // without an answer from the volume, writes are allowed
	}
	free := int64(size)
	floor := g.floorLocked(size, total)
	needed := floor.bytes - floor.loan
	toResume := needed + max(g.reserve-g.reserved, 0)
	switch wasFull := g.full.Load(); {
	case free < needed && !wasFull:
		g.full.Store(true)
	case wasFull && free >= toResume:
		g.full.Store(false)
		g.released = 0
	}
	if g.full.Load() {
		g.fullLog.Error(g.log, "chronos: disk full; refusing writes until there is free space", "path", g.dir, "free", free, "needed", toResume,
			"advice", "enlarge the volume, or free space; see https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#full-disk")
		return g.refusal(free, toResume)
	}
	g.fullLog.End(g.log, "chronos: disk has free space again; accepting writes", "path", g.dir, "free", free)
	g.ensureReserve(free - floor.bytes)
	return nil
}

// CheckRoom returns an ErrNoRoom if writing the given number of bytes would fill the disk.
func (g *Guard) CheckRoom(bytes int64) error {
	lacking := bytes - g.Spare()
	if lacking <= 0 || lacking <= g.Loan() {
		return nil
	}
	free, _ := g.Space()
	return fmt.Errorf("%w: %q has %d MiB free and needs %d MiB", ErrNoRoom, g.dir, free>>20, (int64(free)+lacking+1<<20-1)>>20)
}

// refusal returns an ErrFull that says how much space is free, and how much must be.
func (g *Guard) refusal(free, need int64) error {
	return fmt.Errorf("%w: %q has %d MiB free and needs %d MiB; nothing was written, "+
		"and writes continue once there is enough free space", ErrFull, g.dir, free>>20, (need+1<<20-1)>>20)
}

// CheckLast returns an ErrFull if the need bytes that a store writes as it opens or closes do not fit on
// the disk. Unlike Check it keeps no space free, and releases the reserve if that helps. If the
// free space is unknown, it allows the write.
func (g *Guard) CheckLast(need int64) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	size, _, err := g.readSpace(g.dir)
	mayLack := int64(size) < need || g.full.Load() // another program may still be writing
	if err == nil && mayLack && g.reserved > 0 && int64(size)+g.reserved >= need {
		g.deleteReserve()
		size, _, err = g.readSpace(g.dir)
	}
	if err == nil && int64(size) < need && !g.canAllocate(need) {
		return g.refusal(int64(size), need)
	}
	if err := g.probe(1); err == nil || g.reserved == 0 || LacksDescriptors(err) {
		return err
	}
	g.deleteReserve() // frees an inode
	return g.probe(1)
}

// NextCheck returns how long to wait before checking the free space again. That is how long another
// process, writing fillBytesPerSecond, needs to bring it down to the required minimum. The result
// is between nextCheckMin and nextCheckMax.
func (g *Guard) NextCheck() time.Duration {
	free, total, err := g.readSpace(g.dir)
	g.mu.Lock()
	defer g.mu.Unlock()
	spare := int64(free) - g.floorLocked(free, total).bytes
	if err != nil || spare > int64(nextCheckMax/time.Second)*fillBytesPerSecond {
		return nextCheckMax
	}
	return max(nextCheckMin, time.Duration(spare)*time.Second/fillBytesPerSecond)
}

// Reserve returns the size of the reserve at its largest.
func (g *Guard) Reserve() int64 { return g.reserve }

// Full reports whether the last Check refused writes. It does not wait for the disk.
func (g *Guard) Full() bool { return g.full.Load() || g.short.Load() }

// Space returns how many bytes may still be written to the volume, and its size. Both are zero if
// they are not known.
func (g *Guard) Space() (free, total uint64) {
	free, total, err := g.readSpace(g.dir)
	if err != nil {
		return 0, 0
	}
	return free, total
}
