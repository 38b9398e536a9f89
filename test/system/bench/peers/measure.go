package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// run is one run of this program.
type run struct {
	settings settings
	dir      string
	w        io.Writer

	mu       sync.Mutex
	outcomes []*outcome
	refused  []string
}

// report is what -json writes.
type report struct {
	Machine  machine
	Settings settings
	Outcomes []*outcome
	Verdicts []verdict
}

// measure runs the chosen measurements, and prints their figures and whether goals are met.
func measure(ctx context.Context, s settings, w io.Writer) (err error) {
	r := &run{settings: s, dir: s.Dir, w: w}
	if r.dir == "" {
		if r.dir, err = os.MkdirTemp("", "chronos-peers-"); err != nil {
			return err
		}
		defer os.RemoveAll(r.dir)
	}
	m := describeMachine(r.dir)
	fmt.Fprintln(w, m)
	if s.Under != "" {
		fmt.Fprintf(w, "engines without a server run under: %s\n\n", s.Under)
	}
	r.measureAll(ctx)
	if !s.Keep {
		if err := os.RemoveAll(filepath.Join(r.dir, "prepared")); err != nil {
			return err
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	m.recordLoadAfter()
	verdicts := judge(r.outcomes)
	r.printTable(verdicts)
	fmt.Fprintf(w, "\nload %.2f before, %.2f after\n", m.LoadBefore, m.LoadAfter)
	if err := r.write(report{m, s, r.outcomes, verdicts}); err != nil {
		return err
	}
	return errors.Join(r.checkOutcomes(), r.checkMemoryGoals(verdicts))
}

// checkOutcomes returns an error if a measurement was refused, or if there was none.
func (r *run) checkOutcomes() error {
	if len(r.refused) > 0 {
		return fmt.Errorf("%d of %d measurements do not count:\n  %s", len(r.refused), len(r.outcomes), strings.Join(r.refused, "\n  "))
	}
	if len(r.outcomes) == 0 {
		return fmt.Errorf("no case matches %q with an engine that matches %q", r.settings.Cases, r.settings.Engines)
	}
	return nil
}

// checkMemoryGoals returns an error that names each missed goal for memory. The figures of -short mean nothing, so
// they miss none.
func (r *run) checkMemoryGoals(verdicts []verdict) error {
	if r.settings.Short {
		return nil
	}
	var missed []error
	for _, v := range verdicts {
		if v.IsMemory && v.Known && !v.Met {
			missed = append(missed, fmt.Errorf("the case %s needs too much memory: goal %s", v.Case, v.Text))
		}
	}
	return errors.Join(missed...)
}

// measureAll runs all measurements in order, with -parallel some at once.
func (r *run) measureAll(ctx context.Context) {
	slots := make(chan struct{}, r.settings.Parallel)
	var working sync.WaitGroup
	defer working.Wait()
	for _, t := range r.tasks() {
		slots <- struct{}{}
		if ctx.Err() != nil {
			return
		}
		working.Go(func() {
			defer func() { <-slots }()
			r.measureOne(ctx, t)
		})
	}
}

// tasks lists the measurements to run: each chosen case with each chosen engine. It leaves out
// engines whose database is not given.
func (r *run) tasks() []task {
	cases, engines := regexp.MustCompile(r.settings.Cases), regexp.MustCompile(r.settings.Engines)
	var out []task
	for _, b := range benches() {
		if !cases.MatchString(b.name) {
			continue
		}
		for round := range r.settings.Count {
			for _, e := range b.engines {
				lacksDatabase := e.needs == needPostgres && r.settings.Postgres == "" || e.needs == needRedis && r.settings.Redis == ""
				if !engines.MatchString(e.name) || lacksDatabase {
					continue
				}
				t := task{Case: b.name, Engine: e.name, Settings: r.settings, Prepared: filepath.Join(r.dir, "prepared")}
				t.Dir = filepath.Join(r.dir, fmt.Sprintf("%s.%s.%d", b.name, e.name, round))
				if e.needs == "" { // the others leave the disk to their server
					t.under = strings.Fields(r.settings.Under)
				}
				out = append(out, t)
			}
		}
	}
	if r.settings.Parallel > 1 { // move the slow case "retention" to the front, so that the others run meanwhile
		i := slices.IndexFunc(out, func(t task) bool { return t.Case == "retention" })
		if i > 0 {
			out = slices.Insert(slices.Delete(slices.Clone(out), i, i+1), 0, out[i])
		}
	}
	return out
}

// measureOne runs one measurement, and prints its figures. If it failed, it also prints the end of
// its log.
func (r *run) measureOne(ctx context.Context, t task) {
	began := time.Now()
	log := &tail{}
	o, err := r.measureInProcess(ctx, t, log)
	if o == nil {
		o = &outcome{Case: t.Case, Engine: t.Engine}
	}
	if err != nil && o.Err == "" {
		o.Err = err.Error()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outcomes = append(r.outcomes, o)
	if err := o.whyRefused(); err != nil {
		r.refused = append(r.refused, fmt.Sprintf("%s by %s: %.200s", t.Case, t.Engine, firstLine(err.Error())))
	}
	r.printOutcome(o, time.Since(began))
	if o.whyRefused() != nil {
		fmt.Fprintf(r.w, "what it logged at last:\n%s\n", log)
	}
}

// tail keeps the end of what is written.
type tail struct {
	mu   sync.Mutex
	text []byte
}

// Write appends b, and keeps at least the last 4000 bytes. It trims only at twice that size, to copy
// less often.
func (t *tail) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, b...)
	const most = 4000
	if len(t.text) > 2*most {
		t.text = append(t.text[:0], t.text[len(t.text)-most:]...)
	}
	return len(b), nil
}

func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.text)
}

// measureInProcess runs a measurement in a process of its own, and returns what that reports.
func (r *run) measureInProcess(ctx context.Context, t task, log io.Writer) (*outcome, error) {
	if err := os.RemoveAll(t.Dir); err != nil {
		return nil, err
	}
	defer os.RemoveAll(t.Dir)
	p, err := launch(ctx, t, log)
	if err != nil {
		return nil, err
	}
	defer p.stdin.Close()
	m, err := p.await("outcome", 3*time.Hour)
	if err != nil && m.Outcome == nil {
		p.kill()
		return nil, err
	}
	return m.Outcome, p.cmd.Wait()
}

// printOutcome prints the figures of one measurement when it has ended.
func (r *run) printOutcome(o *outcome, took time.Duration) {
	var b strings.Builder
	fmt.Fprintf(&b, "%-15s %-20s", o.Case, o.Engine)
	for _, f := range o.Figures {
		fmt.Fprintf(&b, " %s %s", f.Name, amount(f.Value, f.Unit))
	}
	fmt.Fprintf(&b, "  (%.1f s, load %.1f, others %.1f cores)", took.Seconds(), o.Load, o.Others)
	if err := o.whyRefused(); err != nil {
		fmt.Fprintf(&b, "\n%-36s REFUSED: %s", "", firstLine(err.Error()))
	} else {
		for _, c := range o.Controls {
			fmt.Fprintf(&b, "\n%-36s counted: %s: %d", "", c.What, c.Got)
		}
	}
	for _, n := range o.Notes {
		fmt.Fprintf(&b, "\n%-36s %s", "", n)
	}
	fmt.Fprintln(r.w, b.String())
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}

// write saves the report to the file that -json names, if any.
func (r *run) write(report report) error {
	if r.settings.JSON == "" {
		return nil
	}
	report.Settings.Postgres = "" // it may hold a password
	text, err := json.MarshalIndent(report, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(r.settings.JSON, append(text, '\n'), 0o644)
}
