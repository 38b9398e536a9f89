// Package store keeps the state of one node: jobs and their versions, schedules, the ledger of
// executions, locks, and the due index. Only this package uses Badger. It knows nothing of Raft,
// clocks or cron.
//
// Programs use package chronos in place of this one. What it exports is for the other packages of
// Chronos.
//
// The Raft log and its snapshots have the full history. This package holds the state that follows
// from them, in a form that can be read fast, with the position in the log. So it may return
// ErrCorrupt whenever a check fails: the caller moves the state away with [Quarantine] and builds
// it again.
//
// # Writing
//
// All writes go through a [Tx]. It collects the changes of one or more log entries, reads its own
// writes, and commits everything at once with the applied index. There is one Tx at a time.
//
// A commit stays in memory, above Badger's tables, and all reads see it. The store writes many
// commits to Badger at once: when there are enough of them, after three seconds, with [Store.Flush]
// and with Close. So a record that is created and deleted between two flushes is never written, and
// no commit waits for Badger. The log makes a commit durable: the caller writes it there first, and
// keeps it there until a flush.
//
// Commit updates the number of records and a digest that does not depend on the order of writes.
// Two nodes at the same index have the same digest, or one of them is wrong.
//
// One Badger transaction takes at most [MaxCells] changed keys and [MaxBytes] bytes; [Tx.Size] returns how
// much is in a Tx. Larger flushes, which are most under load, are written in several transactions.
// First the flush goes to a redo file, and a marker in Badger names that file while Badger is
// incomplete. A start that finds the marker writes the file to Badger; a marker without its file is
// ErrCorrupt. A record has at most [MaxRecord] bytes; larger ones are refused with ErrTooBig.
//
// A large flush defers up to 16 MiB of new records of unfinished executions: they stay in the
// redo file and in memory, because most of them are deleted or rewritten before the next flush. That
// flush writes the rest of them. So does Close, and the store after three seconds without a commit.
// With less than 1 GiB of memory, it defers no items that wait in a line.
//
// The records of a backup take a shorter way: [Tx.Stage] keeps them in compressed blocks, and the commit after
// [Tx.Unpack] switches to a generation whose tables were written from these blocks. The blocks of
// [Store.IndexedBlocks] include the query index.
//
// # Reading
//
// [Store.View] provides a [Reader] of the state after one commit. Tx and Reader have typed methods such as Job,
// Execution and Due. Reads and commits do not wait for each other. A scan of a queue skips the deleted keys
// that earlier scans have passed (floor.go).
//
// # On disk
//
//	state/CURRENT        format and name of the live generation; replaced by rename
//	state/CLEAN          written by a clean stop: every file with size and hash
//	state/LOCK           locked while open
//	state/gen-NNNNNN/    Badger; APPLIED, the watermark; REDO and REDO2, the redo files; NNNNNN.values
//	reserve              deleted when the disk is full
//	quarantine/<time>/   state that was moved away, and WHY
//
// A value is an envelope of one byte version, a CRC32C of key and payload, and a protobuf message of
// record.proto. From format 7 on, large values are in value files, and Badger's tables point to them
// (large_values.go). Badger's own value log is empty.
//
// A snapshot is a stream of frames of at most 256 KiB, or one larger record. They are compressed
// with s2 and have a CRC32C each. Count and digest end the stream.
//
// From format 9 on, a large state has compressed tables, and snapshots that are packed like a backup (compression.go).
//
// # Guarantees
//
//   - What was flushed survives a kill and a power cut (SyncWrites, one sync for each Badger
//     transaction). A commit is there as a whole or not at all, and never without those before it.
//   - Every value that is read is checked against its checksum and key. Every snapshot is checked
//     against the digest while it is written, while it is read, and on disk before it becomes the
//     state.
//   - A start after a clean stop compares every file with CLEAN. Any other start checks every table
//     block by block, cuts the logs after their last complete entry, and compares the state with the
//     watermark. Each start also compares the digest: before Open returns, or in the background if the state is
//     large and its watermark vouches for it. It is compared again once a day, and after a read has met damage
//     (OnCorrupt). In a run with 7,500 flipped bits, truncations and removals in every kind of file, each
//     start had the right data or returned ErrCorrupt, and none panicked.
//   - State is never silently empty: a directory with state but without CURRENT is ErrCorrupt.
//   - Restore is atomic: a kill or an error at any moment leaves the old state or the new. The new state
//     equals the snapshot byte for byte, except for the log ID, which the store keeps if it has one.
//   - A newer format is refused with ErrFormat before anything is changed.
//   - On a full disk nothing is written, and Badger's background work pauses until there is free space.
//     Reads continue. Up to 64 MiB of commits stay in memory, because the Raft log has them. Beyond that a
//     commit returns ErrDiskFull, changes nothing, and may be called again.
//   - A compaction that cannot create all its tables, as for lack of file descriptors, changes nothing and is repeated.
//   - All goroutines of the store have ended when Close returns.
//
// # Caveats
//
//   - Close waits for open views, snapshots and the transaction. Calling it from within one of them
//     deadlocks.
//   - A start reads the whole directory before Open returns: about a second per gigabyte from a fast disk.
//   - Badger writes through memory maps, and a write that finds the disk full ends the process. The guard
//     keeps 384 MiB free on a volume of 8 GiB or more, else 128 MiB, but at most half of what it can have. The
//     larger margin is for huge states. With the usual compactions, at full speed, Badger was measured
//     to write up to 72 MiB after the last commit. In a test, another process filled 20 volumes (tmpfs and
//     ext4, 256 MiB to 1 GiB) to the last block four times each, at once or a second after a bulk load had
//     been refused. The process survived on 19 of them and continued once there was free space. Another
//     process that takes those 128 MiB while Badger's work is being paused can end it. Volumes below 256
//     MiB are too small. The guard does not see quotas that the file system does not report.
//   - Only Linux and Windows can allocate files in advance. Elsewhere, only the free space that the guard
//     keeps protects the process.
//   - A bit that flips in a table while it is open is found when its records are read. If it leads a
//     lookup past a record, only the digest shows it. Badger's own compaction may still panic on such a
//     table. If that is compressed, the compaction may drop records instead, which is reported after about a
//     second (OnCorrupt). Until then, reads miss them.
//   - The size of the memtable is part of the format: if Badger opens with a smaller one after a crash, it
//     ends the process.
//
// # Footprint
//
// Measured on two shared cores with go test -run Footprint -v ./store/ and go test -bench .
// ./store/. An open, idle store has 15 goroutines and a heap of 16 MiB. Most of that is a memtable,
// whose pages are resident once they are used: 2 MiB when empty, 9 MiB after 10,000 jobs. Open
// takes 10 to 15 ms after a clean stop and 10 to 40 ms for a new directory. Close takes 10 to 30
// ms.
//
// A commit takes 0.25 ms for one fire (6 keys), 3 ms for 100 fires and 28 ms for 1,000 fires. That
// is on a disk that syncs in about 0.15 ms. A view with one Get among 200,000 records takes 7 to 11
// us, the disk check 1.2 us. A snapshot writes 2.4 million records per second and takes 2 MiB, or
// 20 MiB for a million records with uncollected garbage. A restore writes Badger's tables itself, one of
// 4 MiB at a time; make restore-cost measures it.
package store
