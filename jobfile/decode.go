package jobfile

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
)

// decoder converts values to jobs and collects their problems.
type decoder struct {
	options   Options
	problems  []Problem
	job       string // the ID of the job that is being read
	jobs      []chronos.Job
	lines     map[string]int              // of each job, by its ID
	schedules map[string]chronos.Schedule // by text: many jobs share one
}

func newDecoder(o Options) *decoder {
	return &decoder{options: o.withDefaults(), jobs: []chronos.Job{}, lines: map[string]int{}, schedules: map[string]chronos.Schedule{}}
}

func (d *decoder) decode(v Value) ([]chronos.Job, error) {
	d.readTopLevel(v)
	if len(d.problems) > 0 {
		return nil, &Error{Problems: d.problems}
	}
	return d.jobs, nil
}

// located is a value with its path in the file.
type located struct {
	d    *decoder
	path string
	v    Value
}

// fields maps the names that an object may have to the functions that read them.
type fields map[string]func(located)

func (p located) problem(format string, args ...any) {
	if len(p.d.problems) >= MaxProblems {
		return
	}
	p.d.problems = append(p.d.problems, Problem{
		Line: p.v.Line, Column: p.v.Column, Path: p.path, Job: p.d.job, Reason: fmt.Sprintf(format, args...),
	})
}

// is reports whether the value has the given kind, and records a problem if not.
func (p located) is(kind Kind) bool {
	if p.v.Kind == kind {
		return true
	}
	if p.v.Kind == Null {
		p.problem("is null; leave it out for the default")
		return false
	}
	p.problem("is %s where %s is wanted", p.v.Kind, kind)
	return false
}

// readFields reads the fields of an object, each with its function in known. It records a problem
// for each field that is unknown or occurs twice.
func (p located) readFields(known fields) {
	if !p.is(Object) {
		return
	}
	seen := map[string]bool{}
	for _, f := range p.v.Fields {
		at := located{p.d, join(p.path, f.Name), f.Value}
		read, ok := known[f.Name]
		switch {
		case !ok:
			at.v.Line, at.v.Column = f.Line, f.Column
			at.problem("is not a field that a job file knows; %s", suggest(f.Name, known))
		case seen[f.Name]:
			at.v.Line, at.v.Column = f.Line, f.Column
			at.problem("is there twice; leave one of them out")
		default:
			read(at)
		}
		seen[f.Name] = true
	}
}

func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}

// suggest returns the known field that was probably meant, or else all known fields.
func suggest(name string, known fields) string {
	all := slices.Sorted(maps.Keys(known))
	for _, k := range all {
		if editDistance(strings.ToLower(strings.ReplaceAll(name, "-", "_")), k) <= 2 {
			return fmt.Sprintf("%q was meant, perhaps", k)
		}
	}
	return "it knows " + strings.Join(all, ", ")
}

// editDistance returns how many letters must be changed, added or removed to turn a into b. If that
// is clearly more than two, it returns 64.
func editDistance(a, b string) int {
	if len(a) > 64 || len(a)-len(b) > 2 || len(b)-len(a) > 2 {
		return 64
	}
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			diagonal, row[j+1] = row[j+1], min(row[j]+1, row[j+1]+1, diagonal+cost)
		}
	}
	return row[len(b)]
}

// text returns a function that reads a string into to.
func text[T ~string](to *T) func(located) {
	return func(p located) {
		if p.is(String) {
			*to = T(p.v.Text)
		}
	}
}

func boolean(to *bool) func(located) {
	return func(p located) {
		if p.is(Bool) {
			*to = p.v.Text == "true"
		}
	}
}

// integer returns a function that reads a whole number into to.
func integer(to *int) func(located) {
	return func(p located) {
		if !p.is(Number) {
			return
		}
		n, err := strconv.Atoi(p.v.Text)
		if err != nil {
			p.problem("is %s where a whole number is wanted", p.v.Text)
			return
		}
		*to = n
	}
}

// number returns a function that reads a number into to.
func number(to *float64) func(located) {
	return func(p located) {
		if !p.is(Number) {
			return
		}
		n, err := strconv.ParseFloat(p.v.Text, 64)
		if err != nil {
			p.problem("is %s, which is too large", p.v.Text)
			return
		}
		*to = n
	}
}

// duration returns a function that reads a duration, such as "5m", into to.
func duration(to *time.Duration) func(located) {
	return func(p located) {
		if p.v.Kind == Number {
			p.problem("has no unit; write it as a text, such as \"5m\" or \"1h30m\"")
			return
		}
		if !p.is(String) {
			return
		}
		d, err := ParseDuration(p.v.Text)
		if err != nil {
			p.problem("is %.40q, which is not a duration; write it like 90s, 5m, 1h30m or 2 days", p.v.Text)
			return
		}
		*to = d
	}
}

// oneOf returns a function that reads a text into to, and records a problem unless it is among all.
func oneOf[T ~string](to *T, all ...T) func(located) {
	return func(p located) {
		if !p.is(String) {
			return
		}
		if *to = T(p.v.Text); !slices.Contains(all, *to) {
			p.problem("is %.40q; use one of %s", p.v.Text, strings.Trim(fmt.Sprint(all), "[]"))
		}
	}
}

// mapOf returns a function that reads an object with arbitrary names, such as labels, into to.
func mapOf[T any](to *map[string]T, read func(*T) func(located)) func(located) {
	return func(p located) {
		if !p.is(Object) {
			return
		}
		*to = make(map[string]T, len(p.v.Fields))
		for _, f := range p.v.Fields {
			at := located{p.d, p.path + "[" + f.Name + "]", f.Value}
			if _, twice := (*to)[f.Name]; twice {
				at.problem("is there twice; leave one of them out")
			}
			var v T
			read(&v)(at)
			(*to)[f.Name] = v
		}
	}
}

// list returns a function that reads a list into to, and each item with the function read.
func list[T any](to *[]T, read func(*T) func(located)) func(located) {
	return func(p located) {
		if !p.is(List) {
			return
		}
		for i, item := range p.v.Items {
			var v T
			read(&v)(located{p.d, fmt.Sprintf("%s[%d]", p.path, i), item})
			*to = append(*to, v)
		}
	}
}
