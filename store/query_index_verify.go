package store

import (
	"bytes"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/record"
)

// indexCheck compares the query index and the other packed sets with the records that they cover. It takes all
// records in key order. It adds the hash of each entry that a record should have, and subtracts the hash of
// each entry that a set has.
type indexCheck struct {
	r       *Reader
	index   *QueryIndex
	balance uint64
	counts  jobCounts

	entry []byte
	page  entryList
}

func (r *Reader) newIndexCheck() (*indexCheck, error) {
	index, err := r.QueryIndex()
	return &indexCheck{r: r, index: index}, err
}

func hashEntry(set setID, entry []byte) uint64 { return codec.Hash([]byte{byte(set)}, entry) }

// add takes the next record.
func (c *indexCheck) add(key, value []byte) error {
	if set, ok := setOfPage(key); ok {
		return c.addPage(set, key, value)
	}
	prefix := string(segmentOf(key))
	switch {
	case prefix == prefixExecutions:
		c.addExecution(key, value)
	case prefix == prefixJobs:
		c.addJob(key, value)
	case bytes.HasPrefix(key, []byte(prefixCounts)):
		return c.addCounts(key, value)
	case prefix == prefixGroupSchedules:
		c.addTick(key, value)
	case prefix == prefixSchedule:
		c.addTick(key, value)
		return c.addSchedule(key[len(prefixSchedule):], value)
	case prefix == prefixNamed:
		c.balance -= codec.Hash(key, nil)
	case prefix == prefixOrder, prefix == prefixTicks:
		return damage.Errorf("record %q: %w", key, errKey)
	}
	return nil
}

func (c *indexCheck) addExecution(key, value []byte) {
	x := indexedExecutionOf(key, value)
	c.addCell(x.cell)
	x = x.coveredBy(c.index, key)
	if !x.exists {
		return
	}
	c.entry = x.appendEntry(c.entry[:0], key)
	c.balance += hashEntry(x.set, c.entry)
	for _, name := range x.appendNameKeys(nil, key) {
		c.balance += codec.Hash(name, nil)
	}
}

func (c *indexCheck) addJob(key, value []byte) {
	id := key[len(prefixJobs):]
	if job := kindOfJob(key, value); job.kind != 0 {
		c.addCell(job.cell())
		if c.index != nil { // a backup omits the sets
			c.entry = appendKindEntry(c.entry[:0], job.kind, id)
			c.balance += hashEntry(setKinds, c.entry)
		}
	}
	if covers(c.index, key) {
		c.addConditions(id, conditionsOfJob(key, value, 0))
	}
}

func (c *indexCheck) addCell(t cell) {
	for one := range t.counters {
		c.entry = append(one.appendKey(c.entry[:0]), one.place)
		c.balance += codec.Hash(c.entry, nil)
	}
}

func (c *indexCheck) addCounts(key, value []byte) error {
	var rec record.Counts
	if err := codec.Decode(key, value[codec.EnvelopeSize:], &rec); err != nil {
		return err
	}
	for place, n := range rec.Counts {
		c.entry = append(append(c.entry[:0], key...), byte(place))
		c.balance -= n * codec.Hash(c.entry, nil)
	}
	return nil
}

func (c *indexCheck) addTick(key, value []byte) {
	if at := packedTickOf(key, value); at != 0 {
		c.entry = appendTickEntry(c.entry[:0], at, key[len(segmentOf(key)):])
		c.balance += hashEntry(setTicks, c.entry)
	}
}

func (c *indexCheck) addSchedule(id, value []byte) error {
	conditions := conditionsOfSchedule(value)
	if conditions == 0 || c.index == nil {
		return nil
	}
	key := jobKey(string(id))
	job, err := c.r.value(key)
	if err != nil || !covers(c.index, key) {
		return err
	}
	c.addConditions(id, conditionsOfJob(key, job, conditions)&conditions)
	return nil
}

func (c *indexCheck) addConditions(id []byte, conditions jobConditions) {
	for one := range jobExists + 1 {
		if !conditions.has(one) {
			continue
		}
		if one != JobDeclared {
			c.counts[one]++
		}
		if one != jobExists {
			c.balance += hashEntry(one.set(), id)
		}
	}
}

func (c *indexCheck) addPage(set setID, key, value []byte) error {
	var page record.IndexPage
	if err := codec.Decode(key, value[codec.EnvelopeSize:], &page); err != nil {
		return err
	}
	c.page.reset()
	if err := c.page.addPage(key, page.Entries); err != nil {
		return err
	}
	for _, entry := range c.page.entries {
		if key[pageKeyHead-1] == innerPage && bytes.Compare(entry, key[pageKeyHead:]) > 0 {
			return damage.Errorf("record %q: entry %q belongs in a later page", key, entry)
		}
		c.balance -= hashEntry(set, entry)
	}
	return nil
}

// result returns ErrCorrupt if the index differs from the records.
func (c *indexCheck) result() error {
	if c.balance != 0 || c.counts != countsOf(c.index) {
		return damage.Errorf("at index %d the query index does not match the executions and jobs", c.r.view.Applied.Index)
	}
	return nil
}
