package store

import (
	"bytes"
	"cmp"
	"errors"

	"github.com/chronos-go/chronos/store/internal/record"
)

// ExtendQueryIndex reads each record again, and rewrites a page for every few entries, on all nodes. So from feature
// level 6 on, the node that restores builds the whole index from the records that it sends, and sends it with them.
// An index in the backup itself is never used, so it cannot be forged.

// IndexedBlocks calls fn with blocks for [Tx.Stage] that have the records of [Reader.LoadableBlocks] and their
// complete query index. It sorts the index in a file in the directory of s, which must be a temporary store.
func (s *Store) IndexedBlocks(fn func(block []byte) error) error {
	const blocksAhead = 32 // enough to keep fn busy while the builder sorts a run
	return readAhead(blocksAhead, func(emit func([]byte) error) error { return s.indexedBlocks(sortMemory, emit) }, fn)
}

func (s *Store) indexedBlocks(runSize int, fn func(block []byte) error) error {
	out := &blockWriter{emit: fn}
	b := &indexBuilder{entries: externalSort{s: s, runSize: runSize}, out: out}
	err := s.View(func(r *Reader) error {
		r.InOrder()
		kindsBetween := func(low, high string) func() error {
			isWanted := func(prefix string) bool { return low < prefix && prefix < high && isStagedKind(prefix) }
			return func() error { return r.eachOfKinds(isWanted, b.pass) }
		}
		// Blocks are in the order of keys, and executions/ comes before all kinds of the index.
		steps := []func() error{
			kindsBetween("", prefixIndexes),
			func() error { return b.writeCounts(r) },
			kindsBetween(prefixIndexes, prefixNamed),
			b.writeEntries,
			kindsBetween(prefixOrder, "\xff"),
			out.endBlock,
		}
		for _, step := range steps {
			if err := step(); err != nil {
				return err
			}
		}
		return nil
	})
	return errors.Join(err, b.entries.close())
}

// isQueryIndexKind reports whether the query index has records with a prefix.
func isQueryIndexKind(prefix string) bool {
	return prefix == prefixIndexes || prefix == prefixNamed || prefix == prefixOrder
}

// indexBuilder writes the records of a backup, and builds their query index.
type indexBuilder struct {
	entries externalSort // keys of named/, and {inSet}{set}{entry}
	out     *blockWriter
	entry   []byte
	tallies tallies
}

// inSet is the first byte of a set's entry during the sort. Like order/, it sorts after the keys of named/.
const inSet = 'o'

// pass writes a record, and collects its entries if it is an execution.
func (b *indexBuilder) pass(key, value []byte) error {
	if err := b.out.add(key, value); err != nil || !bytes.HasPrefix(key, []byte(prefixExecutions)) {
		return err
	}
	x := indexedExecutionOf(key, value)
	if !x.exists {
		return nil
	}
	b.tallies.add(x.cell, 1)
	b.entry = x.appendEntry(append(b.entry[:0], inSet, byte(x.set)), key)
	err := b.entries.add(b.entry)
	for _, name := range x.appendNameKeys(nil, key) {
		err = cmp.Or(err, b.entries.add(name))
	}
	return err
}

// writeCounts collects the entries of all jobs, and writes indexes/kinds/ and indexes/queries.
func (b *indexBuilder) writeCounts(r *Reader) error {
	var counts jobCounts
	err := r.eachWithPrefix([]byte(prefixJobs), func(key, value []byte) error {
		id := key[len(prefixJobs):]
		schedule, err := r.value(scheduleKey(string(id)))
		if job := kindOfJob(key, value); job.kind != 0 {
			b.tallies.add(job.cell(), 1)
			b.entry = appendKindEntry(append(b.entry[:0], inSet, byte(setKinds)), job.kind, id)
			err = cmp.Or(err, b.entries.add(b.entry))
		}
		conditions := conditionsOfJob(key, value, conditionsOfSchedule(schedule))
		for c := range jobExists + 1 {
			if !conditions.has(c) {
				continue
			}
			counts[c]++
			if c != jobExists {
				b.entry = append(append(b.entry[:0], inSet, byte(c.set())), id...)
				err = cmp.Or(err, b.entries.add(b.entry))
			}
		}
		return err
	})
	if err == nil {
		err = b.writeTallies()
	}
	if err != nil {
		return err
	}
	index := &QueryIndex{Complete: true}
	counts.storeIn(index)
	return b.out.put(keyQueryIndex, index)
}

// writeEntries writes named/ and order/.
func (b *indexBuilder) writeEntries() error {
	pages := &pageFiller{out: b.out}
	err := b.entries.each(func(entry []byte) error {
		if entry[0] != inSet {
			return b.out.put(entry, empty)
		}
		return pages.add(setID(entry[1]), entry[2:])
	})
	if err != nil {
		return err
	}
	return pages.endSet()
}

// pageFiller writes the pages of packed sets. It must get the entries sorted by set, and sorted within each
// set.
type pageFiller struct {
	out      *blockWriter
	set      setID
	page     record.IndexPage
	previous []byte // the last entry in the page
}

func (p *pageFiller) add(set setID, entry []byte) (err error) {
	if set != p.set {
		err = p.endSet()
	} else if len(p.page.Entries) > 0 && len(p.page.Entries)+len(entry) >= pageSize {
		err = p.out.put(set.pageKey(p.previous), &record.IndexPage{Entries: p.page.Entries})
		p.page.Entries = p.page.Entries[:0]
		p.page.Above = p.previous
		p.previous = nil
	}
	p.page.Entries = appendEntry(p.page.Entries, p.previous, entry)
	p.set = set
	p.previous = append(p.previous[:0], entry...)
	return err
}

// endSet writes the last page of a set.
func (p *pageFiller) endSet() error {
	if len(p.page.Entries) == 0 { // before the first entry
		return nil
	}
	err := p.out.put(p.set.lastPageKey(), &p.page)
	p.page.Entries = p.page.Entries[:0]
	p.page.Above = nil
	p.previous = nil
	return err
}
