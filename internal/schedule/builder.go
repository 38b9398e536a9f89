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
	specs   []Spec    // their union is the schedule; the zero Builder has none
	sources []source  // one for each of specs, or none if their author is not known
	err     error     // the first error of a constructor or method
	jobID   string    // ID of the stored job that it was read from; H hashes it
	memo    *compiled // the compiled specs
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
	b := CronBuilder(text)
	if b.err != nil {
		return Builder{}, b.err
	}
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
	b.specs = specs
	b.memo = new(compiled)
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

// source returns the source of the i-th rule.
func (b Builder) source(i int) source {
	if b.sources == nil {
		return source{}
	}
	return b.sources[i]
}

// withSources returns a copy in which change was applied to each rule and its source.
func (b Builder) withSources(change func(*Spec, *source)) Builder {
	specs := slices.Clone(b.specs)
	sources := make([]source, len(b.specs))
	copy(sources, b.sources)
	for i := range specs {
		change(&specs[i], &sources[i])
	}
	b.sources = sources
	return b.withSpecs(specs)
}

// refusal returns why only a job that is stored with this schedule may have it, or nil.
func (b Builder) refusal() error {
	for i, s := range b.specs {
		if refusal := b.source(i).refusal; refusal != nil {
			return refusal
		}
		if problem := civil.Misspelled(s.Zone); problem != nil {
			return &Error{"zone", problem.Reason, problem.Hint, noPos, s.String()}
		}
	}
	return nil
}

// CheckAsStored returns the error of Compile, unless that is only for new jobs, and Review has it, too.
func (b Builder) CheckAsStored() error {
	_, err := b.Compile()
	if err != nil && b.err == nil && b.refusal() != nil {
		if _, errOfGuess := Compile(For(b.jobID, b.specs)...); errOfGuess == nil {
			return nil
		}
	}
	return err
}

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
		if isStored := b.jobID != "" && b.sources == nil; !isStored {
			if b.memo.err = b.refusal(); b.memo.err != nil {
				return
			}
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
	specs, sources, err := parseText(expr)
	if err != nil {
		return NewBuilder(err, Spec{Expr: expr})
	}
	b := NewBuilder(nil, specs...)
	if slices.ContainsFunc(sources, func(src source) bool { return src != source{} }) { // most have nothing to keep
		b.sources = sources
	}
	return b
}

// UnionBuilder joins schedules, and keeps the first error among them.
func UnionBuilder(schedules ...Builder) Builder {
	var specs []Spec
	var err error
	var sources []source
	for _, b := range schedules {
		for i, s := range b.specs {
			specs = append(specs, s)
			sources = append(sources, b.source(i))
		}
		if err == nil {
			err = b.err
		}
	}
	if err == nil && len(specs) == 0 {
		err = &Error{Field: "union", Reason: "has no schedules", Hint: "join 1 to 64", Pos: -1}
	}
	out := NewBuilder(err, specs...)
	out.sources = sources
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
	b = b.checkZone(loc)
	if b.err != nil || b.IsZero() {
		return b
	}
	return b.withSources(func(spec *Spec, src *source) {
		wasChosen := src.zone == zoneOfText || src.zone == zoneOfIn
		if was := cmp.Or(spec.Zone, "UTC"); wasChosen && was != loc.String() {
			src.replacedZone = cmp.Or(src.replacedZone, was)
		}
		spec.Zone = loc.String()
		src.zone = zoneOfIn
		src.clock.applyTo(spec, loc)
	})
}

// DefaultZone sets the time zone where none is set.
func (b Builder) DefaultZone(loc *time.Location) Builder {
	b = b.checkZone(loc)
	if b.err != nil || b.IsZero() {
		return b
	}
	return b.withSources(func(spec *Spec, src *source) {
		if src.zone == zoneUnset {
			spec.Zone = loc.String()
			src.zone = zoneByDefault
			src.clock.applyTo(spec, loc)
		}
	})
}

// Except excludes the times of other, which must be plain cron expressions in the same zone.
func (b Builder) Except(other Builder) Builder {
	if b.err == nil && other.err != nil && !b.IsZero() {
		b.err = other.err
		b = b.withSpecs(b.specs) // drops the cached result of Compile
	}
	for i, excluded := range other.specs {
		from := other.source(i)
		if from.clock != (clockRules{}) { // times are excluded on the wall clock, before these apply
			excluded.Gap = GapShift
			excluded.Repeat = RepeatAuto
		}
		if from.refusal != nil && !b.IsZero() {
			b = b.withSources(func(_ *Spec, src *source) { src.refusal = from.refusal })
		}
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
	return b.Anchor(t).With(func(spec *Spec) {
		spec.From = t
		spec.FirstDay = ""
	})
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

// Err returns the first error of a constructor or method, or else why new jobs cannot have the text.
// Compile may find others.
func (b Builder) Err() error {
	if b.err != nil || b.sources == nil {
		return b.err
	}
	return b.refusal()
}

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
	if len(b.specs) == 0 || b.Err() != nil {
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
