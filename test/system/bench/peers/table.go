package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
)

// verdict is what became of a goal.
type verdict struct {
	Case, Engine, Figure string
	Value, Bound         float64
	Met                  bool
	Known                bool // false: who it is compared with took no part
	IsMemory             bool
	Text                 string
}

// row is all measurements of one engine in one case.
type row struct {
	engine   string
	outcomes []*outcome
}

// values returns a figure's values from all rounds that count, sorted.
func (r row) values(figure string) []float64 {
	var out []float64
	for _, o := range r.outcomes {
		if v, ok := o.value(figure); ok && o.whyRefused() == nil {
			out = append(out, v)
		}
	}
	slices.Sort(out)
	return out
}

func (r row) median(figure string) (float64, bool) {
	all := r.values(figure)
	if len(all) == 0 {
		return 0, false
	}
	return (all[len(all)/2] + all[(len(all)-1)/2]) / 2, true
}

// rows collects the outcomes of a case by engine.
func rows(b bench, all []*outcome) []row {
	var out []row
	for _, e := range b.engines {
		r := row{engine: e.name}
		for _, o := range all {
			if o.Case == b.name && o.Engine == e.name {
				r.outcomes = append(r.outcomes, o)
			}
		}
		if len(r.outcomes) > 0 {
			out = append(out, r)
		}
	}
	return out
}

// judge checks all goals of all cases.
func judge(all []*outcome) []verdict {
	var out []verdict
	for _, b := range benches() {
		rs := rows(b, all)
		for _, g := range b.goals {
			if v, ok := g.judge(b.name, rs); ok {
				out = append(out, v)
			}
		}
	}
	return out
}

// judge compares a figure of Chronos with its goal. It returns false if Chronos was not measured.
// If the goal depends on other schedulers and none was measured, the verdict is not known.
func (g goal) judge(name string, rs []row) (verdict, bool) {
	ours := regexp.MustCompile("^chronos")
	if g.engine != "" {
		ours = regexp.MustCompile("^" + regexp.QuoteMeta(g.engine) + "$")
	}
	v := verdict{Case: name, Figure: g.figure, Bound: g.limit, IsMemory: g.isMemory}
	var ok bool
	if v.Engine, v.Value, ok = g.findBest(rs, ours, g.figure); !ok {
		return v, false
	}
	origin, unit := "", unitOf(rs, g.figure)
	if g.limit == 0 { // the best peer sets the bound
		peer, theirs, measured := g.findBest(rs, regexp.MustCompile(g.peerPattern), g.figure)
		if !measured {
			v.Text = fmt.Sprintf("%s: not known, %s took no part", g.figure, strings.Trim(g.peerPattern, "^$"))
			return v, true
		}
		v.Bound = g.timesPeer * theirs
		origin = fmt.Sprintf(", %g × %s", g.timesPeer, peer)
	}
	v.Known, v.Met = true, v.Value == v.Bound || g.isBetter(v.Value, v.Bound)
	word, than := "MISSED", "at most"
	if v.Met {
		word = "met"
	}
	if g.higherIsBetter {
		than = "at least"
	}
	v.Text = fmt.Sprintf("%s: %s of %s is %s; wanted: %s %s%s", word, g.figure, v.Engine, amount(v.Value, unit), than, amount(v.Bound, unit), origin)
	return v, true
}

// findBest returns the engine with the best median of a figure, among those whose name matches
// pattern. ok is false if none of them has the figure.
func (g goal) findBest(rs []row, pattern *regexp.Regexp, figure string) (engine string, value float64, ok bool) {
	for _, r := range rs {
		median, has := r.median(figure)
		if !has || !pattern.MatchString(r.engine) {
			continue
		}
		if !ok || g.isBetter(median, value) {
			engine, value, ok = r.engine, median, true
		}
	}
	return engine, value, ok
}

// isBetter reports whether a beats b: higher for a rate, lower for any other figure.
func (g goal) isBetter(a, b float64) bool {
	if g.higherIsBetter {
		return a > b
	}
	return a < b
}

// unitOf returns the unit of a figure.
func unitOf(rs []row, figure string) string {
	for _, r := range rs {
		for _, o := range r.outcomes {
			for _, f := range o.Figures {
				if f.Name == figure {
					return f.Unit
				}
			}
		}
	}
	return ""
}

// printTable prints for each case the medians of all engines, with their ranges and their ratio to
// one of them, and whether its goals are met.
func (r *run) printTable(verdicts []verdict) {
	for _, b := range benches() {
		rs := rows(b, r.outcomes)
		if len(rs) == 0 {
			continue
		}
		fmt.Fprintf(r.w, "\n%s: %s\n", b.name, b.about)
		w := tabwriter.NewWriter(r.w, 0, 0, 2, ' ', tabwriter.AlignRight)
		for _, row := range rs {
			fmt.Fprintf(w, "  %s\t", row.engine)
			for _, name := range figures(rs) {
				fmt.Fprintf(w, "%s\t", cell(row, rs, name))
			}
			fmt.Fprintf(w, "%s\t\n", ratio(b, row, rs))
		}
		if err := w.Flush(); err != nil {
			fmt.Fprintln(r.w, err)
		}
		for _, v := range verdicts {
			if v.Case == b.name {
				fmt.Fprintf(r.w, "  goal %s\n", v.Text)
			}
		}
	}
}

// figures returns the names of the figures in the rows, each once, in order of first appearance.
func figures(rs []row) []string {
	var out []string
	for _, r := range rs {
		for _, f := range r.outcomes[0].Figures {
			if !slices.Contains(out, f.Name) {
				out = append(out, f.Name)
			}
		}
	}
	return out
}

// cell returns the text of a figure in the table: its median and, after several rounds, its range.
func cell(r row, rs []row, name string) string {
	m, ok := r.median(name)
	if !ok {
		return ""
	}
	unit := unitOf(rs, name)
	text := name + " " + amount(m, unit)
	if all := r.values(name); len(all) > 1 {
		text += fmt.Sprintf(" [%s–%s]", number(all[0]), number(all[len(all)-1]))
	}
	return text
}

func ratio(b bench, r row, rs []row) string {
	base := rs[0]
	if i := slices.IndexFunc(rs, func(r row) bool { return r.engine == b.ratioTo }); i >= 0 {
		base = rs[i]
	}
	unit, ok := base.median(b.mainFigure)
	value, has := r.median(b.mainFigure)
	if !ok || !has || unit == 0 || r.engine == base.engine {
		return ""
	}
	return fmt.Sprintf("%s %.2f × %s's", b.mainFigure, value/unit, base.engine)
}

func amount(v float64, unit string) string { return strings.TrimSpace(number(v) + " " + unit) }

// number formats a figure with fewer decimals the larger it is, and groups the digits from 1000 on.
func number(v float64) string {
	switch {
	case v >= 1000 || v <= -1000:
		return thousands(int64(v + 0.5))
	case v >= 100:
		return fmt.Sprintf("%.0f", v)
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.2f", v)
}

func thousands(n int64) string {
	if n < 1000 && n > -1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", thousands(n/1000), max(n, -n)%1000)
}
