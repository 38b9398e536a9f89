package storage

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
	"github.com/chronos-go/chronos/store"
)

var logCuts = flag.Int("log-cuts", testlong.Size(200, 2000), "power cuts of TestPowerCutsOfTheLog")

var (
	errRefused       = errors.New("the log counts as damaged")
	errSilentlyWrong = errors.New("the log has another content than was acknowledged")
)

// logModel is what a log must contain.
type logModel struct {
	entries  []*raft.Log
	settings map[string]uint64
}

var modelSettings = []string{keyTerm, "Vote"}

func (m logModel) equal(other logModel) bool {
	return maps.Equal(m.settings, other.settings) && slices.EqualFunc(m.entries, other.entries, func(a, b *raft.Log) bool {
		return a.Index == b.Index && a.Term == b.Term && bytes.Equal(a.Data, b.Data)
	})
}

func (m logModel) String() string {
	if len(m.entries) == 0 {
		return fmt.Sprint("no entries, ", m.settings)
	}
	return fmt.Sprintf("entries %d to %d, %v", m.entries[0].Index, m.entries[len(m.entries)-1].Index, m.settings)
}

// startLog opens the log with the steps of a start, and reads it. An error matches errRefused if the start notices damage.
func startLog(cfg *Config) (*LogStore, logModel, error) {
	r := newRecovery(cfg)
	var m logModel
	err := r.dropUnfinishedWrite()
	if err == nil {
		err = r.openAndIdentifyLog()
	}
	if err == nil && (r.contents.extent.damage != "" || r.evidence.lostIndex > 0) {
		err = fmt.Errorf("%w: %q, entry %d is lost", errRefused, r.contents.extent.damage, r.evidence.lostIndex)
	}
	if err == nil {
		m, err = readModel(r.logs)
	}
	if errors.Is(err, store.ErrCorrupt) || errors.Is(err, errChecksum) {
		err = fmt.Errorf("%w: %w", errRefused, err)
	}
	if err != nil {
		return nil, m, errors.Join(err, r.closeLog())
	}
	return r.logs, m, nil
}

func readModel(s *LogStore) (logModel, error) {
	m := logModel{settings: map[string]uint64{}}
	first, errFirst := s.FirstIndex()
	last, errLast := s.LastIndex()
	for i := max(first, 1); i <= last; i++ {
		l, err := s.readEntry(i)
		if err != nil {
			return m, err
		}
		m.entries = append(m.entries, l)
	}
	for _, key := range modelSettings {
		value, err := s.GetUint64([]byte(key))
		if errors.Is(err, errChecksum) {
			return m, err
		}
		m.settings[key] = value
	}
	return m, errors.Join(errFirst, errLast)
}

// newLogIn makes an empty log, and returns the Config that opens it.
func newLogIn(t testing.TB, dir string) *Config {
	t.Helper()
	draft := &logDraft{dir: dir, logID: "log", nodeID: "node", term: 1, noSync: true}
	must(t, errors.Join(draft.write(), os.Rename(draft.path(), dir+"/"+logName)))
	return &Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)}
}

// cutStory is the life of one log, which does all that Raft does to that of a leader or follower. Its process ends at
// random steps, by a kill or a power cut, or when the disk fails.
type cutStory struct {
	*cutDisk
	cfg     *Config
	start   func(*cutStory) (*LogStore, logModel, error)
	largest int // payload

	log *LogStore
	// A start must find one of these.
	acknowledged, attempted logModel

	*cutCounts
}

type cutCounts struct{ cuts, cutsInStarts, kills, diskFailures, fullDisks, dropped, keptUnacknowledged int }

// Write counts the lines that a start logs.
func (c *cutCounts) Write(line []byte) (int, error) {
	c.dropped++
	return len(line), nil
}

// startWithOneSync starts the log as a node does.
func startWithOneSync(s *cutStory) (*LogStore, logModel, error) {
	log, m, err := startLog(s.cfg)
	if err == nil && log.CanSaveSync() {
		s.compare()
		s.sync() // Bolt has done that
		if err = log.UseOneSync(); err != nil {
			_ = log.Close()
		}
	}
	return log, m, err
}

// startOnFailingDisk is startWithOneSync, and lets a write or a sync of some processes fail.
func startOnFailingDisk(s *cutStory) (*LogStore, logModel, error) {
	if s.stepsLeft > 0 && s.rng.IntN(3) == 0 {
		s.callsLeft = 1 + s.rng.IntN(s.stepsLeft)
	}
	return startWithOneSync(s)
}

// cutPowerOften plays stories until they have had so many power cuts, and returns their faults.
func cutPowerOften(t *testing.T, cuts int, start func(*cutStory) (*LogStore, logModel, error), enough func(error) bool) (cutCounts, error) {
	const cutsOfAStory = 40
	rng := testseed.Rand(t)
	var counts cutCounts
	var faults error
	for counts.cuts < cuts && !enough(faults) {
		disk := &cutDisk{t: t, dir: t.TempDir(), rng: rng}
		s := &cutStory{cutDisk: disk, cfg: newLogIn(t, disk.dir), start: start, cutCounts: &counts, largest: []int{40, 400, 2_500, 12_000}[rng.IntN(4)]}
		s.cfg.wrapLogFile = disk.wrap
		s.cfg.Logger = slog.New(slog.NewTextHandler(&counts, nil))
		s.acknowledged.settings = map[string]uint64{keyTerm: 1, "Vote": 0}
		s.attempted = s.acknowledged
		disk.compare()
		if err := s.play(min(counts.cuts+cutsOfAStory, cuts)); err != nil {
			faults = errors.Join(faults, fmt.Errorf("after cut %d: %w", counts.cuts, err))
		}
		must(t, os.RemoveAll(disk.dir))
	}
	return counts, faults
}

func (s *cutStory) play(untilCut int) error {
	for s.cuts < untilCut {
		s.hasEnded = false
		s.stepsLeft = 1 + s.rng.IntN([]int{8, 30, 30}[s.rng.IntN(3)])
		err := s.live()
		hasFailed := errors.Is(err, errDiskFailed)
		if hasFailed {
			s.diskFailures++
		} else if !errors.Is(err, errCrashed) {
			return err
		}
		if s.rng.IntN(4) == 0 {
			s.evict()
		}
		if hasFailed || s.rng.IntN(4) == 0 {
			s.kills++
			continue
		}
		s.cutPower()
		s.cuts++
		if s.log == nil {
			s.cutsInStarts++
		}
	}
	s.hasEnded, s.stepsLeft = false, 0
	if err := s.open(); err != nil {
		return err
	}
	return s.log.Close()
}

// live is one process.
func (s *cutStory) live() error {
	err := s.open()
	if err != nil {
		return err
	}
	defer s.log.Close()
	for err == nil {
		if err = s.change(); err == nil {
			s.acknowledged = s.attempted
		}
	}
	if errors.Is(err, errDiskFailed) && s.log.SetUint64([]byte("Further"), 1) == nil {
		return errors.New("the log writes on after a failure")
	}
	return err
}

func (s *cutStory) open() error {
	s.log, s.callsLeft = nil, 0
	log, found, err := s.start(s)
	if err != nil {
		return err
	}
	if len(s.forgotten) > 0 {
		s.evict() // or a comparison would miss that Bolt writes a forgotten page again with the same content
		if !s.hasRightSum() {
			return errors.Join(fmt.Errorf("%w: it builds on pages that are not on disk", errSilentlyWrong), log.Close())
		}
	}
	if !found.equal(s.acknowledged) {
		if !found.equal(s.attempted) {
			return errors.Join(fmt.Errorf("%w: %v instead of %v", errSilentlyWrong, found, s.acknowledged), log.Close())
		}
		s.keptUnacknowledged++
	}
	s.log, s.acknowledged, s.attempted = log, found, found // Raft tells others what it has found
	return nil
}

// hasRightSum reports whether the newest tree in the cache is the one that was written.
func (s *cutStory) hasRightSum() bool {
	file := &boltFile{f: bytes.NewReader(s.cached), size: int64(len(s.cached))}
	h, _ := file.newestMeta()
	excess, ok := file.excess(h)
	return ok && excess == 0
}

// change makes one random write.
func (s *cutStory) change() error {
	entries := s.acknowledged.entries
	switch kind := s.rng.IntN(100); {
	case kind < 15:
		key := modelSettings[s.rng.IntN(len(modelSettings))]
		s.attempted.settings = maps.Clone(s.acknowledged.settings)
		s.attempted.settings[key]++
		return s.log.SetUint64([]byte(key), s.attempted.settings[key])
	case kind < 20 && s.log.syncs == oneSync:
		return s.runOutOfSpace()
	case kind < 75 || len(entries) < 2:
		return s.append()
	case kind < 90: // a new leader has other entries
		stay := len(entries) - 1 - s.rng.IntN(min(len(entries), 6))
		s.attempted.entries = entries[:stay:stay]
		return s.log.DeleteRange(entries[stay].Index, entries[len(entries)-1].Index)
	case kind < 98 || s.log.syncs != oneSync: // after a snapshot
		gone := 1 + s.rng.IntN(len(entries)/2)
		s.attempted.entries = entries[gone:]
		return s.log.DeleteRange(entries[0].Index, entries[gone-1].Index)
	}
	s.attempted.entries = entries[1:]
	w := &logRewrite{
		log: s.log, draft: &logDraft{dir: s.dir}, copied: entries[0].Index, mayWrite: func() error { return nil },
		replace: func(_ string, rename func() error) error { return rename() },
	}
	return w.run(context.Background())
}

// runOutOfSpace is a transaction that a full disk ends. It has written to some free pages, and not to its meta page.
func (s *cutStory) runOutOfSpace() error {
	s.fullDisks++
	f, err := os.OpenFile(s.logPath(), os.O_RDWR, 0)
	must(s.t, err)
	defer f.Close()
	file := &boltFile{f: f, size: math.MaxInt64}
	if err := file.checkPages(); err != nil {
		return fmt.Errorf("%w: %w", errRefused, err)
	}
	err = s.log.backend.(*oneSyncBolt).commit(func() error {
		rng := rand.New(rand.NewPCG(s.rng.Uint64(), 0))
		for page, isUsed := range file.usedPages {
			if page > 1 && !isUsed && rng.IntN(2) == 0 {
				_, err := f.WriteAt(bytes.Repeat([]byte{byte(rng.Uint32())}, file.pageSize), int64(page*file.pageSize))
				must(s.t, err)
			}
		}
		return syscall.ENOSPC
	})
	if err = s.log.writeError("append to the log", err); !errors.Is(err, store.ErrDiskFull) {
		return err
	}
	return nil
}

func (s *cutStory) append() error {
	next := uint64(1)
	if entries := s.acknowledged.entries; len(entries) > 0 {
		next = entries[len(entries)-1].Index + 1
	}
	batch := make([]*raft.Log, 1+s.rng.IntN([]int{1, 1, 4, min(200, 150_000/s.largest)}[s.rng.IntN(4)]))
	for i := range batch {
		data := make([]byte, s.rng.IntN(s.largest))
		_, _ = rand.NewChaCha8([32]byte{byte(s.rng.Uint32()), byte(s.rng.Uint32())}).Read(data)
		batch[i] = &raft.Log{Index: next + uint64(i), Term: s.acknowledged.settings[keyTerm], Data: data}
	}
	s.attempted.entries = slices.Concat(s.acknowledged.entries, batch)
	return s.log.StoreLogs(batch)
}

// TestPowerCutsOfTheLog: whichever unsynced sectors a power cut keeps, the log has all that was acknowledged, and the
// write that was under way is whole or absent. A seed repeats the choices, but Bolt picks its free pages at random.
func TestPowerCutsOfTheLog(t *testing.T) {
	t.Parallel()
	counts, err := cutPowerOften(t, *logCuts, startOnFailingDisk, func(err error) bool { return err != nil })
	must(t, err)
	t.Logf("%+v", counts)
	if counts.dropped == 0 || counts.keptUnacknowledged == 0 || counts.cutsInStarts == 0 || counts.diskFailures == 0 || counts.fullDisks == 0 {
		t.Error("a kind of cut is missing")
	}
}

// syncAfterCommit is Bolt with one sync after each transaction, and nothing else.
type syncAfterCommit struct {
	raftStore
	sync func() error
}

func (b syncAfterCommit) StoreLogs(logs []*raft.Log) error {
	return errors.Join(b.raftStore.StoreLogs(logs), b.sync())
}

func (b syncAfterCommit) DeleteRange(from, to uint64) error {
	return errors.Join(b.raftStore.DeleteRange(from, to), b.sync())
}

func (b syncAfterCommit) Set(key, val []byte) error {
	return errors.Join(b.raftStore.Set(key, val), b.sync())
}

// TestPowerCutsControlWithoutSums: the cuts must find both faults of a log that only syncs after Bolt's commit.
func TestPowerCutsControlWithoutSums(t *testing.T) {
	t.Parallel()
	start := func(s *cutStory) (*LogStore, logModel, error) {
		s.cfg.NoSync = true
		s.compare()
		s.sync()
		log, m, err := startLog(s.cfg)
		if err == nil {
			s.compare()
			s.sync()
			log.backend = syncAfterCommit{log.backend, s.wrap(nil).Sync}
		}
		return log, m, err
	}
	hasBoth := func(err error) bool { return errors.Is(err, errRefused) && errors.Is(err, errSilentlyWrong) }
	counts, err := cutPowerOften(t, 20_000, start, hasBoth)
	if !hasBoth(err) {
		t.Fatalf("the control passed: this test proves nothing (%v)", err)
	}
	t.Logf("caught within %d cuts", counts.cuts)
}

// unsyncedFile ignores syncs.
type unsyncedFile struct{ syncedFile }

func (unsyncedFile) Sync() error { return nil }

// TestPowerCutsControlInStart: the cuts must find the fault of a start that opens the file before it has synced it.
func TestPowerCutsControlInStart(t *testing.T) {
	t.Parallel()
	start := func(s *cutStory) (*LogStore, logModel, error) {
		s.cfg.wrapLogFile = func(f syncedFile) syncedFile {
			if _, isOpenInBolt := f.(syncedByBolt); isOpenInBolt {
				return s.wrap(f)
			}
			return unsyncedFile{s.wrap(f)}
		}
		return startWithOneSync(s)
	}
	mustBeCaught(t, start)
}

// echolessFile ignores writes that change nothing.
type echolessFile struct{ syncedFile }

func (f echolessFile) WriteAt(p []byte, at int64) (int, error) {
	have := make([]byte, len(p))
	if _, err := f.ReadAt(have, at); err == nil && bytes.Equal(have, p) {
		return len(p), nil
	}
	return f.syncedFile.WriteAt(p, at)
}

// TestPowerCutsControlAfterFailure: the cuts must find the fault of a start that trusts the cache after a failed sync.
func TestPowerCutsControlAfterFailure(t *testing.T) {
	t.Parallel()
	mustBeCaught(t, func(s *cutStory) (*LogStore, logModel, error) {
		s.cfg.wrapLogFile = func(f syncedFile) syncedFile { return echolessFile{s.wrap(f)} }
		return startOnFailingDisk(s)
	})
}

func mustBeCaught(t *testing.T, start func(*cutStory) (*LogStore, logModel, error)) {
	t.Helper()
	isCaught := func(err error) bool { return errors.Is(err, errRefused) || errors.Is(err, errSilentlyWrong) }
	counts, err := cutPowerOften(t, 20_000, start, isCaught)
	if !isCaught(err) {
		t.Fatalf("the control passed: this test proves nothing (%v)", err)
	}
	t.Logf("caught within %d cuts", counts.cuts)
}
