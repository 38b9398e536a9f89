package jobfile

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/base/editdistance"
	"github.com/chronos-go/chronos/internal/schedule"
)

// decoder converts values to jobs and collects their problems.
type decoder struct {
	options      Options
	problems     []Problem
	currentJobID string // the ID of the job that is being read
	jobs         []chronos.Job
	lineOfJob    map[string]int              // of each job, by its ID
	schedules    map[string]chronos.Schedule // by text: many jobs share one
	compiler     schedule.Compiler           // loads each time zone once
	memory       memoryUse

	// All jobs are read into job and payload by the same functions, which would otherwise be most of the
	// garbage of a large file.
	job       chronos.Job
	payload   payload
	jobFields fields
}

func newDecoder(o Options) *decoder {
	d := &decoder{options: o.withDefaults(), jobs: []chronos.Job{}, schedules: map[string]chronos.Schedule{}}
	d.jobFields = jobFields(&d.job, &d.payload)
	return d
}

func (d *decoder) decode(v Value) ([]chronos.Job, error) {
	if err := d.readTopLevel(v); err != nil {
		return nil, err
	}
	if len(d.problems) > 0 {
		return nil, &Error{Problems: d.problems}
	}
	return d.jobs, nil
}

// located is a value with its path in the file.
type located struct {
	decoder *decoder
	path    string
	value   Value
}

// fields maps the names that an object may have to the functions that read them.
type fields map[string]func(located)

func (p located) problem(format string, args ...any) {
	if len(p.decoder.problems) >= MaxProblems {
		return
	}
	p.decoder.problems = append(p.decoder.problems, Problem{
		Line: p.value.Line, Column: p.value.Column, Path: p.path, Job: p.decoder.currentJobID, Reason: fmt.Sprintf(format, args...),
	})
}

// expectKind reports whether the value has the given kind, and records a problem if not.
func (p located) expectKind(kind Kind) bool {
	if p.value.Kind == kind {
		return true
	}
	p.problem("is %s where %s is wanted", p.value.Kind, kind)
	return false
}

// readFields reads the fields of an object, each with its function in known. It records a problem
// for each field that is unknown or occurs twice.
func (p located) readFields(known fields) {
	if !p.expectKind(Object) {
		return
	}
	for i, f := range p.value.Fields {
		if len(p.decoder.problems) >= MaxProblems {
			return
		}
		child := located{p.decoder, join(p.path, f.Name), f.Value}
		read, ok := known[f.Name]
		switch {
		case !ok:
			// Point at the name, not at its value.
			child.value.Line = f.Line
			child.value.Column = f.Column
			child.problem("is not a field that a job file knows; %s", suggest(f.Name, known))
		case slices.ContainsFunc(p.value.Fields[:i], func(earlier Field) bool { return earlier.Name == f.Name }):
			child.value.Line = f.Line
			child.value.Column = f.Column
			child.problem("is there twice; leave one of them out")
		default:
			read(child)
		}
	}
}

// object returns a function that reads an object with these fields.
func object(known fields) func(located) {
	return optional(func(p located) { p.readFields(known) })
}

func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}

// otherNames lists what other schedulers call the fields, in lower case and without underscores. A
// name counts in an object that has the field.
var otherNames = []struct{ names, field, advice string }{
	{"name jobname jobid key", "id", ""},
	{"timezone tz zone crontz location", "schedule", `the time zone is a part of "schedule": "CRON_TZ=Europe/Berlin 0 9 * * *"`},
	{"cron crontab cronexpression expression spec when", "schedule", ""},
	{"every interval period", "schedule", `an interval is a "schedule": "@every 5m"`},
	{"jitter", "schedule", `it is a part of "schedule": "0 9 * * *; jitter=30s"`},
	{"command cmd task func function run", "handler", `"handler" names a function of your program, which gets the "payload"`},
	{"args arguments params data body", "payload_json", ""},
	{"retries maxretries attempts maxattempts backofflimit", "retry", `write "retry": {"max_attempts": 3}, which counts the first attempt`},
	{"retries maxretries attempts", "max_attempts", `write "max_attempts", which counts the first attempt`},
	{"enabled disabled paused suspend", "id", "a file does not say whether a job is paused; call Pause, or run chronos pause"},
	{"url", "webhook", `write "webhook": {"url": "https://example.com/"}`},
	{"tags", "labels", ""},
	{"concurrencypolicy", "overlap", ""},
}

// suggest returns the known field that was probably meant, or else all known fields.
func suggest(name string, known fields) string {
	plain := strings.NewReplacer("_", "", "-", "", " ", "").Replace(strings.ToLower(name))
	for _, other := range otherNames {
		if known[other.field] != nil && slices.Contains(strings.Fields(other.names), plain) {
			return cmp.Or(other.advice, fmt.Sprintf("%q was meant, perhaps", other.field))
		}
	}
	all := slices.Sorted(maps.Keys(known))
	const maxTypos = 2
	typed := strings.ToLower(strings.ReplaceAll(name, "-", "_"))
	for _, k := range all {
		// The length comes first, because a name may have megabytes.
		if len(typed) <= len(k)+maxTypos && editdistance.Between(typed, k) <= maxTypos {
			return fmt.Sprintf("%q was meant, perhaps", k)
		}
	}
	return "it knows " + strings.Join(all, ", ")
}

// mapOf returns a function that reads an object with arbitrary names, such as labels, into to.
// readerFor, such as secret, makes the function that reads one value into a given variable.
func mapOf[T any](to *map[string]T, readerFor func(*T) func(located)) func(located) {
	return func(p located) {
		if p.value.isEmpty() || !p.expectKind(Object) {
			return
		}
		*to = make(map[string]T, len(p.value.Fields))
		p.decoder.memory.keep(mapBytes + len(p.value.Fields)*entryBytes)
		var element T
		read := readerFor(&element)
		for _, f := range p.value.Fields {
			child := located{p.decoder, p.path + "[" + f.Name + "]", f.Value}
			if _, twice := (*to)[f.Name]; twice {
				child.problem("is there twice; leave one of them out")
			}
			if f.Value.Kind == Null && strings.Contains(f.Name, ":") { // YAML reads {a:b} as one name
				child.problem("has no value; put a space after the colon")
			}
			read(child)
			p.decoder.memory.keep(len(f.Name))
			(*to)[f.Name] = element
		}
	}
}

// list returns a function that reads a list into to. readerFor, such as integer, makes the function
// that reads one item into a given variable.
func list[T any](to *[]T, readerFor func(*T) func(located)) func(located) {
	return func(p located) {
		items := p.value.Items
		if p.value.Kind != List && !p.value.isEmpty() { // PowerShell writes a list of one as its item
			items = []Value{p.value}
		}
		p.decoder.memory.keep(len(items) * entryBytes)
		for i, item := range items {
			child := located{p.decoder, fmt.Sprintf("%s[%d]", p.path, i), item}
			if item.isEmpty() {
				child.problem("is empty; take it out of the list")
				continue
			}
			var element T
			readerFor(&element)(child)
			*to = append(*to, element)
		}
	}
}
