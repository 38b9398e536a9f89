package schedule

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// Builder is a schedule while it is put together, and the inside of chronos.Schedule. It collects what
// constructors and methods say, keeps the first error, and compiles the result once. It is a value:
// its methods return changed copies.
type Builder struct {
	specs       []Spec    // their union is the schedule; the zero Builder has none
	err         error     // the first error of a constructor or method
	jobID       string    // ID of the stored job that it was read from; H hashes it
	hasZoneBits uint64    // one bit for each of specs whose zone was set by its text or by In
	zoneWarning string    // why Put warns that In has replaced the zone of the text; "": it has not
	memo        *compiled // the compiled specs
}

// compiled caches the compiled form and the text of a Builder. All copies of a value share it.
type compiled struct {
	once  sync.Once
	sched *Schedule
	err   error

	written sync.Once
	text    string
}

// NewBuilder returns the union of specs. err is what went wrong in making them, or nil.
func NewBuilder(err error, specs ...Spec) Builder {
	return Builder{specs: specs, err: err, memo: new(compiled)}
}

// ParseBuilder reads the text form. It does not check whether the schedule can be due.
func ParseBuilder(text string) (Builder, error) {
	if text == "" {
		return Builder{}, nil
	}
	specs, err := Parse(text)
	if err != nil {
		return Builder{}, err
	}
	b := NewBuilder(nil, specs...)
	b.hasZoneBits = Zoned(text, specs)
	return b, nil
}

// With returns a copy in which change was applied to each schedule of the union.
func (b Builder) With(change func(*Spec)) Builder {
	if b.IsZero() {
		return b
	}
	specs := slices.Clone(b.specs)
	for i := range specs {
		change(&specs[i])
	}
	return b.withSpecs(specs)
}

// withSpecs returns a copy with other specs, to be compiled again.
func (b Builder) withSpecs(specs []Spec) Builder {
	b.specs, b.memo = specs, new(compiled)
	return b
}

// WithError returns a copy that has an error, unless it already has one.
func (b Builder) WithError(field, reason, hint string) Builder {
	if b.err != nil || b.IsZero() {
		return b
	}
	b.err = &Error{Field: field, Reason: reason, Hint: hint, Pos: -1}
	return b.withSpecs(b.specs)
}

// hasZone reports whether the zone of the i-th schedule was set explicitly.
func (b Builder) hasZone(i int) bool { return b.hasZoneBits>>i&1 != 0 }

// checkZone refuses locations that other machines could not load by name.
func (b Builder) checkZone(loc *time.Location) Builder {
	switch {
	case loc == nil:
		return b.WithError("zone", "is nil", "look at the error of time.LoadLocation")
	case civil.Fixed(loc):
		return b.WithError("zone", fmt.Sprintf("%q has a fixed offset and is not known by that name", loc), `load an IANA zone: "Etc/GMT-2" is UTC+2`)
	}
	return b
}

// Compile returns the compiled schedule, which it computes only once. For the zero Builder it
// returns nil without an error.
func (b Builder) Compile() (*Schedule, error) {
	if b.memo == nil {
		return nil, nil
	}
	b.memo.once.Do(func() {
		if b.memo.err = b.err; b.err != nil {
			return
		}
		specs := b.specs
		if b.jobID != "" {
			specs = For(b.jobID, specs) // the job ID decides the values of H (hash) fields
		}
		b.memo.sched, b.memo.err = Compile(specs...)
	})
	return b.memo.sched, b.memo.err
}

func joined(list, more, sep string) string {
	if list == "" {
		return more
	}
	return list + sep + more
}

// CronBuilder returns a Builder for a cron expression or another schedule text. If the text is not valid,
// the Builder keeps it together with the error, which Err and Compile return.
func CronBuilder(expr string) Builder {
	specs, err := Parse(expr)
	if err != nil {
		specs = []Spec{{Expr: expr}}
	}
	b := NewBuilder(err, specs...)
	b.hasZoneBits = Zoned(expr, specs)
	return b
}

// UnionBuilder joins schedules, and keeps the first error among them.
func UnionBuilder(schedules ...Builder) Builder {
	var specs []Spec
	var err error
	var hasZoneBits uint64
	zoneWarning := ""
	for _, b := range schedules {
		hasZoneBits |= b.hasZoneBits << len(specs) // bit i says that specs[i] names its time zone
		specs = append(specs, b.specs...)
		if err == nil {
			err = b.err
		}
		zoneWarning = cmp.Or(zoneWarning, b.zoneWarning)
	}
	if err == nil && len(specs) == 0 {
		err = &Error{Field: "union", Reason: "has no schedules", Hint: "join 1 to 64", Pos: -1}
	}
	out := NewBuilder(err, specs...)
	out.hasZoneBits, out.zoneWarning = hasZoneBits, zoneWarning
	return out
}

// String returns the text form.
func (b Builder) String() string {
	if b.memo == nil {
		return Format(b.specs)
	}
	b.memo.written.Do(func() { b.memo.text = Format(b.specs) })
	return b.memo.text
}

// In sets the time zone. It notes a warning if that replaces another zone.
func (b Builder) In(loc *time.Location) Builder {
	if b = b.checkZone(loc); b.err != nil || b.IsZero() {
		return b
	}
	for i, spec := range b.specs {
		if was := cmp.Or(spec.Zone, "UTC"); b.hasZone(i) && was != loc.String() && b.zoneWarning == "" {
			b.zoneWarning = fmt.Sprintf("its text says CRON_TZ=%s, and In sets %s; DefaultZone keeps the zone of the text", was, loc)
		}
	}
	b.hasZoneBits = 1<<len(b.specs) - 1 // one bit for each spec: all have a zone now
	return b.With(func(spec *Spec) { spec.Zone = loc.String() })
}

// DefaultZone sets the time zone where none is set.
func (b Builder) DefaultZone(loc *time.Location) Builder {
	if b = b.checkZone(loc); b.err != nil || b.IsZero() {
		return b
	}
	specs := slices.Clone(b.specs)
	for i := range specs {
		if !b.hasZone(i) {
			specs[i].Zone = loc.String()
		}
	}
	b.hasZoneBits = 1<<len(b.specs) - 1 // one bit for each spec: all have a zone now
	return b.withSpecs(specs)
}

// Except excludes the times of other, which must be plain cron expressions in the same zone.
func (b Builder) Except(other Builder) Builder {
	if b.err == nil && other.err != nil && !b.IsZero() {
		b.err = other.err
		b = b.withSpecs(b.specs) // drops the cached result of Compile
	}
	for _, excluded := range other.specs {
		plain := Spec{Expr: excluded.Expr, Zone: excluded.Zone, AndDays: excluded.AndDays}
		// In Spec.Not, "+" separates the excluded expressions, and "&" stands for AndDays.
		if excluded != plain || strings.ContainsAny(excluded.Expr, "+&") {
			b = b.WithError("except", excluded.String()+" is not a plain cron expression", "leave out a cron expression without options, or days with ExceptDays")
		}
		for _, spec := range b.specs {
			if excluded.Zone != "" && excluded.Zone != cmp.Or(spec.Zone, "UTC") {
				b = b.WithError("except", excluded.String()+" is in another zone", "set the zone of both, or only of the whole, after Except")
			}
		}
		b = b.With(func(spec *Spec) { spec.Not = joined(spec.Not, excluded.AsNot(), "+") })
	}
	return b
}

// ExceptDays adds to the days that are excluded.
func (b Builder) ExceptDays(days ...string) Builder {
	if len(days) == 0 {
		return b
	}
	if slices.Contains(days, "") {
		b = b.WithError("except", "a day is empty", "name it, or leave it out")
	}
	return b.With(func(spec *Spec) { spec.Except = joined(spec.Except, strings.Join(days, ","), ",") })
}

// HashKey sets the text from which H gets its value.
func (b Builder) HashKey(id string) Builder {
	if !Hashed(b.specs) {
		return b
	}
	return b.withSpecs(For(id, b.specs))
}

// StartingAt aligns an interval to t, and begins it there.
func (b Builder) StartingAt(t time.Time) Builder {
	if slices.ContainsFunc(b.specs, func(spec Spec) bool { return spec.Kind != KindEvery }) {
		return b.WithError("anchor", "only Every starts at a time", "use From for the others")
	}
	return b.Anchor(t).With(func(spec *Spec) { spec.From, spec.FirstDay = t, "" })
}

// Anchor aligns an interval to t.
func (b Builder) Anchor(t time.Time) Builder {
	if slices.ContainsFunc(b.specs, func(spec Spec) bool { return spec.Kind == KindAt }) {
		b = b.WithError("anchor", "At has none", "set it on Every, before Union")
		return b
	}
	return b.With(func(spec *Spec) { spec.Anchor = t })
}

// IsZero reports whether the schedule is the zero Builder, which has no due times.
func (b Builder) IsZero() bool { return b.memo == nil }

// Specs returns the parts whose union is the schedule. The caller must not change them.
func (b Builder) Specs() []Spec { return b.specs }

// Err returns the first error of a constructor or method. Compile may find others.
func (b Builder) Err() error { return b.err }

// ZoneWarning says how In has replaced a time zone. It is empty if In has not.
func (b Builder) ZoneWarning() string { return b.zoneWarning }

// OfJob returns the schedule as that of a stored job, from whose ID H gets its value. Call it
// before Compile.
func (b Builder) OfJob(id string) Builder {
	b.jobID = id
	return b
}

// BuilderCache compiles the schedule of each Builder once, because many jobs have the same, and loads
// each time zone once. Unlike [Cache], it is not safe for concurrent use.
type BuilderCache struct {
	compiler Compiler
	known    map[Spec]*Schedule
}

// Get compiles a schedule, or returns the cached result for an equal one. It does not cache unions
// of several schedules, nor those with a seed. The seed, by default the job ID, decides the value
// of an H (hash) field in a cron expression.
func (c *BuilderCache) Get(b Builder) (*Schedule, error) {
	if len(b.specs) == 0 || b.err != nil {
		return b.Compile()
	}
	specs := b.specs
	if b.jobID != "" {
		specs = For(b.jobID, specs)
	}
	cacheable := len(specs) == 1 && specs[0].Seed == ""
	if known := c.known[specs[0]]; cacheable && known != nil {
		return known, nil
	}
	out, err := c.compiler.Compile(specs...)
	if err != nil {
		return nil, err
	}
	if cacheable {
		if c.known == nil {
			c.known = map[Spec]*Schedule{}
		}
		c.known[specs[0]] = out
	}
	return out, nil
}
