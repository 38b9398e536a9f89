package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/chronos-go/chronos/internal/disk"
)

// raft.db, and the settings in it besides Raft's own.
const (
	logName   = "raft.db"
	keyLogID  = "ChronosLogID"
	keyNodeID = "ChronosNodeID"
	keyTerm   = "CurrentTerm" // Raft's
)

// openBolt opens or creates a Bolt file. An existing one must have passed checkBoltFile.
func openBolt(path string, noSync bool) (*raftboltdb.BoltStore, error) {
	return openBoltThrough(os.OpenFile, path, noSync)
}

// openBoltOn hands an open file to Bolt, which does not sync it.
func openBoltOn(f *os.File) (*raftboltdb.BoltStore, error) {
	return openBoltThrough(func(string, int, fs.FileMode) (*os.File, error) { return f, nil }, f.Name(), true)
}

func openBoltThrough(openFile func(string, int, fs.FileMode) (*os.File, error), path string, noSync bool) (*raftboltdb.BoltStore, error) {
	o := &bbolt.Options{
		OpenFile:        openFile,
		Timeout:         2 * time.Second, // without it, Bolt waits for a locked file indefinitely
		NoFreelistSync:  true,
		FreelistType:    bbolt.FreelistMapType,
		NoSync:          noSync,
		NoStatistics:    true,
		InitialMmapSize: 256 << 10, // Bolt grows the file to the size of its mapping
	}
	var b *raftboltdb.BoltStore
	err := PanicsAsErrors(func() (err error) {
		b, err = raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: o, NoSync: noSync})
		return err
	})
	return b, err
}

// logDraft makes a complete raft.db under another name. rename puts it in place when all
// other files are ready, so that a directory with a raft.db is complete.
type logDraft struct {
	dir    string
	logID  string
	nodeID string
	term   uint64
	noSync bool
	// firstMembers becomes entry 1 of a new cluster's log. If it is nil, the log is empty.
	firstMembers *raft.Configuration
	// fill, if it is not nil, writes the entries instead.
	fill func(*LogStore) error
}

// path returns the temporary name of the new log file.
func (c *logDraft) path() string { return filepath.Join(c.dir, logName+".new") }

// write makes the file of a new log under its temporary name, in place of one that a crash has left.
func (c *logDraft) write() (err error) {
	if err := disk.Remove(c.path()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	b, err := openBolt(c.path(), true) // one sync at the end is enough
	if err != nil {
		return err
	}
	l := newLogStore(b, c.path())
	defer func() { err = errors.Join(err, l.Close()) }()
	if err := c.writeTo(l); err != nil || c.noSync {
		return err
	}
	return b.Sync()
}

// writeTo writes the settings of a new log. For a new cluster, it also writes the members as entry 1.
func (c *logDraft) writeTo(l *LogStore) error {
	if err := l.Set([]byte(keyLogID), []byte(c.logID)); err != nil {
		return err
	}
	if err := l.Set([]byte(keyNodeID), []byte(c.nodeID)); err != nil {
		return err
	}
	if err := l.SetUint64([]byte(keyTerm), c.term); err != nil {
		return err
	}
	if c.fill != nil {
		return c.fill(l)
	}
	if c.firstMembers == nil {
		return nil
	}
	return l.StoreLog(&raft.Log{
		Index: 1, Term: c.term, Type: raft.LogConfiguration,
		Data: raft.EncodeConfiguration(*c.firstMembers),
	})
}

// rename makes the new file the directory's raft.db, durably. It first removes the watermark, the
// file that says how far the old log reached. Otherwise the new log would seem to have lost entries.
func (c *logDraft) rename() error {
	for _, step := range c.renameSteps() {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// renameSteps returns the steps of rename. One that has failed may be repeated.
func (c *logDraft) renameSteps() []func() error {
	sync := func() error { return disk.SyncDir(c.dir) }
	return []func() error{
		func() error { return removeWatermark(c.dir) },
		sync,
		func() error { return disk.Rename(c.path(), filepath.Join(c.dir, logName)) },
		sync,
	}
}

// openLog reads and opens raft.db. The error is fs.ErrNotExist if there is none, and a DamageError
// if it cannot be used.
func openLog(cfg *Config) (*LogStore, *logContents, error) {
	contents, err := readLog(filepath.Join(cfg.Dir, logName))
	if err != nil {
		return nil, nil, err
	}
	l, err := contents.open(cfg)
	return l, contents, err
}

// open opens the raft.db that c was read from.
func (c *logContents) open(cfg *Config) (*LogStore, error) {
	path := filepath.Join(cfg.Dir, logName)
	found, err := newestMetaIn(path) // now, because opening adds a transaction
	if err != nil {
		return nil, err
	}
	l := newLogStore(nil, path)
	l.boltTxIDBeforeOpen = found.txid
	l.settings = c.names.settings
	l.wrapFile = cfg.wrapLogFile
	switch {
	case cfg.NoSync:
		l.syncs = noSyncs
	case found.hasSum:
		l.syncs = oneSync
	default:
		l.syncs = twoSyncs
	}
	if err := l.openBackend(); err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	return l, nil
}

// syncsPerAppend says how a log reaches the disk.
type syncsPerAppend uint8

const (
	noSyncs  syncsPerAppend = iota
	oneSync                 // see oneSyncBolt
	twoSyncs                // as Bolt does it
)

// openBackend opens raft.db.
func (s *LogStore) openBackend() (err error) {
	var b interface {
		raftStore
		io.Closer
	}
	if s.syncs == oneSync {
		b, err = openWithOneSync(s.path, s.wrapFile)
	} else {
		b, err = openBolt(s.path, s.syncs == noSyncs)
	}
	if err == nil {
		s.backend = b
		s.file = b
	}
	return err
}

// newestMetaIn returns the newest meta page of a Bolt file that is not open.
func newestMetaIn(path string) (boltHeader, error) {
	f, err := os.Open(path)
	if err != nil {
		return boltHeader{}, err
	}
	defer f.Close()
	return (&boltFile{f: f}).newestMeta()
}

// identity reads to which log and to which node the file belongs. It also checks that Raft's term is
// readable, because every intact log has one.
func (s *LogStore) identity() (logID, nodeID string, err error) {
	damaged := func(key string, err error) error {
		return &DamageError{Path: s.path, Reason: key + ": " + err.Error(), Remedy: remedyNoLog}
	}
	log, err := s.Get([]byte(keyLogID))
	if err != nil {
		return "", "", damaged(keyLogID, err)
	}
	node, err := s.Get([]byte(keyNodeID))
	if err != nil {
		return "", "", damaged(keyNodeID, err)
	}
	if _, err := s.GetUint64([]byte(keyTerm)); err != nil {
		return "", "", damaged(keyTerm, err)
	}
	return string(log), string(node), nil
}

// logContents is what a start must know about the entries and settings of raft.db.
type logContents struct {
	extent  logExtent
	members []*raft.Log // the intact entries that list the members, in order
	sizes   []int32     // of the intact entries, in order
	names   *boltNames
}

// readLog checks the pages and the entries of raft.db, in one pass. It parses the file itself, because Bolt is slow,
// and trusts its pages. The error is fs.ErrNotExist if there is no file, and a DamageError if the file is damaged.
func readLog(path string) (*logContents, error) { return visitLog(path, func(*raft.Log) {}) }

// visitLog is readLog, and also shows each intact entry to a function, which must not keep it.
func visitLog(path string, visit func(*raft.Log)) (*logContents, error) {
	c := &logContents{}
	decode := newEntryDecoder()
	var err error
	c.names, err = readBoltFile(path, func(key, value []byte) {
		index := binary.BigEndian.Uint64(key)
		c.extent.extendTo(index)
		entry, err := decode(value)
		if err == nil {
			err = checkPosition(entry, index, c.extent.term)
		}
		if err != nil {
			c.extent.intactFrom = index + 1
			c.extent.damage = fmt.Sprintf("entry %d: %v", index, err)
			return
		}
		visit(entry)
		c.extent.term = entry.Term
		c.sizes = append(c.sizes, int32(storedSize(entry)))
		if entry.Type == raft.LogConfiguration {
			c.members = append(c.members, &raft.Log{Index: index, Data: bytes.Clone(entry.Data)})
		}
	})
	if err == nil || errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || disk.LacksDescriptors(err) {
		return c, err
	}
	return nil, &DamageError{Path: path, Reason: err.Error(), Remedy: remedyNoLog}
}

// bytesAfter returns the size of the entries after an index.
func (c *logContents) bytesAfter(index uint64) (sum int64) {
	if index >= c.extent.last {
		return 0
	}
	count := min(c.extent.last-index, uint64(len(c.sizes)))
	for _, size := range c.sizes[len(c.sizes)-int(count):] {
		sum += int64(size)
	}
	return sum
}

// extendTo notes the next entry that was found in the log. After a gap, the log is intact only from there.
func (l *logExtent) extendTo(index uint64) {
	if l.first == 0 {
		l.first = index
		l.intactFrom = index
	} else if index != l.last+1 {
		l.intactFrom = index
		l.damage = fmt.Sprintf("entries %d to %d are missing", l.last+1, index-1)
	}
	l.last = index
}

// checkPosition returns an error if a log entry is stored under a wrong index, or if its term goes back.
func checkPosition(entry *raft.Log, storedAt, previousTerm uint64) error {
	switch {
	case entry.Index != storedAt:
		return fmt.Errorf("holds index %d", entry.Index)
	case entry.Term < previousTerm:
		return fmt.Errorf("term %d after term %d", entry.Term, previousTerm)
	}
	return nil
}

// newEntryDecoder returns a function that reads entries as raft-boltdb writes them. Each call reuses the
// memory of the entry before.
func newEntryDecoder() func([]byte) (*raft.Log, error) {
	var handle codec.MsgpackHandle
	dec := codec.NewDecoderBytes(nil, &handle)
	l := &raft.Log{}
	return func(value []byte) (_ *raft.Log, err error) {
		defer func() {
			if p := recover(); p != nil {
				err = fmt.Errorf("unreadable: %v", p)
			}
		}()
		*l = raft.Log{Data: l.Data[:0]}
		dec.ResetBytes(value)
		if err := dec.Decode(l); err != nil {
			return nil, err
		}
		return l, verifyAndRemoveChecksum(l)
	}
}

// hasCommand reports whether entries from..to contain a command, or cannot be read. If not, they are all
// Raft's own, and a state that lacks them has missed no write.
func (s *LogStore) hasCommand(from, to uint64) bool {
	for i := from; i <= to; i++ {
		var l raft.Log
		if err := s.GetLog(i, &l); err != nil || l.Type == raft.LogCommand {
			return true
		}
	}
	return false
}

// PanicsAsErrors runs a function that reads files that may be damaged. Panics and faults on a
// memory map become errors, if they happen in the function's own goroutine.
func PanicsAsErrors(fn func() error) error {
	done := make(chan error, 1)
	go func() {
		err := errors.New("ended without a result")
		defer func() {
			if p := recover(); p != nil {
				err = fmt.Errorf("panicked: %v", p)
			}
			done <- err
		}()
		debug.SetPanicOnFault(true)
		err = fn()
	}()
	return <-done
}
