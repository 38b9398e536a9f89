package chronosprom_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// The Prometheus Operator adds the label namespace to each series, and gives a team only the alerts that have it.
// The other tests of the rules have series without that label.

// inNamespace adds the label to a series.
func inNamespace(namespace, series string) string {
	name, labels, _ := strings.Cut(strings.TrimSuffix(series, "}"), "{")
	return fmt.Sprintf("%s{namespace=%q,%s}", name, namespace, labels)
}

// Each story raises the same alerts beside all the others as it does alone, although their instances share names.
func TestBasicRulesInNamespaces(t *testing.T) {
	all := story{samples{}, minutes{}}
	stories := basicStories()
	delete(stories, "the target vanishes") // see TestTargetsOfANamespaceVanish
	for namespace, s := range stories {
		for series, values := range s.input {
			all.input[inNamespace(namespace, series)] = values
		}
		for alert, n := range s.want {
			all.want[inNamespace(namespace, alert)] = n
		}
	}
	testRules(t, basicRules, all.test("all stories at once"))
}

func TestAlertsNameTheNamespaceInTrouble(t *testing.T) {
	var input []map[string]string
	for namespace, trouble := range map[string]bool{"shop": true, "blog": false} {
		for _, s := range interruptions["gap"].series(trouble) {
			s["series"] = inNamespace(namespace, s["series"])
			input = append(input, s)
		}
	}
	var want []map[string]any
	for _, found := range regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(read(t, allRules), -1) {
		if alert := found[1]; alert != "ChronosDown" && alert != "ChronosRestarting" {
			want = append(want, map[string]any{"labels": fmt.Sprintf(`{alertname=%q,namespace="shop"}`, alert), "value": 1})
		}
	}
	testRules(t, allRules, map[string]any{"interval": "1m", "input_series": input, "promql_expr_test": []map[string]any{
		{"expr": `group by (alertname, namespace) (ALERTS{alertstate="firing"})`, "eval_time": "26m", "exp_samples": want},
	}})
}

// Somebody may remove a namespace on purpose, so only the loss of all targets pages. That page neither ends nor loses its
// namespace when the last samples are an hour old.
func TestTargetsOfANamespaceVanish(t *testing.T) {
	down := func(namespace string, minutes int) map[string]any {
		return map[string]any{"labels": fmt.Sprintf(`{alertname="ChronosDown",namespace=%q}`, namespace), "value": minutes}
	}
	const gone = "1 stale"
	var tests []map[string]any
	for name, c := range map[string]struct {
		job, shopUp, blog string
		want              []map[string]any
	}{
		"beside another namespace":               {"chronos", gone, "1x90", nil},
		"beside another, under another job name": {"app", gone, "1x90", nil},
		"a move":                                 {"chronos", gone, "_x3 1x87", nil},
		"alone":                                  {"chronos", gone, "_", []map[string]any{down("shop", 85)}},
		"with the other namespace":               {"chronos", gone, gone, []map[string]any{down("shop", 85), down("blog", 85)}},
		"the target stays, and is down":          {"chronos", "1 0x89", "1x90", []map[string]any{down("shop", 85)}},
	} {
		series := func(metric, namespace, values string) map[string]string {
			return map[string]string{"series": fmt.Sprintf(`%s{namespace=%q,job=%q,instance="a"}`, metric, namespace, c.job), "values": values}
		}
		tests = append(tests, map[string]any{"name": name, "interval": "1m", "input_series": []map[string]string{
			series("up", "shop", c.shopUp), series("chronos_ready", "shop", gone),
			series("up", "blog", c.blog), series("chronos_ready", "blog", c.blog),
		}, "promql_expr_test": []map[string]any{{
			"expr": `sum by (alertname, namespace) (count_over_time(ALERTS{alertstate="firing"}[2h])) # ` + name, "eval_time": "90m",
			"exp_samples": c.want,
		}}})
	}
	for _, rules := range testlong.Size([]string{basicRules}, []string{basicRules, allRules}) {
		testRules(t, rules, tests...)
	}
}

// A job without any target looks like one that has stopped pushing, so it pages until its last samples are an hour old.
func TestNamespaceVanishesWithItsJobName(t *testing.T) {
	var input []map[string]string
	for name, values := range map[string]string{"shop": "1 stale", "blog": "1x90"} {
		for _, metric := range []string{"up", "chronos_ready"} {
			series := fmt.Sprintf(`%s{namespace=%q,job=%q,instance="a"}`, metric, name, name)
			input = append(input, map[string]string{"series": series, "values": values})
		}
	}
	test := map[string]any{"interval": "1m", "input_series": input, "promql_expr_test": []map[string]any{{
		// Versions of Prometheus differ by a minute, in whether a range includes its start.
		"expr": `round(sum by (alertname, namespace) (count_over_time(ALERTS{alertstate="firing"}[2h])), 5)`, "eval_time": "90m",
		"exp_samples": []map[string]any{{"labels": `{alertname="ChronosDown",namespace="shop"}`, "value": 55}},
	}}}
	testRules(t, basicRules, test)
	testRules(t, allRules, test)
}

func TestSummaryHasOnlyTheCodesOfItsNamespace(t *testing.T) {
	var input []map[string]string
	var want []map[string]map[string]string
	for namespace, code := range map[string]string{"shop": "hung", "blog": "failing"} {
		labels := fmt.Sprintf(`namespace=%q,code=%q,severity="critical"`, namespace, code)
		input = append(input,
			map[string]string{"series": "chronos_findings{" + labels + "}", "values": "1x9"},
			map[string]string{"series": `chronos_kind_findings{kind="mail",` + labels + "}", "values": "1x9"})
		want = append(want, map[string]map[string]string{
			"exp_labels": {"namespace": namespace, "kind": "mail", "severity": "page"},
			"exp_annotations": {
				"runbook_url": manual + "runbook.md#start-here",
				"summary":     "Work of kind mail needs attention (" + code + "): chronos status says what to do",
			},
		})
	}
	testRules(t, basicRules, map[string]any{"interval": "1m", "input_series": input, "alert_rule_test": []map[string]any{
		{"alertname": "ChronosFinding", "eval_time": "8m", "exp_alerts": want},
	}})
}

// The stories do not reach every branch of a rule, so this reads the expressions.
func TestNoExpressionDropsTheNamespace(t *testing.T) {
	var file struct {
		Groups []struct {
			Rules []struct{ Alert, Expr string }
		}
	}
	if err := yaml.Unmarshal([]byte(read(t, allRules)), &file); err != nil {
		t.Fatal(err)
	}
	// These ask whether a target is left in any namespace.
	withoutExceptions := strings.NewReplacer(
		`unless on (job) up`, "",
		`unless on () (up{job="chronos"} or chronos_ready)`, "",
		`or on () (absent(up{job="chronos"}) unless on () chronos_ready)`, "",
	)
	comment := regexp.MustCompile(`#.*`)
	grouping := regexp.MustCompile(`\b(by|on) ?\([^)]*\)|\b(sum|min|max|avg|count|group|vector|scalar|absent) ?\(`)
	for _, group := range file.Groups {
		for _, rule := range group.Rules {
			expr := withoutExceptions.Replace(comment.ReplaceAllString(rule.Expr, ""))
			for _, found := range grouping.FindAllString(expr, -1) {
				if !strings.Contains(found, "namespace") {
					t.Errorf("%s drops the namespace in %q", rule.Alert, found)
				}
			}
		}
	}
}
