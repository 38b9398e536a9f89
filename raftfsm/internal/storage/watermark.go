package storage

import (
	"encoding/binary"
	"hash/crc32"
	"io"
	"math"
	"os"
	"path/filepath"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store"
)

// watermark records which entries raft.db has acknowledged: the number of Bolt's newest transaction
// that stored entries, and the last of these entries. It is a small file next to raft.db,
// overwritten in place and never synced.
//
// Bolt has two meta pages. If the newer one is damaged, Bolt silently uses the older one, and the
// entries that were acknowledged last are lost. The state cannot show that, because Badger receives
// commits later. The watermark does. It also tells a damaged append from one that a power cut has torn.
//
// It never stops a node that has lost nothing:
//
//   - Bolt counts its transactions, and every write is one. That includes writes with which Raft
//     shortens the log: for a new leader, after a snapshot, or in a quorum recovery. So if
//     raft.db has a lower count than the watermark, it has lost something that was synced.
//   - It is written after the sync, one write at a time (LogStore.write), so it is about
//     a transaction that is on disk. If it is older, torn or missing, it shows fewer losses, or
//     none.
//   - It belongs to one log of one node, and is removed before a new raft.db is made.
//   - If the state or a snapshot has the lost entries, the node continues with these.
//   - AcceptLostWrites ignores it, and so does the copy of a running directory (liveCopy).
type watermark struct {
	path   string
	owner  []byte   // log and node; part of the checksum
	raftDB *os.File // read for the ID of its newest transaction
	file   *os.File // nil until the first write
}

const (
	watermarkName = "raft.last"
	watermarkSize = 20 // transaction, entry, checksum

	unreachableTxID = math.MaxUint64
)

// newWatermark returns the watermark of raft.db: a small file that names the newest stored entry, so
// that a start notices lost entries. The first call of set creates the file.
func newWatermark(dir, logID, nodeID string) (*watermark, error) {
	raftDB, err := os.Open(filepath.Join(dir, logName)) // set reads from it which transaction has stored the entry
	if err != nil {
		return nil, err
	}
	w := watermarkOf(dir, logID, nodeID)
	w.raftDB = raftDB
	return w, nil
}

// watermarkOf returns a watermark that can only be read.
func watermarkOf(dir, logID, nodeID string) *watermark {
	return &watermark{path: filepath.Join(dir, watermarkName), owner: []byte(logID + "\x00" + nodeID)}
}

func (w *watermark) close() {
	_ = w.raftDB.Close()
	if w.file != nil {
		_ = w.file.Close()
	}
}

// newestTransaction returns the number of the newest transaction in a Bolt file.
func newestTransaction(log io.ReaderAt) (uint64, error) {
	h, err := (&boltFile{f: log}).newestMeta()
	return h.txid, err
}

// detectAndRecordLoss returns the last entry that raft.db has lost, 0 if none. After damage, Bolt silently
// goes back one transaction. If the watermark file names transaction 8 with entry 50, that entry is lost in two cases:
// raft.db is at transaction 7, or it is at transaction 8 and ends before entry 50, because the disk lacks one of its pages.
func (w *watermark) detectAndRecordLoss(foundTxID, foundIndex uint64) (lostIndex uint64, err error) {
	appendTxID, appendedIndex, ok := w.read()
	if !ok || foundTxID > appendTxID || (foundTxID == appendTxID && foundIndex >= appendedIndex) {
		return 0, nil
	}
	// Each opening of raft.db raises its transaction ID, which would hide the loss from the next start.
	return appendedIndex, store.WriteDurably(w.path, w.encode(unreachableTxID, appendedIndex))
}

// lastEntryAtMost returns an entry beyond which raft.db did not reach after a transaction, 0 if that is not known.
// It is for a watermark that was copied later than raft.db: each append in between has added at least one entry.
func (w *watermark) lastEntryAtMost(txID uint64) uint64 {
	laterTxID, index, _ := w.read()
	if laterTxID <= txID || laterTxID == unreachableTxID {
		return index
	}
	return index - min(laterTxID-txID, index)
}

// read returns the content of the watermark file: the ID of a Bolt transaction, and the last log entry
// that it stored. ok is false if the file is missing or damaged.
func (w *watermark) read() (txID, lastIndex uint64, ok bool) {
	b, err := os.ReadFile(w.path)
	if err != nil || len(b) != watermarkSize || binary.BigEndian.Uint32(b[16:]) != w.sum(b) {
		return 0, 0, false
	}
	return binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), true
}

// set writes Bolt's newest transaction number and the last stored entry to the watermark file. If a later
// start finds a lower number in raft.db, entries were lost. set ignores errors, because they only weaken
// that check.
func (w *watermark) set(lastIndex uint64) {
	txID, err := newestTransaction(w.raftDB)
	if err != nil {
		return
	}
	if w.file == nil {
		if w.file, err = os.OpenFile(w.path, os.O_CREATE|os.O_WRONLY, 0o600); err != nil {
			w.file = nil
			return
		}
	}
	_, _ = w.file.WriteAt(w.encode(txID, lastIndex), 0)
}

// encode returns the content of the watermark file: the number of a Bolt transaction, the last log
// entry that it stored, and a checksum.
func (w *watermark) encode(transaction, last uint64) []byte {
	b := make([]byte, watermarkSize)
	binary.BigEndian.PutUint64(b, transaction)
	binary.BigEndian.PutUint64(b[8:], last)
	binary.BigEndian.PutUint32(b[16:], w.sum(b))
	return b
}

// sum returns the checksum of the two numbers in an encoded watermark. It includes the IDs of log and
// node, so the file of another node does not match.
func (w *watermark) sum(b []byte) uint32 {
	return crc32.Update(crc32.Checksum(b[:16], castagnoli), castagnoli, w.owner)
}

// removeWatermark removes the watermark file, if there is one. A new raft.db counts its
// transactions from the beginning, so the old watermark would report lost entries.
func removeWatermark(dir string) error {
	err := disk.Remove(filepath.Join(dir, watermarkName))
	if os.IsNotExist(err) {
		return nil
	}
	return err
}
