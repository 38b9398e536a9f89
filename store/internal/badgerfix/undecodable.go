package badgerfix

import (
	"cmp"
	"errors"
	"io"
	"reflect"
	"unsafe"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// If Badger cannot decompress a block, it goes on as if the table ended there. Only the iterator of that table has the
// error, in a private field.

// A privateField leads from an S to an F in it. Reads use these fields for each record, which reflection would slow down.
type privateField[S, F any] struct {
	offset uintptr
	exists bool
}

func findField[S, F any](path ...string) (f privateField[S, F]) {
	t := reflect.TypeFor[S]()
	for _, name := range path {
		if t.Kind() != reflect.Struct {
			return f
		}
		next, ok := t.FieldByName(name)
		if !ok || len(next.Index) > 1 {
			return f
		}
		f.offset += next.Offset
		t = next.Type
	}
	f.exists = t == reflect.TypeFor[F]()
	return f
}

func (f privateField[S, F]) of(s *S) F { return *(*F)(unsafe.Add(unsafe.Pointer(s), f.offset)) }

var (
	rootSource     = findField[badger.Iterator, y.Iterator]("iitr")
	leftSource     = findField[table.MergeIterator, y.Iterator]("left", "iter")
	rightSource    = findField[table.MergeIterator, y.Iterator]("right", "iter")
	levelTables    = findField[table.ConcatIterator, []*table.Table]("tables")
	levelIterators = findField[table.ConcatIterator, []*table.Iterator]("iters")
	levelPosition  = findField[table.ConcatIterator, int]("idx")
	iteratorTable  = findField[table.Iterator, *table.Table]("t")
	iteratorError  = findField[table.Iterator, error]("err")
)

// SeesTables reports whether [SourcesOf] works with this Badger.
var SeesTables = rootSource.exists && leftSource.exists && rightSource.exists && levelTables.exists &&
	levelIterators.exists && levelPosition.exists && iteratorTable.exists && iteratorError.exists

// Sources are the tables that an iterator reads. The zero value has none.
type Sources struct {
	single []*table.Iterator // of level 0
	levels []level
}

type level struct {
	*table.ConcatIterator
	checked int // its position at the last check
}

// SourcesOf returns the sources of an iterator that has not moved yet.
func SourcesOf(it *badger.Iterator) (s Sources) {
	if SeesTables {
		s.add(rootSource.of(it))
	}
	return s
}

func (s *Sources) add(source y.Iterator) {
	switch source := source.(type) {
	case *table.MergeIterator:
		s.add(leftSource.of(source))
		s.add(rightSource.of(source))
	case *table.ConcatIterator:
		s.levels = append(s.levels, level{ConcatIterator: source})
	case *table.Iterator:
		s.single = append(s.single, source)
	}
}

// ErrAfterSeek returns an error if the iterator has skipped a block. Call it after each seek, because the next may clear
// the error.
func (s *Sources) ErrAfterSeek() error {
	err := firstError(s.single)
	for i := range s.levels {
		l := &s.levels[i]
		l.checked = l.position()
		err = cmp.Or(err, firstError(levelIterators.of(l.ConcatIterator)))
	}
	return err
}

// ErrAfterNext is ErrAfterSeek for the steps since the last check. It looks only at the tables that they have passed.
func (s *Sources) ErrAfterNext() error {
	err := firstError(s.single)
	for i := range s.levels {
		l := &s.levels[i]
		from, to := l.checked, l.position()
		l.checked = to
		all := levelIterators.of(l.ConcatIterator)
		err = cmp.Or(err, firstError(all[min(from, to):min(max(from, to)+1, len(all))]))
	}
	return err
}

// position returns the index of the table that the level reads, which may be one beyond the last.
func (l *level) position() int { return max(levelPosition.of(l.ConcatIterator), 0) }

func firstError(iterators []*table.Iterator) error {
	for _, it := range iterators {
		if it != nil && !it.Valid() && !errors.Is(iteratorError.of(it), io.EOF) {
			return iteratorError.of(it)
		}
	}
	return nil
}

// HoldTables returns all tables of Badger. Their files stay, even after a compaction, until the caller calls DecrRef.
func (c *Control) HoldTables() (tables []*table.Table) {
	txn := c.db.NewTransaction(false)
	defer txn.Discard()
	it := NewIterator(txn, badger.IteratorOptions{})
	defer it.Close()
	sources := SourcesOf(it)
	for _, one := range sources.single {
		tables = append(tables, iteratorTable.of(one))
	}
	for _, l := range sources.levels {
		tables = append(tables, levelTables.of(l.ConcatIterator)...)
	}
	for _, t := range tables {
		t.IncrRef()
	}
	return tables
}
