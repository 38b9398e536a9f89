package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/record"
)

// The query index counts the jobs and the unfinished executions of each kind of work. It counts only records
// that name their kind. All records do, once the leader has converted them after the raise to feature level 6.
//
//	indexes/kinds/{kind}                 a count for each Tally
//	indexes/kinds/{kind}{tally}{minute}  from TallyBooked on: a count for each second, by the executions' ReadyAt
//
// The packed set setKinds has {kind}{job} for each job, also while it is deleted and has a history.

const (
	prefixCounts = prefixIndexes + "kinds/"
	setKinds     = setID(0xfe)
	second       = minute / 60
)

// A Tally is one of the counts of a kind of work. Each unfinished execution is in exactly one tally.
type Tally uint8

// The tallies. Their numbers are stored. TallyRoom and the tallies after it make up the backlog.
const (
	TallyJobs     Tally = iota // jobs that are not deleted
	TallyRunning               // executions that a node has
	TallyRetrying              // executions that wait for the time of a further attempt
	TallySleeping              // executions that wait for the end of a sleep
	TallyJitter                // executions that wait for the time of their first attempt
	TallyBooked                // triggers that wait for their time, which may have passed if the job is paused
	TallyRoom                  // executions that wait for a node
	TallyKey                   // executions that wait at a concurrency key
	TallyOverlap               // executions that wait for other executions of their job or group
	TallyPaused                // executions that a pause holds
	tallyCount
)

// KindCounts has the counters of one kind of work, indexed by the Tally constants.
type KindCounts [tallyCount]uint64

// Backlog returns how many executions are due, and wait. It omits triggers in TallyBooked, even if their time
// has passed.
func (c KindCounts) Backlog() (n uint64) {
	for _, one := range c[TallyRoom:] {
		n += one
	}
	return n
}

// cell says where a record is counted. A record whose cell has kind 0 is not counted.
type cell struct {
	kind   uint32
	tally  Tally
	second int64 // of ReadyAt, from TallyBooked on
}

// countedFields has the fields of an execution that, with its Wait, decide its tally.
type countedFields struct{ readyAt, attempts, redriven, sleeping, kind, standby uint64 }

func (f *countedFields) take(num protowire.Number, n uint64) {
	switch num {
	case executionReadyAt:
		f.readyAt = n
	case executionAttempts:
		f.attempts = n
	case executionRedriven:
		f.redriven = n
	case executionSleeping:
		f.sleeping = n
	case executionKind:
		f.kind = n
	case executionStandby:
		f.standby = n
	}
}

func (f *countedFields) cell(wait Wait) cell {
	t := cell{kind: uint32(f.kind)}
	switch {
	case f.kind == 0 || wait == Wait_WAIT_NONE:
		return cell{}
	case wait == Wait_WAIT_ASSIGNED && f.standby == 0:
		t.tally = TallyRunning
	case wait == Wait_WAIT_INSTANT && f.sleeping != 0:
		t.tally = TallySleeping
	case wait == Wait_WAIT_INSTANT && f.attempts > f.redriven:
		t.tally = TallyRetrying
	case wait == Wait_WAIT_INSTANT:
		t.tally = TallyJitter
	case wait == Wait_WAIT_TRIGGER:
		t.tally = TallyBooked
	case wait == Wait_WAIT_ROOM, wait == Wait_WAIT_ASSIGNED:
		t.tally = TallyRoom
	case wait == Wait_WAIT_KEY:
		t.tally = TallyKey
	case wait == Wait_WAIT_PAUSE:
		t.tally = TallyPaused
	default:
		t.tally = TallyOverlap
	}
	if t.tally >= TallyBooked {
		t.second = max(int64(f.readyAt), 0) / second
	}
	return t
}

// TallyOf returns the tally that counts an execution, or TallyJobs if no tally does. From TallyBooked on, at is
// the execution's ReadyAt rounded down to a second, as [Reader.EachSecond] reports it.
func TallyOf(x *Execution) (_ Tally, at int64) {
	f := countedFields{readyAt: uint64(x.ReadyAt), attempts: uint64(x.Attempts), redriven: uint64(x.AttemptsBeforeRedrive), kind: uint64(x.Kind)}
	if x.Sleeping {
		f.sleeping = 1
	}
	c := f.cell(x.Wait)
	return c.tally, c.second * second
}

// countsID names a record below indexes/kinds/. With TallyJobs, it names the record of a kind's totals.
type countsID struct {
	kind   uint32
	tally  Tally
	minute int64
}

func (id countsID) appendKey(key []byte) []byte {
	key = binary.BigEndian.AppendUint32(append(key, prefixCounts...), id.kind)
	if id.tally == TallyJobs {
		return key
	}
	return binary.BigEndian.AppendUint64(append(key, byte(id.tally)), uint64(id.minute))
}

// counter names one number in a record below indexes/kinds/.
type counter struct {
	countsID
	place byte
}

// compare orders counters as their keys.
func (c counter) compare(o counter) int {
	return cmp.Or(cmp.Compare(c.kind, o.kind), cmp.Compare(c.tally, o.tally), cmp.Compare(c.minute, o.minute), cmp.Compare(c.place, o.place))
}

// counters yields the counters that a record in this cell adds to: the total of its tally and, from TallyBooked
// on, the count of its second.
func (t cell) counters(yield func(counter) bool) {
	if t.kind == 0 || !yield(counter{countsID{kind: t.kind}, byte(t.tally)}) {
		return
	}
	if t.tally >= TallyBooked {
		yield(counter{countsID{t.kind, t.tally, t.second / 60}, byte(t.second % 60)})
	}
}

// tallies collects changes of tallies.
type tallies struct{ changes map[cell]int64 }

func (ts *tallies) reset() { clear(ts.changes) }

func (ts *tallies) add(t cell, change int64) {
	if t.kind == 0 {
		return
	}
	if ts.changes == nil {
		ts.changes = map[cell]int64{}
	}
	ts.changes[t] += change
}

func (ts *tallies) move(from, to cell) {
	if from != to {
		ts.add(from, -1)
		ts.add(to, +1)
	}
}

// apply adds the collected changes to the records, in the order of their keys. If a record has no counts left,
// put must delete it.
func (ts *tallies) apply(get func(key []byte, into *record.Counts) error, put func(key []byte, rec *record.Counts) error) error {
	if len(ts.changes) == 0 {
		return nil
	}
	changes := make(map[counter]int64, len(ts.changes)+1)
	for t, change := range ts.changes {
		for c := range t.counters {
			changes[c] += change
		}
	}
	maps.DeleteFunc(changes, func(_ counter, change int64) bool { return change == 0 })
	var key []byte
	sorted := slices.SortedFunc(maps.Keys(changes), counter.compare)
	for len(sorted) > 0 {
		id := sorted[0].countsID
		rec := &record.Counts{}
		key = id.appendKey(key[:0])
		if err := get(key, rec); err != nil {
			return err
		}
		for len(sorted) > 0 && sorted[0].countsID == id {
			c := sorted[0]
			sorted = sorted[1:]
			rec.Counts = AddAt(rec.Counts, int(c.place), uint64(changes[c])) // a negative change wraps around, and so subtracts
		}
		for len(rec.Counts) > 0 && rec.Counts[len(rec.Counts)-1] == 0 {
			rec.Counts = rec.Counts[:len(rec.Counts)-1]
		}
		if err := put(key, rec); err != nil {
			return err
		}
	}
	return nil
}

// writeTallies writes what the pass has counted.
func (p *indexPass) writeTallies() error {
	for t, change := range p.tallies.changes {
		if t.tally >= TallyRoom && change != 0 {
			if p.t.backlogChanges == nil {
				p.t.backlogChanges = map[uint32]int64{}
			}
			p.t.backlogChanges[t.kind] += change
		}
	}
	get := func(key []byte, into *record.Counts) error {
		_, err := p.t.Get(key, into)
		return err
	}
	put := func(key []byte, rec *record.Counts) error {
		if len(rec.Counts) == 0 {
			return p.t.Delete(key)
		}
		return p.t.Put(key, rec)
	}
	return p.tallies.apply(get, put)
}

// writeTallies writes what the builder has counted.
func (b *indexBuilder) writeTallies() error {
	return b.tallies.apply(
		func([]byte, *record.Counts) error { return nil },
		func(key []byte, rec *record.Counts) error { return b.out.put(key, rec) })
}

// TakeBacklogChanges returns by how much UpdateQueryIndex has changed KindCounts.Backlog since the last call, by kind.
func (t *Tx) TakeBacklogChanges() (changes map[uint32]int64) {
	changes = t.backlogChanges
	t.backlogChanges = nil
	return changes
}

// kindedJob is what the index of kinds says about a job.
type kindedJob struct {
	kind    uint32
	deleted bool
}

// kindOfJob reads the kind of a stored job, and whether the job is deleted. value may be nil.
func kindOfJob(key, value []byte) (j kindedJob) {
	if value == nil || len(key) > entryMax {
		return j
	}
	_ = eachField(value[codec.EnvelopeSize:], func(num protowire.Number, n uint64, _ []byte) bool {
		j.deleted = j.deleted || num == jobDeleted
		if num == jobKind {
			j.kind = uint32(n)
		}
		return true
	})
	return j
}

func (j kindedJob) cell() cell {
	if j.deleted {
		return cell{}
	}
	return cell{kind: j.kind, tally: TallyJobs}
}

// appendKindEntry appends {kind}{job}, an entry of setKinds.
func appendKindEntry(b []byte, kind uint32, job []byte) []byte {
	return append(binary.BigEndian.AppendUint32(b, kind), job...)
}

// changeKind updates the tallies and setKinds for a change of a job's record.
func (p *indexPass) changeKind(job *cachedRecord, before []byte) {
	key := job.key()
	was := kindOfJob(key, before)
	is := kindOfJob(key, job.value)
	p.tallies.move(was.cell(), is.cell())
	change := func(kind uint32, add bool) {
		if kind != 0 && was.kind != is.kind {
			start := len(p.text)
			p.text = appendKindEntry(p.text, kind, key[len(prefixJobs):])
			p.changes[setKinds] = append(p.changes[setKinds], setChange{p.text[start:], add})
		}
	}
	change(was.kind, false)
	change(is.kind, true)
}

// KindCounts reads the tallies of a kind.
func (r records) KindCounts(kind uint32) (counts KindCounts, err error) {
	rec, err := read[record.Counts](r.src, countsID{kind: kind}.appendKey(r.keyBuffer))
	copy(counts[:], rec.GetCounts())
	return counts, err
}

// EachSecond calls fn for each second in which executions of a tally have their ReadyAt, earliest first. n is
// the number of these executions. t must be TallyBooked or a later tally.
func (r *Reader) EachSecond(kind uint32, t Tally, fn func(at int64, n uint64) bool) error {
	prefix := countsID{kind: kind, tally: t}.appendKey(nil)
	rec := &record.Counts{}
	return r.Scan(prefix[:len(prefix)-8], nil, func(key []byte, decode func(Message) error) (bool, error) {
		start, err := numberAtEnd(key)
		if err := cmp.Or(err, decode(rec)); err != nil {
			return false, err
		}
		for place, n := range rec.Counts {
			if n > 0 && !fn(int64(start)*minute+int64(place)*second, n) {
				return false, nil
			}
		}
		return true, nil
	})
}

// JobsOfKind calls fn with the IDs of the jobs of a kind, in ascending order, starting at from. It includes
// deleted jobs.
func (r records) JobsOfKind(kind uint32, from string, fn func(id string) bool) error {
	start := appendKindEntry(nil, kind, []byte(from))
	return r.eachInSet(setKinds, start, func(entry []byte) (bool, error) {
		id, ofKind := bytes.CutPrefix(entry, start[:4])
		return ofKind && fn(string(id)), nil
	})
}
