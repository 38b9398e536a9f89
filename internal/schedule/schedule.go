package schedule

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// Schedule is a compiled union of Specs. It never changes and is safe for
// concurrent use.
type Schedule struct {
	rules []rule

	former     *Schedule // see WithFormer
	replacedAt int64

	described   sync.Once
	description string
}

// Compiler compiles many Specs and loads each time zone once for all of them.
// The zero value is ready, and safe for concurrent use. It keeps the zones it
// has loaded: to see new time-zone data, use a new Compiler.
type Compiler struct {
	searchSteps stepCounter // of what it compiles; for tests

	mu    sync.Mutex
	zones map[string]*time.Location
}

// Compile checks everything in the Specs and returns the schedule that is due
// when one of them is, or an *Error. A Spec that is never due is an error too.
func Compile(specs ...Spec) (*Schedule, error) {
	return new(Compiler).Compile(specs...)
}

// CompileLocal is like Compile, but also knows the zone "Local", which is time.Local. The result
// holds for this process only.
func CompileLocal(specs ...Spec) (*Schedule, error) {
	c := Compiler{zones: map[string]*time.Location{"Local": time.Local}}
	return c.Compile(specs...)
}

// Compile is like the function Compile, but uses the zones that c has loaded.
func (c *Compiler) Compile(specs ...Spec) (*Schedule, error) {
	if err := checkUnion(specs); err != nil {
		return nil, err
	}
	s := &Schedule{rules: make([]rule, len(specs))}
	for i, spec := range specs {
		var err error
		if s.rules[i], err = c.rule(spec); err != nil {
			prefix := ""
			if len(specs) > 1 {
				prefix = fmt.Sprintf("schedule %d of the union: ", i+1)
			}
			return nil, withText(err, prefix, spec.String())
		}
	}
	return s, nil
}

// rule validates and compiles one schedule of a union.
func (c *Compiler) rule(spec Spec) (rule, error) {
	if err := spec.validate(); err != nil {
		return rule{}, err
	}
	zone, err := c.zone(spec.Zone)
	if err != nil {
		return rule{}, err
	}
	return compileRule(spec, zone, c.searchSteps)
}

// checkUnion checks the Specs that together form one schedule: their number, the length of their
// text, and that an @after rule is not combined with others.
func checkUnion(specs []Spec) error {
	if n := len(specs); n == 0 || n > MaxRules {
		return &Error{"union", fmt.Sprintf("has %d schedules", n), fmt.Sprintf("join 1 to %d", MaxRules), noPos, ""}
	}
	if n := len(Format(specs)); n > MaxText {
		return &Error{"schedule", fmt.Sprintf("has %d bytes as a text, of at most %d", n, MaxText), "list fewer days, write neighbours as ranges, or split the job", noPos, ""}
	}
	if len(specs) == 1 {
		return nil
	}
	if slices.ContainsFunc(specs, func(s Spec) bool { return s.Kind == KindAfter }) {
		return &Error{"union", "holds a delay after completion", "it counts from the end of the last execution and stands alone: use @every", noPos, ""}
	}
	return nil
}

// zone returns a time zone, which it loads only once.
func (c *Compiler) zone(name string) (*time.Location, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if zone, ok := c.zones[name]; ok {
		return zone, nil
	}
	zone, err := loadZone(name)
	if err != nil {
		return nil, err
	}
	if c.zones == nil {
		c.zones = map[string]*time.Location{}
	}
	c.zones[name] = zone
	return zone, nil
}

// refresh forgets the zones if the data of one of them has changed, and reports whether it has. A
// change that makes no difference in the next ten years does not count.
func (c *Compiler) refresh(now time.Time) (changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, zone := range c.zones {
		if fresh, err := loadZone(name); err == nil && !civil.SameZone(zone, fresh, now.Unix()) {
			changed = true
		}
	}
	if changed {
		c.zones = nil
	}
	return changed
}

// Specs returns the Specs in normal form: single blanks in expressions and none in lists of days,
// times in UTC, the zone UTC written as "". Parse returns the same Specs for their [Format].
func (s *Schedule) Specs() []Spec {
	specs := make([]Spec, len(s.rules))
	for i := range s.rules {
		specs[i] = s.rules[i].spec
	}
	return specs
}

// Is reports whether the schedule is a single Spec of this kind.
func (s *Schedule) Is(k Kind) bool { return len(s.rules) == 1 && s.rules[0].spec.Kind == k }

// Next returns the first due time strictly after the given time, in UTC, or false if there is none.
// It does not allocate.
func (s *Schedule) Next(after time.Time) (time.Time, bool) {
	next := s.next(unixNano(after))
	if next == never {
		return time.Time{}, false
	}
	return time.Unix(0, next).UTC(), true
}

// Due reports whether the schedule is due at a time. For KindAfter it has no meaning.
func (s *Schedule) Due(at time.Time) bool {
	if !inSupportedRange(at) {
		return false
	}
	low := at.UnixNano() - 1
	return s.next(low) == low+1 || (s.former != nil && s.nextOwn(low) == low+1)
}

func (s *Schedule) next(low int64) int64 {
	if s.former != nil && low < s.replacedAt {
		return s.nextReplacing(low)
	}
	return s.nextOwn(low)
}

// nextOwn returns the earliest time later than after (Unix nanoseconds) at which a rule of s is
// due, or never. It ignores any former schedule that s has replaced.
func (s *Schedule) nextOwn(after int64) int64 {
	next := s.rules[0].next(after)
	for i := 1; i < len(s.rules); i++ {
		if other := s.rules[i].next(after); next == never || (other != never && other < next) {
			next = other
		}
	}
	return next
}

// unixNano returns t within the range of due times, where -1 stands for every time before 1970.
func unixNano(t time.Time) int64 {
	switch {
	case inSupportedRange(t):
		return t.UnixNano()
	case t.Unix() < 0:
		return -1
	}
	return lastNano
}

// loadZone finds a zone by its IANA name.
func loadZone(name string) (*time.Location, error) {
	zone, problem := civil.LoadZone(name)
	if problem != nil {
		return nil, &Error{"zone", problem.Reason, problem.Hint, noPos, ""}
	}
	return zone, nil
}

// Prev returns the last due time strictly before the given time, in UTC, or false if there is none.
// It calls next, so the two cannot disagree, and does not allocate. KindAfter has no previous due
// time, because its due times depend on executions.
func (s *Schedule) Prev(before time.Time) (time.Time, bool) {
	if s.Is(KindAfter) {
		return time.Time{}, false
	}
	found := s.prev(unixNano(before))
	if found == never {
		return time.Time{}, false
	}
	return time.Unix(0, found).UTC(), true
}

// prev returns the last due time before high, or never. Schedules can only compute the next due
// time, so each round steps to the next one, and then halves the range that remains.
func (s *Schedule) prev(high int64) int64 {
	found := s.someBefore(high)
	if found == never {
		return never
	}
	for emptyFrom := high; ; { // nothing is due in [emptyFrom, high)
		next := s.next(found)
		if next == never || next >= high {
			return found
		}
		found = next
		if middle := found + (emptyFrom-found)/2; middle > found {
			next = s.next(middle)
			if next == never || next >= high {
				emptyFrom = middle + 1
			} else {
				found = next
			}
		}
	}
}

// someBefore returns any one due time before high (Unix nanoseconds), or never. It first looks
// back as far as the next two due times are apart, and doubles that distance until it finds one.
func (s *Schedule) someBefore(high int64) int64 {
	const shortest = int64(time.Minute)
	lookBack := int64(24 * time.Hour)
	if next := s.next(high - 1); next != never {
		if after := s.next(next); after != never {
			lookBack = max(after-next, shortest)
		}
	}
	for low := high; low > 0; {
		low = max(low-lookBack, 0)
		if next := s.next(low - 1); next != never && next < high {
			return next
		}
		if lookBack < lastNano/4 { // avoids overflow
			lookBack *= 2
		}
	}
	return never
}
