package storage

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/disk"
)

// snapshotsKept is 2, so that a damaged snapshot loses nothing: the log reaches back to the
// older one. A tight disk keeps only the newest.
const snapshotsKept = 2

const (
	snapshotMagic   = "CHRSNAP1"
	snapshotDir     = disk.SnapshotDir
	snapshotTemp    = ".tmp"
	snapshotContent = "state.bin"
)

// snapshotStore is Raft's file snapshot store, with a header before the content of each snapshot.
// Raft keeps index and term in a JSON file without a checksum, where a flipped digit would make
// it skip entries silently. The header repeats them with a checksum, and a snapshot whose header
// and JSON file differ is not listed. The header also says which log the snapshot belongs to.
type snapshotStore struct {
	files           *raft.FileSnapshotStore
	guard           *disk.Guard // nil until the directory is open
	entries         *LogStore   // nil until then, too
	hidden          []string    // strays that a start has yet to move
	dir             string
	log             *slog.Logger
	logID           string // of the log in raft.db; "" while that is unknown
	onSnapshotTaken func(*raft.SnapshotMeta)

	creating sync.Mutex // held from before a snapshot has a folder until sinks has it
	sinks    sync.Map   // the IDs of the snapshots that are being written

	listing sync.RWMutex // no snapshot disappears while List reads it

	readers *snapshotReaders // nil where open files can be removed
}

// openSnapshots opens the snapshots of a directory, and removes those that are not complete.
func openSnapshots(dir string, log *slog.Logger, raftLog hclog.Logger) (*snapshotStore, error) {
	const retainAll = math.MaxInt // this package removes old snapshots itself, because Raft's removal is not crash-safe
	_, others, _ := disk.List(dir, snapshotDir)
	files, err := raft.NewFileSnapshotStoreWithLogger(dir, retainAll, withoutWarnings{raftLog})
	if err != nil {
		return nil, err
	}
	s := &snapshotStore{files: files, dir: filepath.Join(dir, snapshotDir), log: log, onSnapshotTaken: func(*raft.SnapshotMeta) {}}
	if runtime.GOOS == "windows" {
		s.readers = &snapshotReaders{}
	}
	if len(others) == 0 { // else the folder is shared, and Create protects each snapshot
		if err := os.Chmod(s.dir, 0o700); err != nil {
			return nil, err
		}
	}
	return s, errors.Join(s.removeUnfinished(), disk.SyncDir(dir))
}

// withoutWarnings is the logger of Raft's store of snapshots, which warns of each folder that is no snapshot.
type withoutWarnings struct{ hclog.Logger }

func (withoutWarnings) Warn(string, ...any) {}

// removeUnfinished removes the snapshots that nobody writes any more, or that were not removed whole: those of an earlier
// process, and those that failed for lack of descriptors. Raft does not.
func (s *snapshotStore) removeUnfinished() error {
	names, err := s.allNames()
	for _, name := range names {
		id, isUnfinished := strings.CutSuffix(name, snapshotTemp)
		if _, isWritten := s.sinks.Load(id); isUnfinished && !isWritten {
			err = errors.Join(err, disk.RemoveAll(filepath.Join(s.dir, name)))
		}
	}
	return err
}

// listAll returns the complete snapshots that have a readable description, newest first. Raft's own list has each
// folder with a file meta.json.
func (s *snapshotStore) listAll() (all []*raft.SnapshotMeta, err error) {
	names, err := s.allNames()
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join(s.dir, name, "meta.json"))
		if disk.LacksDescriptors(err) {
			return nil, err
		}
		m := &raft.SnapshotMeta{}
		if json.NewDecoder(bytes.NewReader(text)).Decode(m) == nil && m.ID == name {
			all = append(all, m)
		}
	}
	slices.SortFunc(all, func(a, b *raft.SnapshotMeta) int {
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index), cmp.Compare(b.ID, a.ID))
	})
	return all, err
}

// takenAt returns when a snapshot was begun, which its name says. It is 1970 for a snapshot in memory.
func takenAt(m *raft.SnapshotMeta) time.Time {
	_, at := parseSnapshotName(m.ID)
	return at
}

// parseSnapshotName returns the last entry of a snapshot, and when it was begun.
func parseSnapshotName(name string) (last Position, takenAt time.Time) {
	var millisecond int64
	_, _ = fmt.Sscanf(name, "%d-%d-%d", &last.Term, &last.Index, &millisecond)
	return last, time.UnixMilli(millisecond)
}

// listKept returns the newest snapshotsKept snapshots, newest first.
func (s *snapshotStore) listKept() ([]*raft.SnapshotMeta, error) {
	all, err := s.listAll()
	return all[:min(len(all), snapshotsKept)], err
}

// syncAndRemoveOld makes the folder of a new snapshot durable, and removes all but the newest snapshots,
// by term and index. It fails if that removes the new one itself, so that Raft does not shorten the log
// for a snapshot that is gone.
func (s *snapshotStore) syncAndRemoveOld(id string) error {
	path := filepath.Join(s.dir, id)
	if err := disk.SyncDir(path); err != nil {
		return err
	}
	if err := s.removeOld(); err != nil {
		return err
	}
	if _, err := os.Stat(path); err != nil {
		return fmt.Errorf("snapshot %s is not among the newest ones: %w", id, err)
	}
	return nil
}

// removeOld removes all but the newest snapshots. Raft would remove them file by file, and after a
// crash the rest would stay forever and look like damage.
func (s *snapshotStore) removeOld() error { return s.keepNewest(snapshotsKept) }

func (s *snapshotStore) keepNewest(count int) error {
	var paths []string
	err := disk.WhileHeld(func() error {
		renamed, err := s.renameOld(count)
		paths = append(paths, renamed...)
		return err
	})
	for _, path := range paths {
		err = errors.Join(err, disk.RemoveAll(path))
	}
	return err
}

// renameOld gives old snapshots the names of unfinished ones, and returns their new paths. If the
// process ends while it removes them, the next start removes the rest. One that cannot be removed
// because it is open stays until the next snapshot.
func (s *snapshotStore) renameOld(kept int) (paths []string, err error) {
	s.listing.Lock()
	defer s.listing.Unlock()
	all, err := s.listAll()
	if err != nil || len(all) <= kept {
		return nil, err
	}
	for _, m := range all[kept:] {
		if s.readers.has(m.ID) {
			continue
		}
		path := filepath.Join(s.dir, m.ID)
		if err := os.Rename(path, path+snapshotTemp); err != nil {
			return paths, err
		}
		paths = append(paths, path+snapshotTemp)
	}
	return paths, nil
}

// Create begins a snapshot for Raft (raft.SnapshotStore). It writes a header first, with a checksum
// and the ID of the log that the snapshot belongs to.
func (s *snapshotStore) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration,
	ci uint64, t raft.Transport) (raft.SnapshotSink, error) {
	s.creating.Lock()
	defer s.creating.Unlock()
	_ = s.removeUnfinished() // the next snapshot tries again
	sink, err := s.files.Create(v, index, term, c, ci, t)
	if err != nil {
		return nil, errors.Join(err, s.removeUnfinished())
	}
	// Snapshots contain secrets of webhooks, and Raft makes them readable for everybody.
	folder := filepath.Join(s.dir, sink.ID()+snapshotTemp)
	err = os.Chmod(folder, 0o700)
	if err == nil && s.entries != nil {
		err = s.entries.writeStamp(folder, Position{Term: term, Index: index})
	}
	if err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	h := newHeader(s.logID, &raft.SnapshotMeta{Version: v, Index: index, Term: term, Configuration: c, ConfigurationIndex: ci})
	if _, err := sink.Write(h.encode()); err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	s.sinks.Store(sink.ID(), nil)
	return &snapshotSink{SnapshotSink: sink, store: s}, nil
}

// create begins a snapshot while the directory is repaired, before Raft runs.
func (s *snapshotStore) create(index, term uint64, c raft.Configuration) (raft.SnapshotSink, error) {
	const version, configurationIndex = 1, 1
	_, encoder := raft.NewInmemTransport("") // Raft needs a transport to encode addresses
	return s.Create(version, index, term, c, configurationIndex, encoder)
}

type snapshotSink struct {
	raft.SnapshotSink
	store   *snapshotStore
	allowed int64 // bytes until the next check of the free space
}

// Cancel gives a snapshot up (raft.SnapshotSink).
func (s *snapshotSink) Cancel() error {
	defer s.store.sinks.Delete(s.ID())
	return s.SnapshotSink.Cancel()
}

// Close completes a snapshot (raft.SnapshotSink), and removes old ones. Raft syncs the files and
// snapshots/, but not the snapshot's own folder. That must be durable too before the log is
// shortened.
func (s *snapshotSink) Close() error {
	defer s.store.sinks.Delete(s.ID())
	err := s.SnapshotSink.Close()
	if rename := (*os.LinkError)(nil); errors.As(err, &rename) && disk.IsHeld(err) { // on Windows, that is Raft's last step
		err = disk.Rename(rename.Old, rename.New)
	}
	if err != nil {
		return err
	}
	if err := s.store.syncAndRemoveOld(s.ID()); err != nil {
		return err
	}
	kept, err := s.store.listKept()
	if len(kept) > 0 {
		err = s.store.invalidateIfEmpty(kept[0])
		s.store.onSnapshotTaken(kept[0])
		_ = s.store.makeRoom(kept[0].Size) // for the next copy: one that the leader has sent becomes a state at once
	}
	return err
}

// List returns the usable snapshots, newest first (raft.SnapshotStore). It leaves out those with a
// damaged header, and those that belong to another log.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	s.listing.RLock()
	defer s.listing.RUnlock()
	all, err := s.listKept()
	if err != nil {
		return nil, err
	}
	var good []*raft.SnapshotMeta
	for _, m := range all {
		logID, err := s.logIDOf(m)
		if disk.LacksDescriptors(err) {
			return nil, err
		}
		if err == nil && s.logID != "" && logID != s.logID {
			err = fmt.Errorf("belongs to log %q, not %q", logID, s.logID)
		}
		if err != nil {
			s.log.Warn("chronos: ignoring a snapshot that cannot be used", "path", m.ID, "error", err,
				"advice", "check whether the disk is full or failing")
			continue
		}
		good = append(good, m)
	}
	// A recovery from a lost majority copies a snapshot with other members, under the same term and
	// index. The copy must come first, and has the higher epoch number, which counts these recoveries.
	slices.SortStableFunc(good, func(a, b *raft.SnapshotMeta) int {
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index),
			cmp.Compare(EpochOf(b.Configuration).Number(), EpochOf(a.Configuration).Number()))
	})
	return good, nil
}

// isOfOtherLog reports whether a snapshot has an intact header that names another log.
func (s *snapshotStore) isOfOtherLog(id string) bool {
	all, err := s.listKept()
	if err != nil || s.logID == "" {
		return false
	}
	for _, m := range all {
		if m.ID == id {
			logID, err := s.logIDOf(m)
			return err == nil && logID != s.logID
		}
	}
	return false
}

// logIDOf returns the ID of the log that a snapshot belongs to.
func (s *snapshotStore) logIDOf(m *raft.SnapshotMeta) (string, error) {
	f, err := os.Open(s.contentPath(m))
	if err != nil {
		return "", err
	}
	defer f.Close()
	h, _, err := readHeader(f, m)
	return h.logID, err
}

// Open opens a snapshot for reading (raft.SnapshotStore), after its header. It verifies the whole
// content before it returns.
func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.listing.RLock() // renameOld has either moved the snapshot, or sees this reader
	release := s.readers.add(id)
	s.listing.RUnlock()
	meta, r, err := s.files.Open(id)
	if err != nil {
		release()
		return nil, nil, err
	}
	c := content{r, meta.Index, release}
	_, n, err := readHeader(c, meta)
	if err == nil && meta.Size == int64(n) {
		err = errEmptySnapshot
	}
	if err != nil {
		return nil, nil, errors.Join(err, c.Close())
	}
	rest := *meta
	rest.Size -= int64(n)
	return &rest, c, nil
}

// content is the state in a snapshot, up to an entry.
type content struct {
	io.ReadCloser
	index   uint64
	release func()
}

// Close closes the file, after which the snapshot can be removed.
func (c content) Close() error {
	defer c.release()
	return c.ReadCloser.Close()
}

// SnapshotIndex returns the last entry of a snapshot that Raft passes to the state machine, so that this
// can refuse one older than its state. ok is false if r does not come from a snapshot store of this
// package.
func SnapshotIndex(r io.ReadCloser) (index uint64, ok bool) {
	if w, wraps := r.(raft.ReadCloserWrapper); wraps {
		r = w.WrappedReadCloser()
	}
	c, ok := r.(content)
	return c.index, ok
}

// verify reads a whole snapshot and returns an error if it is damaged.
func (s *snapshotStore) verify(id string) error {
	_, r, err := s.Open(id)
	if err != nil {
		return err
	}
	return r.Close()
}

// oldest returns the last entry of the oldest snapshot, up to which the log may be deleted. With fewer
// than two snapshots it returns 0: if the only one is damaged, only the whole log can rebuild the state.
func (s *snapshotStore) oldest() uint64 {
	all, err := s.List()
	if err != nil || len(all) < snapshotsKept {
		return 0
	}
	return all[len(all)-1].Index
}

// errOldSnapshot means that renameOld has had to leave a snapshot.
var errOldSnapshot = errors.New("an old snapshot was in use, and is not removed yet")

// checkOldRemoved returns errOldSnapshot if there are more than snapshotsKept snapshots.
func (s *snapshotStore) checkOldRemoved() error {
	s.listing.RLock()
	defer s.listing.RUnlock()
	all, err := s.listAll()
	if len(all) > snapshotsKept {
		return errOldSnapshot
	}
	return err
}

// allNames lists all snapshots, also damaged ones.
func (s *snapshotStore) allNames() ([]string, error) {
	names, _, err := disk.List(filepath.Dir(s.dir), snapshotDir)
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(s.hidden, name) }), err
}

// snapshotHeader precedes the content of a snapshot. It names the log that the snapshot belongs
// to and repeats meta.json, with a checksum.
type snapshotHeader struct {
	logID string
	body  []byte // everything but magic, length and checksum
}

const headerLimit = 1 << 20

// newHeader returns the header of a snapshot: the ID of its log, and a copy of Raft's metadata, which
// has no checksum of its own.
func newHeader(logID string, m *raft.SnapshotMeta) snapshotHeader {
	b := []byte{byte(m.Version)}
	b = binary.BigEndian.AppendUint64(b, m.Index)
	b = binary.BigEndian.AppendUint64(b, m.Term)
	b = binary.BigEndian.AppendUint64(b, m.ConfigurationIndex)
	b = append(b, byte(len(logID)))
	b = append(b, logID...)
	return snapshotHeader{logID: logID, body: append(b, raft.EncodeConfiguration(m.Configuration)...)}
}

// encode returns the header as it is on disk: magic, length, body, and the CRC32C of these.
func (h snapshotHeader) encode() []byte {
	b := []byte(snapshotMagic)
	b = binary.BigEndian.AppendUint32(b, uint32(len(h.body)))
	b = append(b, h.body...)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// readHeader reads the header that Chronos puts before a snapshot's content: magic, length, body and
// checksum. The body has the log's ID and a copy of Raft's meta.json. That file has no checksum, so a
// comparison with the copy reveals its damage. size is the header's length in bytes.
func readHeader(r io.Reader, meta *raft.SnapshotMeta) (h snapshotHeader, size int, err error) {
	head := make([]byte, len(snapshotMagic)+4)
	if _, err := io.ReadFull(r, head); err != nil {
		return h, 0, fmt.Errorf("snapshot header: %w", err)
	}
	bodySize := binary.BigEndian.Uint32(head[len(snapshotMagic):])
	if string(head[:len(snapshotMagic)]) != snapshotMagic || bodySize > headerLimit {
		return h, 0, errors.New("no snapshot header")
	}
	rest := make([]byte, bodySize+checksumSize)
	if _, err := io.ReadFull(r, rest); err != nil {
		return h, 0, fmt.Errorf("snapshot header: %w", err)
	}
	h.body = rest[:bodySize]
	checksumMatches := bytes.Equal(h.encode(), append(head, rest...)) // encode computes the checksum
	logID, ok := parseLogID(h.body)
	if !checksumMatches || !ok {
		return h, 0, errors.New("snapshot header is damaged")
	}
	h.logID = logID
	if !bytes.Equal(newHeader(h.logID, meta).body, h.body) {
		return h, 0, errors.New("snapshot header and meta.json differ")
	}
	return h, len(head) + len(rest), nil
}

// parseLogID returns the log ID in the body of a snapshot header, where it follows one byte for its
// length. ok is false if the body is too short.
func parseLogID(body []byte) (logID string, ok bool) {
	const lengthAt = 1 + 8 + 8 + 8 // after version, index, term and index of the configuration
	if len(body) <= lengthAt {
		return "", false
	}
	length := int(body[lengthAt])
	rest := body[lengthAt+1:]
	if len(rest) < length {
		return "", false
	}
	return string(rest[:length]), true
}
