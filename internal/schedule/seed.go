package schedule

import (
	"math/bits"
	"slices"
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

// choicesOf returns the choices in expressions that depend on the job. Two jobs for which they have
// the same results are due at the same times. ok is false if an expression is not valid.
func choicesOf(specs []Spec) (out []choice, ok bool) {
	note := func(f field, n int) int {
		out = append(out, choice{f, n})
		return 0
	}
	for _, s := range specs {
		if !s.hashed() {
			continue
		}
		exprs := []string{s.Expr}
		if s.Not != "" {
			exprs = append(exprs, strings.Split(s.Not, "+")...)
		}
		for _, expr := range exprs {
			expr, _ = cutAnd(expr)
			if _, err := readExpression(expr, note); err != nil {
				return nil, false
			}
		}
	}
	return out, true
}

// Hashed reports whether an H in the expressions depends on the job.
func Hashed(specs []Spec) bool { return slices.ContainsFunc(specs, Spec.hashed) }

// For returns the Specs as they are for a job: where an H has no seed yet, the
// job's ID is its seed.
func For(job string, specs []Spec) []Spec {
	out := slices.Clone(specs)
	for i := range out {
		if out[i].hashed() {
			out[i].Seed = job
		}
	}
	return out
}

// hashed reports whether an expression of s has an H, and no seed for it yet.
func (s Spec) hashed() bool {
	if s.Kind != KindCron || s.Seed != "" {
		return false
	}
	for _, word := range append(words(s.Expr), words(s.Not)...) {
		if hashes(word.text) {
			return true
		}
	}
	return false
}
