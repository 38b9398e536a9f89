package main

import (
	"context"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestMain(m *testing.M) {
	if text := os.Getenv(taskEnv); text != "" { // measurements are processes of their own
		exit(childMain(context.Background(), text))
	}
	os.Exit(m.Run())
}

// TestLostStartsAreRefused: a measurement that does not find what it should have
// found must not count, whichever it is. All starts are forgotten here.
func TestLostStartsAreRefused(t *testing.T) {
	s, err := parse([]string{"-short", "-lose", "1", "-dir", t.TempDir(), "-case", "everyday$|workflows|signals|batches|mails|quiet|late-some|rate|bulk|put-one|empty|open", "-engine", "chronos$|robfig|timer"})
	if err != nil {
		t.Fatal(err)
	}
	r := &run{settings: s, dir: s.Dir, w: io.Discard}
	r.measureAll(t.Context())
	if len(r.outcomes) < 10 {
		t.Fatalf("%d measurements", len(r.outcomes))
	}
	for _, o := range r.outcomes {
		switch err := o.whyRefused(); {
		case err == nil:
			t.Errorf("%s by %s counts, although everything was forgotten", o.Case, o.Engine)
		case !strings.Contains(err.Error(), "instead of") && !strings.Contains(err.Error(), "have no start"):
			t.Errorf("%s by %s: %v", o.Case, o.Engine, err)
		}
	}
}

// TestEveryday: in each variant, every item succeeds once and is recorded, within the limit.
func TestEveryday(t *testing.T) {
	s, err := parse([]string{"-short", "-items", "40", "-dir", t.TempDir(), "-case", "everyday"})
	if err != nil {
		t.Fatal(err)
	}
	if err := measure(t.Context(), s, t.Output()); err != nil {
		t.Error(err)
	}
}

// TestDrainFigures: neither a slow start nor a slow tail counts, and a failed attempt is busy without adding to the rate.
func TestDrainFigures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDrain(workload{nodes: 1, work: time.Second}, 10)
		for n := range 10 {
			if n == 0 || n == 9 {
				time.Sleep(time.Hour)
			}
			for _, err := range []error{io.EOF, nil} {
				d.enter(0)
				time.Sleep(time.Second)
				d.leave(0, err)
			}
		}
		c := &child{}
		err := c.reportDrain(d, everydayLimit, 10)
		want := []figure{{"rate", 0.5, "/s"}, {"busy", 100.0 / everydayLimit, "%"}}
		if err != nil || !slices.Equal(c.Figures, want) {
			t.Errorf("%v, %v; want %v", c.Figures, err, want)
		}
	})
}

// TestExceededLimitIsRefused: the limit holds for each node, even if the others are idle.
func TestExceededLimitIsRefused(t *testing.T) {
	d := newDrain(workload{nodes: 3}, 100)
	for range everydayLimit + 1 {
		d.enter(1)
	}
	err := new(child).reportDrain(d, everydayLimit, 100)
	if err == nil || !strings.Contains(err.Error(), "21 handlers ran at once") {
		t.Errorf("got %v", err)
	}
}

// TestUnder: a tracer around the client of a server would slow more than its disk.
func TestUnder(t *testing.T) {
	r := &run{settings: settings{Cases: "everyday$", Count: 1, Postgres: "unused", Redis: "unused", Under: "strace -f"}}
	for _, task := range r.tasks() {
		if traced := slices.Equal(task.under, []string{"strace", "-f"}); traced != (task.Engine == "chronos" || task.Engine == "river-sqlite") {
			t.Errorf("%s runs under %q", task.Engine, task.under)
		}
	}
}

// TestShort: what is asked for by name stands, wherever it is.
func TestShort(t *testing.T) {
	for _, args := range [][]string{{"-short"}, {"--short=true"}, {"-count", "2", "-short", "-many", "7"}} {
		s, err := parse(args)
		if err != nil || !s.Short || s.Sizes.History != short.History || s.Sizes.Many != short.Many && s.Sizes.Many != 7 {
			t.Errorf("%v: %+v, %v", args, s, err)
		}
	}
	if s, err := parse([]string{"-many", "7"}); err != nil || s.Sizes.Many != 7 || s.Sizes.History != full.History {
		t.Errorf("%+v, %v", s, err)
	}
}

func TestRefused(t *testing.T) {
	for name, o := range map[string]*outcome{
		"nothing was counted": {},
		"one is missing":      {Controls: []control{{"starts", 9, 10}}},
		"one is too many":     {Controls: []control{{"starts", 10, 10}, {"rows", 11, 10}}},
		"nothing was to run":  {Controls: []control{{"starts", 0, 0}}},
		"it failed":           {Controls: []control{{"starts", 10, 10}}, Err: "no"},
	} {
		if o.whyRefused() == nil {
			t.Errorf("%s: it counts", name)
		}
	}
	good := &outcome{Controls: []control{{"starts", 10, 10}}}
	if err := good.whyRefused(); err != nil {
		t.Error(err)
	}
}

// TestTicks: starts belong to the second they are for, also when they are more than
// a second late; what is missing is noticed.
func TestTicks(t *testing.T) {
	from := time.Unix(1_800_000_000, 0)
	to := from.Add(10 * time.Second)
	fill := func(late time.Duration, skip int) *startLog {
		k := newStartLog(1, 12, 0)
		for i := range 11 {
			if i != skip {
				k.recordNext(0, from.Add(time.Duration(i)*time.Second+late))
			}
			late -= late / 4
		}
		return k
	}
	late, missing := fill(1900*time.Millisecond, -1).lateness(from, to)
	if missing != 0 || len(late) != 10 || late[0] != 1900*time.Millisecond {
		t.Errorf("late: %v, %d missing", late, missing)
	}
	if _, missing := fill(time.Millisecond, -1).lateness(from, to); missing != 0 {
		t.Errorf("%d missing", missing)
	}
	if _, missing := fill(time.Millisecond, 4).lateness(from, to); missing != 1 {
		t.Errorf("a start that was left out: %d missing", missing)
	}
	k := newStartLog(2, 12, 0)
	k.firstDueSecond = from.Unix()
	for i := range 10 {
		k.recordForDue(0, from.Add(time.Duration(i)*time.Second), from.Add(time.Duration(i)*time.Second+time.Millisecond))
	}
	k.recordForDue(0, from, from.Add(time.Hour))
	if k.surplusStarts.Load() != 1 {
		t.Error("a due time that fired twice was not noticed")
	}
	if _, missing := k.lateness(from, to); missing != 10 {
		t.Errorf("a job without a start: %d missing", missing)
	}
}

func TestVerdicts(t *testing.T) {
	rows := []row{
		{"chronos", []*outcome{{Controls: []control{{"x", 1, 1}}, Figures: []figure{{"rate", 90, "/s"}, {"p99", 4, "ms"}}}}},
		{"chronos-b", []*outcome{{Controls: []control{{"x", 1, 1}}, Figures: []figure{{"rate", 110, "/s"}, {"p99", 9, "ms"}}}}},
		{"river", []*outcome{{Controls: []control{{"x", 1, 1}}, Figures: []figure{{"rate", 50, "/s"}, {"p99", 3, "ms"}}}}},
		{"asynq", []*outcome{{Controls: []control{{"x", 0, 1}}, Figures: []figure{{"rate", 500, "/s"}}}}}, // does not count
	}
	for _, c := range []struct {
		g          goal
		known, met bool
	}{
		{goal{figure: "rate", higherIsBetter: true, timesPeer: 2, peerPattern: "river|asynq"}, true, true},
		{goal{figure: "rate", engine: "chronos", higherIsBetter: true, timesPeer: 2, peerPattern: "river|asynq"}, true, false},
		{goal{figure: "p99", timesPeer: 1, peerPattern: "river"}, true, false},
		{goal{figure: "p99", timesPeer: 1, peerPattern: "robfig"}, false, false},
		{goal{figure: "p99", limit: 5}, true, true},
	} {
		v, ok := c.g.judge("x", rows)
		if !ok || v.Known != c.known || v.Met != c.met {
			t.Errorf("%+v: %+v", c.g, v)
		}
	}
}

// TestMissedMemoryGoalFails: of all goals, only those for memory fail a run.
func TestMissedMemoryGoalFails(t *testing.T) {
	for _, c := range []struct {
		name   string
		figure figure
		short  bool
		fails  bool
	}{
		{name: "mails", figure: figure{"peak", 300, "MiB"}},
		{name: "mails", figure: figure{"peak", 301, "MiB"}, fails: true},
		{name: "mails", figure: figure{"peak", 301, "MiB"}, short: true},
		{name: "empty", figure: figure{"resident", 41, "MiB"}, fails: true},
		{name: "empty", figure: figure{"cpu", 100, "%"}},
		{name: "schedules", figure: figure{"unmapped", 1000, "MiB"}}, // its peer takes no part
	} {
		o := &outcome{Case: c.name, Engine: "chronos", Controls: []control{{"x", 1, 1}}, Figures: []figure{c.figure}}
		r := &run{settings: settings{Short: c.short}}
		if err := r.checkMemoryGoals(judge([]*outcome{o})); (err != nil) != c.fails {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

// TestGoalsNameEngines: a goal whose peers do not exist would never be judged.
func TestGoalsNameEngines(t *testing.T) {
	for _, b := range benches() {
		for _, g := range b.goals {
			found := g.peerPattern == ""
			for _, e := range b.engines {
				found = found || regexp.MustCompile(g.peerPattern).MatchString(e.name)
			}
			if !found {
				t.Errorf("%s: nobody is called %q", b.name, g.peerPattern)
			}
		}
	}
}
