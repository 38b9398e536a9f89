// Package ledgercheck holds the ledger of a job against the times at which the job was due:
// each of these has exactly one record, and no other time has one. It shares no code with the
// library. The fault campaigns and the simulations use it, each with what it knows of the
// calls that changed the job.
package ledgercheck

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Record is one of the ledger's, for one due time or for a range of them. Times are Unix
// nanoseconds.
type Record struct {
	ID                  string
	Generation, Version uint64
	Due, To             int64 // To is 0 if the record is for one due time
	Count               int
	CountIsFloor        bool
	IsRemoved           bool         // an edit has removed its due times from the schedule
	Target              string       // the node, if each node has a record for the due time
	Text                fmt.Stringer // describes the record in faults
}

// Generation is the life of a job from a Put to its deletion.
type Generation struct {
	First, Last uint64 // versions
	slots       map[int64]*slot
	number      uint64 // what the records call it
}

// slot is a time at which a job was, or may have been, due.
type slot struct {
	required bool
	records  []string
	targets  map[string]bool // of records that are for one node
}

// NewGeneration begins a generation with its first version.
func NewGeneration(version uint64) *Generation {
	return &Generation{First: version, Last: version, slots: map[int64]*slot{}}
}

// Allow adds due times that may have a record, but need none.
func (g *Generation) Allow(due []int64) {
	for _, t := range due {
		if g.slots[t] == nil {
			g.slots[t] = &slot{}
		}
	}
}

// Require adds due times that must have a record. Those within except are only allowed.
func (g *Generation) Require(due []int64, except []Interval) {
	g.Allow(due)
	for _, t := range due {
		if !slices.ContainsFunc(except, func(v Interval) bool { return t >= v.From && t <= v.To }) {
			g.slots[t].required = true
		}
	}
}

// Interval is a time in which it is not known if a job was due.
type Interval struct{ From, To int64 }

// checker assigns records to due times.
type checker struct {
	generations []*Generation
	fault       func(at int64, format string, args ...any)
}

// Check reports what is wrong with the ledger of a job: each due time must have exactly one record.
// fault is called for each mistake. Check returns how many due times it has looked at.
func Check(generations []*Generation, records []Record, fault func(at int64, format string, args ...any)) (checked int) {
	c := &checker{generations, fault}
	var ranges []Record
	for _, r := range records {
		if r.Count > 1 || r.To > r.Due {
			ranges = append(ranges, r)
		} else {
			c.assignRecord(r)
		}
	}
	for _, r := range joinAlternating(ranges) {
		c.assignRange(r)
	}
	for _, g := range generations {
		checked += len(g.slots)
		c.checkSlots(g)
	}
	return checked
}

// joinAlternating makes one range of those whose due times alternate. If a job is edited far behind its schedule, the
// due times that the edit removes share one range, and those that it keeps share another.
func joinAlternating(ranges []Record) (joined []Record) {
	slices.SortStableFunc(ranges, func(a, b Record) int { return cmp.Compare(a.Due, b.Due) })
	for i, r := range ranges {
		collides := func(earlier Record) bool {
			sharesEnd := r.Due == earlier.Due || r.Due == earlier.To || r.To == earlier.To
			return r.Due <= earlier.To && (sharesEnd || r.IsRemoved == earlier.IsRemoved || r.Generation != earlier.Generation)
		}
		if i == 0 || r.Due > joined[len(joined)-1].To || slices.ContainsFunc(ranges[:i], collides) {
			joined = append(joined, r)
			continue
		}
		last := &joined[len(joined)-1]
		last.To = max(last.To, r.To)
		last.Count += r.Count
		last.CountIsFloor = last.CountIsFloor || r.CountIsFloor
	}
	return joined
}

// checkSlots reports required due times with no record, and due times with several. Several are
// right only if each is for a different node.
func (c *checker) checkSlots(g *Generation) {
	var missing []int64
	for t, s := range g.slots {
		switch {
		case len(s.records) == 0 && s.required:
			missing = append(missing, t)
		case len(s.records) > 1 && len(s.targets) < len(s.records):
			c.fault(t, "due time %s is in %d records: %v", clock(t), len(s.records), s.records)
		}
	}
	if len(missing) > 0 {
		slices.Sort(missing)
		c.fault(missing[0], "%d due times of versions %d to %d have no record, the first at %s, the last at %s",
			len(missing), g.First, g.Last, clock(missing[0]), clock(missing[len(missing)-1]))
	}
}

// generationOf returns the generation of the job that a record belongs to. A job begins another
// generation when it is deleted and put again.
func (c *checker) generationOf(r Record) *Generation {
	for _, g := range c.generations {
		if r.Version < g.First || r.Version > g.Last {
			continue
		}
		if g.number == 0 { // the first record sets the number, and all others must agree
			g.number = r.Generation
		}
		if g.number != r.Generation {
			c.fault(r.Due, "record of generation %d among those of %d: %s", r.Generation, g.number, r.Text)
		}
		return g
	}
	c.fault(r.Due, "record of no generation: %s", r.Text)
	return nil
}

// assignRecord notes that a due time has a record. It is a fault if nothing was due at that time.
func (c *checker) assignRecord(r Record) {
	g := c.generationOf(r)
	if g == nil {
		return
	}
	s := g.slots[r.Due]
	if s == nil {
		c.fault(r.Due, "record for a time at which nothing was due: %s", r.Text)
		return
	}
	s.records = append(s.records, r.ID)
	if r.Target != "" {
		if s.targets == nil {
			s.targets = map[string]bool{}
		}
		s.targets[r.Target] = true
	}
}

// rangeMark goes before the IDs of records for a range.
const rangeMark = "range "

// assignRange handles a record that stands for all due times from r.Due to r.To, and marks them as
// recorded. It skips those with a record of their own, fired before an edit of the job. Some due
// times are optional, so r.Count must lie between the number of required ones and of all, unless it
// is only a lower bound.
func (c *checker) assignRange(r Record) {
	g := c.generationOf(r)
	if g == nil {
		return
	}
	minCount, maxCount := 0, 0
	for t, s := range g.slots {
		hasOwnRecord := len(s.records) > 0 && !strings.HasPrefix(s.records[0], rangeMark)
		if t < r.Due || t > r.To || hasOwnRecord {
			continue
		}
		s.records = append(s.records, rangeMark+r.ID)
		if maxCount++; s.required {
			minCount++
		}
	}
	if !r.CountIsFloor && (r.Count < minCount || r.Count > maxCount) {
		c.fault(r.Due, "record counts %d due times, there are %d to %d: %s", r.Count, minCount, maxCount, r.Text)
	}
}

func clock(ns int64) string { return time.Unix(0, ns).UTC().Format("02 15:04:05.000") }
