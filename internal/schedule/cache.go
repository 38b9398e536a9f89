package schedule

import (
	"slices"
	"sync"
	"time"
)

// Cache compiles each schedule once from its text form, because many jobs share one text. The zero
// value is ready, and safe for concurrent use.
type Cache struct {
	compiler Compiler // loads each zone once

	mu          sync.Mutex
	byText      map[string]cached
	zoneVersion int // counts the changes of time-zone data that Refresh has found
	warned      map[string]bool
}

type cached struct {
	sched  *Schedule
	source []Spec // what it was compiled from

	// If the text has an H, its schedule depends on the job. It is kept under the key of keyFor.
	hashedSpecs []Spec
	choices     []choice
}

// keyFor returns the cache key for a text with H, the cron value that is chosen by a hash of the
// job's ID. The key is the text, a zero byte, and one byte for each choice, so jobs with the same
// choices share a schedule.
func (c *cached) keyFor(text, job string) string {
	key := make([]byte, 0, len(text)+1+len(c.choices))
	key = append(append(key, text...), 0)
	for _, one := range c.choices {
		key = append(key, byte(one.of(seedOf(job))))
	}
	return string(key)
}

// maxCacheEntries limits the memory: beyond it, each new schedule replaces some other one.
const maxCacheEntries = 10_000

// Get returns the compiled schedule for a text, and caches it. In a text such as "H * * * *", H
// stands for a value that is chosen by a hash of the job's ID. Such a text has one entry for its
// parsed Specs, and one schedule for each combination of chosen values.
func (c *Cache) Get(text, job string) (*Schedule, error) {
	found, zoneVersion, ok := c.cachedFor(text)
	if ok && found.hashedSpecs == nil {
		return found.sched, nil
	}
	if !ok {
		specs, err := Parse(text)
		if err != nil {
			return nil, err
		}
		if !Hashed(specs) {
			return c.compile(text, specs, zoneVersion)
		}
		choices, valid := choicesOf(specs)
		if !valid {
			return c.compiler.Compile(For(job, specs)...) // returns the error
		}
		found = cached{hashedSpecs: specs, choices: choices}
		c.keep(text, found, zoneVersion)
	}
	key := found.keyFor(text, job)
	shared, zoneVersion, ok := c.cachedFor(key)
	if ok {
		return shared.sched, nil
	}
	return c.compile(key, For(job, found.hashedSpecs), zoneVersion)
}

// Describe says in words when the schedule of Get is due. It returns "" if the text is empty or not valid.
func (c *Cache) Describe(text, job string) string {
	if text == "" {
		return ""
	}
	sched, err := c.Get(text, job)
	if err != nil {
		return ""
	}
	return sched.Describe()
}

// compile compiles the schedule of a key and keeps it.
func (c *Cache) compile(key string, specs []Spec, zoneVersion int) (*Schedule, error) {
	sched, err := c.compiler.Compile(specs...)
	if err == nil {
		c.keep(key, cached{sched: sched, source: specs}, zoneVersion)
	}
	return sched, err
}

// Specs is like Parse, but does not parse a text whose schedule is compiled already. The result is
// shared, so callers must not change it.
func (c *Cache) Specs(text string) ([]Spec, error) {
	switch found, _, ok := c.cachedFor(text); {
	case !ok:
		return Parse(text)
	case found.hashedSpecs != nil:
		return found.hashedSpecs, nil
	default:
		return found.source, nil
	}
}

// Knows reports whether the cache has compiled the text for a job from exactly these Specs. It
// compares them because invalid Specs can have the same text as valid ones.
func (c *Cache) Knows(text, job string, specs []Spec) bool {
	found, _, ok := c.cachedFor(text)
	if ok && found.hashedSpecs != nil { // the text has an H, so its schedule depends on the job
		shared, _, compiled := c.cachedFor(found.keyFor(text, job))
		return compiled && shared.sched != nil && slices.Equal(found.hashedSpecs, specs)
	}
	return ok && found.sched != nil && slices.Equal(found.source, specs)
}

// warnedMax limits how many texts are warned of.
const warnedMax = 100

// FirstWarning reports whether a warning about a text is the first. One line is enough for a text
// that a thousand jobs share, or that is put at every start of a program.
func (c *Cache) FirstWarning(text string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.warned[text] || len(c.warned) >= warnedMax {
		return false
	}
	if c.warned == nil {
		c.warned = map[string]bool{}
	}
	c.warned[text] = true
	return true
}

// Refresh reports whether the machine's time-zone data has changed, as far as it matters in the
// next ten years. If so, the cache compiles all schedules again, each when it is next used.
func (c *Cache) Refresh(now time.Time) (changed bool) {
	changed = c.compiler.refresh(now)
	if changed {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.byText = nil
		c.zoneVersion++
	}
	return changed
}

func (c *Cache) cachedFor(key string) (found cached, zoneVersion int, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	found, ok = c.byText[key]
	return found, c.zoneVersion, ok
}

// keep stores an entry, and evicts an arbitrary one if the cache is full. It stores nothing if the
// time-zone data has changed since the caller read zoneVersion, because the entry may be stale.
func (c *Cache) keep(key string, entry cached, zoneVersion int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if zoneVersion != c.zoneVersion {
		return
	}
	if c.byText == nil {
		c.byText = map[string]cached{}
	}
	if len(c.byText) >= maxCacheEntries {
		for other := range c.byText {
			delete(c.byText, other)
			break
		}
	}
	c.byText[key] = entry
}
