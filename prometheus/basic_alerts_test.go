package chronosprom_test

import (
	"fmt"
	"strings"
	"testing"
)

// Prometheus cannot include one file in another, so the basic rules are copies. The tests of each file hold for both.
func TestBasicRulesAreAmongAllRules(t *testing.T) {
	const start = "      - alert: "
	all := read(t, allRules) + start
	for _, rule := range strings.Split(read(t, basicRules), start)[1:] {
		if !strings.Contains(all, start+rule+start) {
			t.Errorf("%s lacks this rule of %s:\n%s", allRules, basicRules, rule)
		}
	}
}

func TestBasicRules(t *testing.T) {
	total := func(node, code string) string {
		return fmt.Sprintf(`chronos_findings{job="shop",instance=%q,code=%q,severity="critical"}`, node, code)
	}
	ofKind := func(node, code, kind string) string {
		return fmt.Sprintf(`chronos_kind_findings{job="shop",instance=%q,code=%q,kind=%q,severity="critical"}`, node, code, kind)
	}
	finding := func(kind string) string { return fmt.Sprintf(`{alertname="ChronosFinding",kind=%q}`, kind) }
	const (
		withoutKind = `{alertname="ChronosFinding"}`
		down        = `{alertname="ChronosDown"}`
		up          = `up{job="shop",instance="a"}`
		ready       = `chronos_ready{job="shop",instance="a"}`
	)
	type samples = map[string]string // in promtool's notation, for the minutes 0 to 15
	type minutes = map[string]int    // for how long each alert fires; a duplicate adds to it, and a flap takes from it
	var tests []map[string]any
	for name, c := range map[string]struct {
		input samples
		want  minutes
	}{
		"a second kind breaks, and the first is repaired": {samples{
			total("a", "hung"): "1x5 2x6 1x2", ofKind("a", "hung", "mail"): "1x12 0x2", ofKind("a", "hung", "sync"): "_x6 1x9",
		}, minutes{finding("mail"): 8, finding("sync"): 5}},
		"nodes disagree, miss scrapes, or lack the metric of kinds": {samples{
			total("a", "hung"): "1x6 stale _x3 1x4", ofKind("a", "hung", "mail"): "1x6 stale _x3 1x4",
			total("b", "hung"): "0x11 1 0 1 0", ofKind("b", "hung", "mail"): "_x12 1 0 1 0",
			total("old", "hung"): "1x15",
		}, minutes{finding("mail"): 11}},
		"only a node without the metric of kinds has the finding": {samples{
			total("a", "hung"): "0x15", ofKind("a", "hung", "mail"): "0x9", total("old", "hung"): "1x15",
		}, minutes{withoutKind: 11}},
		"an upgrade while the alert fires": {samples{
			total("a", "hung"): "1x15", ofKind("a", "hung", "mail"): "_x7 1x8",
		}, minutes{withoutKind: 8, finding("mail"): 4}},
		"one of two findings has no kind": {samples{
			total("a", "hung"): "2x15", ofKind("a", "hung", "mail"): "1x15", ofKind("a", "hung", ""): "1x15",
		}, minutes{withoutKind: 11, finding("mail"): 11}},
		"the last push of a process has findings that its successor lacks": {samples{
			total("a", "nobody"): "1", ofKind("a", "nobody", "sync"): "1", total("b", "nobody"): "_ 0x14",
			total("a", "hung"): "2", ofKind("a", "hung", "sync"): "1", ofKind("a", "hung", "mail"): "1",
			total("b", "hung"): "_ 1x14", ofKind("b", "hung", "mail"): "_ 1x14",
		}, minutes{finding("mail"): 11}},
		"two kinds take turns at the head of one backlog": {samples{
			total("a", "capacity"): "1x11 0x3", ofKind("a", "capacity", "mail"): "1x2 0x2 1x2 0x6", ofKind("a", "capacity", "sync"): "_x3 1x2 0x2 1x2 0x3",
		}, minutes{finding("mail"): 7, finding("sync"): 4}},
		"scrapes fail":        {samples{up: "1 0x14", ready: "1 stale"}, minutes{down: 10}},
		"the target vanishes": {samples{up: "1 stale", ready: "1 stale"}, minutes{down: 10}},
		"New never returns":   {samples{up: "1x15", ready: "0x15"}, minutes{`{alertname="ChronosNotReady"}`: 14}},
		"the process keeps crashing": {samples{
			`chronos_start_timestamp_seconds{job="shop",instance="a"}`: "0+60x15",
		}, minutes{`{alertname="ChronosRestarting"}`: 12}},
	} {
		if c.input[ready] == "" {
			c.input[ready] = "1x15"
		}
		var input, want []map[string]any
		for series, values := range c.input {
			input = append(input, map[string]any{"series": series, "values": values})
		}
		for labels, n := range c.want {
			want = append(want, map[string]any{"labels": labels, "value": n})
		}
		tests = append(tests, map[string]any{"name": name, "interval": "1m", "input_series": input, "promql_expr_test": []map[string]any{{
			"expr": `sum by (alertname, kind) (count_over_time(ALERTS{alertstate="firing"}[1h])) # ` + name, "eval_time": "15m", "exp_samples": want,
		}}})
	}
	testRules(t, basicRules, tests...)
}
