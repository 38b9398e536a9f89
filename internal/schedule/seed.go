package schedule

import (
	"math/bits"
	"slices"
	"strconv"
	"strings"
)

// picker returns which of n values an H in a field stands for, from 0 to n-1. n is at most 60.
type picker func(f field, n int) int

// hasher returns the picker that takes the values from the hash of a seed.
func hasher(seed string) picker {
	return func(f field, n int) int { return choice{f, n}.of(seed) }
}

// choice is an H in an expression: it stands for one of n values.
type choice struct {
	field field
	n     int
}

func (c choice) of(seed string) int {
	pick, _ := bits.Mul64(hash(seed, int64(c.field)), uint64(c.n))
	return int(pick)
}

// choicesOf lists each H in specs whose value is chosen by a hash of the job's ID, with its field
// and its number of possible values. It finds them by parsing with a callback that only records
// them. ok is false if an expression is invalid.
func choicesOf(specs []Spec) (out []choice, ok bool) {
	record := func(f field, n int) int {
		out = append(out, choice{f, n})
		return 0
	}
	for _, s := range specs {
		if !s.needsSeed() {
			continue
		}
		exprs := []string{s.Expr}
		if s.Not != "" {
			exprs = append(exprs, strings.Split(s.Not, "+")...)
		}
		for _, expr := range exprs {
			expr, _ = cutAndDaysMark(expr)
			if _, err := readExpression(expr, record); err != nil {
				return nil, false
			}
		}
	}
	return out, true
}

// seedOf returns the seed for a job's ID, or for a store.SeriesID with a group. The group alone decides then, so that it
// keeps its times in another job. Its name is hashed, because a seed allows few characters.
func seedOf(id string) string {
	_, group, isOfGroup := strings.Cut(id, "\x00")
	if !isOfGroup {
		return id
	}
	return strconv.FormatUint(hash(group, 0), 36)
}

// Hashed reports whether an H in the expressions depends on the job.
func Hashed(specs []Spec) bool { return slices.ContainsFunc(specs, Spec.needsSeed) }

// For returns the Specs as they are for a job: where an H has no seed yet, the
// job's ID is its seed.
func For(job string, specs []Spec) []Spec {
	out := slices.Clone(specs)
	for i := range out {
		if out[i].needsSeed() {
			out[i].Seed = seedOf(job)
		}
	}
	return out
}

// needsSeed reports whether s still needs a job's ID as its seed. It does if it has no seed and uses
// H, the cron value that is chosen by a hash of the seed.
func (s Spec) needsSeed() bool {
	if s.Kind != KindCron || s.Seed != "" {
		return false
	}
	for _, word := range append(words(s.Expr), words(s.Not)...) {
		if hasHashItem(word.text) {
			return true
		}
	}
	return false
}
