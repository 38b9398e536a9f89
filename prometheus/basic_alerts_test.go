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

type (
	samples = map[string]string // in promtool's notation, for the minutes 0 to 15
	minutes = map[string]int    // for how long each alert fires; a duplicate adds to it, and a flap takes from it
)

// story is what Prometheus scrapes, and the alerts that the basic rules must raise for it.
type story struct {
	input samples
	want  minutes
}

// test returns the story as a unit test of promtool.
func (s story) test(name string) map[string]any {
	var input, want []map[string]any
	for series, values := range s.input {
		input = append(input, map[string]any{"series": series, "values": values})
	}
	for labels, n := range s.want {
		want = append(want, map[string]any{"labels": labels, "value": n})
	}
	return map[string]any{"name": name, "interval": "1m", "input_series": input, "promql_expr_test": []map[string]any{{
		"expr": `sum by (alertname, namespace, kind) (count_over_time(ALERTS{alertstate="firing"}[1h])) # ` + name, "eval_time": "15m", "exp_samples": want,
	}}}
}

func TestBasicRules(t *testing.T) {
	var tests []map[string]any
	for name, s := range basicStories() {
		tests = append(tests, s.test(name))
	}
	testRules(t, basicRules, tests...)
}

func basicStories() map[string]story {
	total := func(node, code string) string {
		return fmt.Sprintf(`chronos_findings{job="shop",instance=%q,code=%q,severity="critical"}`, node, code)
	}
	ofKind := func(node, code, kind string) string {
		return fmt.Sprintf(`chronos_kind_findings{job="shop",instance=%q,code=%q,kind=%q,severity="critical"}`, node, code, kind)
	}
	warning := strings.NewReplacer("critical", "warning").Replace
	onList := func(code, kind string) string {
		return fmt.Sprintf(`chronos_kind_findings_on_list{job="shop",instance="a",code=%q,kind=%q}`, code, kind)
	}
	finding := func(kind string) string { return fmt.Sprintf(`{alertname="ChronosFinding",kind=%q}`, kind) }
	const (
		withoutKind = `{alertname="ChronosFinding"}`
		down        = `{alertname="ChronosDown"}`
		up          = `up{job="shop",instance="a"}`
		ready       = `chronos_ready{job="shop",instance="a"}`
	)
	stories := map[string]story{
		"a second kind breaks, and the first is repaired": {samples{
			total("a", "hung"): "1x5 2x6 1x2", ofKind("a", "hung", "mail"): "1x12 0x2", ofKind("a", "hung", "sync"): "_x6 1x9",
		}, minutes{finding("mail"): 11, finding("sync"): 5}},
		"the code changes, with a gap": {samples{
			total("a", "hung"): "1x2 0x12", ofKind("a", "hung", "mail"): "1x2 0x9",
			total("a", "failing"): "0x2 1x4 0x2 1x4", ofKind("a", "failing", "mail"): "_x3 1x4 0x2 1x4",
		}, minutes{finding("mail"): 11}},
		"a short alarm": {samples{total("a", "hung"): "1x3 0x11", ofKind("a", "hung", "mail"): "1x3 0x9"}, nil},
		"entries of the list, of which one turns yellow": {samples{
			warning(total("a", "hung")): "3x15", warning(ofKind("a", "hung", "mail")): "2x15", warning(ofKind("a", "hung", "sync")): "1x15",
			onList("hung", "mail"): "2 1x14", onList("hung", "sync"): "1x15",
		}, minutes{finding("mail"): 10}},
		"a backlog on the list passes to another kind": {samples{
			warning(total("a", "capacity")): "1x15", warning(ofKind("a", "capacity", "mail")): "1 0x9", warning(ofKind("a", "capacity", "sync")): "_ 1x14",
			onList("capacity", "mail"): "1 0x9", onList("capacity", "sync"): "_ 1x14",
		}, nil},
		"a warning that is not on the list": {samples{
			warning(total("a", "hung")): "1x15", warning(ofKind("a", "hung", "mail")): "1x15",
		}, minutes{finding("mail"): 11}},
		"nodes disagree, or miss scrapes": {samples{
			total("a", "hung"): "1x6 stale _x3 1x4", ofKind("a", "hung", "mail"): "1x6 stale _x3 1x4",
			total("b", "hung"): "0x11 1 0 1 0", ofKind("b", "hung", "mail"): "_x12 1 0 1 0",
		}, minutes{finding("mail"): 11}},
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
		}, minutes{finding("mail"): 11, finding("sync"): 8}},
		"scrapes fail":        {samples{up: "1 0x14", ready: "1 stale"}, minutes{down: 10}},
		"the target vanishes": {samples{up: "1 stale", ready: "1 stale"}, minutes{down: 10}},
		"New never returns":   {samples{up: "1x15", ready: "0x15"}, minutes{`{alertname="ChronosNotReady"}`: 14}},
		"the process keeps crashing": {samples{
			`chronos_start_timestamp_seconds{job="shop",instance="a"}`: "0+60x15",
		}, minutes{`{alertname="ChronosRestarting"}`: 12}},
	}
	for _, s := range stories {
		if s.input[ready] == "" {
			s.input[ready] = "1x15"
		}
	}
	return stories
}

func TestPageEndsBesideTheList(t *testing.T) {
	var input []map[string]string
	for series, values := range map[string]string{
		`chronos_findings{code="failing",severity="critical"}`: "1x9 0x70", `chronos_kind_findings{kind="mail",code="failing",severity="critical"}`: "1x9 0x9",
		`chronos_findings{code="failing",severity="warning"}`: "0x9 1x70", `chronos_kind_findings{kind="mail",code="failing",severity="warning"}`: "_x10 1x70",
		`chronos_kind_findings_on_list{kind="mail",code="failing"}`: "_x10 1x70",
	} {
		input = append(input, map[string]string{"series": series, "values": values})
	}
	page := func(codes string) []map[string]map[string]string {
		return []map[string]map[string]string{{"exp_labels": {"kind": "mail", "severity": "page"}, "exp_annotations": {
			"runbook_url": "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#start-here",
			"summary":     "Work of kind mail needs attention" + codes + ": chronos status says what to do",
		}}}
	}
	testRules(t, basicRules, map[string]any{"interval": "1m", "input_series": input, "alert_rule_test": []map[string]any{
		{"alertname": "ChronosFinding", "eval_time": "8m", "exp_alerts": page(" (failing)")},
		{"alertname": "ChronosFinding", "eval_time": "65m", "exp_alerts": page("")},
		{"alertname": "ChronosFinding", "eval_time": "71m"},
	}})
}

// Between two batches, the backlog shrinks and is only on the list.
func TestBacklogOfBatchesPagesOnce(t *testing.T) {
	const alarm, calm = "1x9 0x99 0x19", "0x9 1x99 0x19"
	var input []map[string]string
	for series, values := range map[string]string{
		`chronos_findings{code="capacity",severity="critical"}`: alarm, `chronos_kind_findings{kind="mail",code="capacity",severity="critical"}`: alarm,
		`chronos_findings{code="capacity",severity="warning"}`: calm, `chronos_kind_findings{kind="mail",code="capacity",severity="warning"}`: calm,
		`chronos_kind_findings_on_list{kind="mail",code="capacity"}`: calm,
	} {
		input = append(input, map[string]string{"series": series, "values": values})
	}
	const firing = `count by (severity) (ALERTS{alertname="ChronosFinding", alertstate="firing"})`
	testRules(t, basicRules, map[string]any{"interval": "1m", "input_series": input, "promql_expr_test": []map[string]any{
		{"expr": firing, "eval_time": "109m", "exp_samples": []map[string]any{{"labels": `{severity="page"}`, "value": 1}}},
		{"expr": firing, "eval_time": "121m"},
	}})
}
