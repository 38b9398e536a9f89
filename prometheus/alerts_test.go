package chronosprom_test

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// The files of rules. The manual tells a new user to load basicRules.
const (
	basicRules = "alerts-basic.yml"
	allRules   = "alerts.yml"
)

// The trouble begins in this minute of an interruption's story. By then, what the first sample has counted is old.
const troubleFrom = 20

// symptoms are gauges, with their values while all is well, and in trouble. Together with counters, they fire every
// rule but those about the interruptions themselves.
var symptoms = map[string][2]int{
	`chronos_findings{code="hung",severity="critical",`: {0, 1}, `chronos_kind_findings{code="hung",severity="critical",`: {0, 1},
	`chronos_jobs_overdue{`: {0, 1}, `chronos_job_failures_in_a_row{job_id="x",`: {2, 3},
	`chronos_kind_unrepaired_failures{kind="x",`: {0, 60}, `chronos_kind_backlog_age_seconds{kind="x",waiting="paused",`: {0, 4000},
	`chronos_queue_age_seconds{waiting="room",`: {1, 400}, `chronos_queue_length{waiting="nobody",`: {0, 1},
	`chronos_attempts_stuck{`: {0, 1}, `chronos_ready{`: {1, 0}, `chronos_stopped{`: {0, 1},
	`chronos_leading{`: {1, 0}, `chronos_leader_known{`: {1, 0}, `chronos_term{`: {7, 12}, `chronos_applied_lag_seconds{`: {0, 11},
	`chronos_members_down{`: {0, 1}, `chronos_members_differing{`: {0, 1},
	`chronos_cluster_warning{kind="no_spare_voter",`: {0, 1}, `chronos_cluster_warning{kind="other_cluster",`: {0, 1},
	`chronos_cluster_warning{kind="unreachable",`: {0, 1}, `chronos_cluster_warning{kind="not_purged",`: {0, 1},
	`chronos_disk_free_bytes{`: {50, 4}, `chronos_disk_size_bytes{`: {100, 100}, `chronos_backup_overdue{`: {0, 1},
	`chronos_restore_timestamp_seconds{`: {0, 1200}, `chronos_restore_backup_timestamp_seconds{`: {0, 900}, `chronos_restore_complete{`: {1, 0},
	`chronos_restore_executions{status="missed",`: {0, 5},
	`chronos_jobs_in_trouble{`:                    {0, 1}, `chronos_job_series_truncated{`: {0, 1}, `chronos_jobs_without_series{`: {0, 1},
}

// counters have what one trouble adds to them. The first process had such a trouble long ago, so after a restart a
// counter returns to the same value, and shows neither an increase nor a reset.
var counters = map[string]int{
	`chronos_executions_total{status="missed",reason="catch_up",`: 5,
	`chronos_attempt_lateness_seconds_count{handler="h",`:         5, `chronos_attempt_lateness_seconds_bucket{handler="h",le="10",`: 0,
	`chronos_attempts_total{handler="h",status="failed",`: 20,
}

// interruption is a time without samples.
type interruption struct {
	from, to         int // minutes; to has a sample again
	restart, renamed bool
	// firing has the minutes in which all rules fire if there is trouble, with the exceptions.
	firing map[int][]string
}

// The alerts that wait for 5 minutes, as they have to in a new process.
var (
	afterRestart = []string{"ChronosLate", "ChronosAttemptsFail"}
	afterRename  = []string{"ChronosLate", "ChronosAttemptsFail", "ChronosStuck", "ChronosNotReady"}
)

var interruptions = map[string]interruption{
	"gap":                {from: 23, to: 26, firing: map[int][]string{25: nil, 26: nil}},
	"restart":            {from: 23, to: 25, restart: true, firing: map[int][]string{25: afterRestart, 30: nil}},
	"new name":           {from: 23, to: 25, restart: true, renamed: true, firing: map[int][]string{26: afterRename, 30: nil}},
	"long gap":           {from: 3, to: 23, firing: map[int][]string{28: nil}},
	"outage":             {from: 3, to: 23, restart: true, firing: map[int][]string{28: nil}},
	"outage, a new name": {from: 3, to: 23, restart: true, renamed: true, firing: map[int][]string{28: nil}},
}

const lastMinute = 30

// series returns the samples of the instances, in promtool's notation.
func (in interruption) series(trouble bool) (out []map[string]string) {
	add := func(name string, value func(minute int) int) {
		for instance, later := range map[string]bool{"a": false, "b": true} {
			var values []string
			for minute := range lastMinute + 1 {
				inGap := in.from <= minute && minute < in.to
				switch isThere := later == (in.renamed && minute >= in.to); {
				case isThere && (!inGap || name == "up{"):
					values = append(values, fmt.Sprint(value(minute)))
				case minute > 0 && values[minute-1] != "_" && values[minute-1] != "stale":
					values = append(values, "stale")
				default:
					values = append(values, "_")
				}
			}
			out = append(out, map[string]string{"series": fmt.Sprintf(`%sjob="chronos",instance=%q}`, name, instance), "values": strings.Join(values, " ")})
		}
	}
	restarted := func(minute int) bool { return in.restart && minute >= in.to }
	add("up{", func(minute int) int { return times(minute < in.from || minute >= in.to, 1) })
	add("chronos_start_timestamp_seconds{", func(minute int) int { return times(restarted(minute), in.to*60) })
	for name, values := range symptoms {
		add(name, func(minute int) int { return values[times(trouble && minute >= troubleFrom, 1)] })
	}
	for name, n := range counters {
		add(name, func(minute int) int {
			sawTrouble := trouble && minute >= troubleFrom && restarted(minute) == in.restart
			return times(!restarted(minute), n) + times(sawTrouble, n)
		})
	}
	return out
}

func times(condition bool, n int) int {
	if condition {
		return n
	}
	return 0
}

// Each rule fires for its trouble, whatever interrupts the samples, and none fires for the interruption alone.
func TestAlertsAcrossInterruptions(t *testing.T) {
	t.Run("with trouble", func(t *testing.T) { testInterruptions(t, true, "gap", "restart") })
	t.Run("without", func(t *testing.T) { testInterruptions(t, false, "long gap") })
	t.Run("all", func(t *testing.T) {
		testlong.SkipUnlessAsked(t)
		for _, trouble := range []bool{true, false} {
			testInterruptions(t, trouble, slices.Collect(maps.Keys(interruptions))...)
		}
	})
}

func testInterruptions(t *testing.T, trouble bool, names ...string) {
	t.Helper()
	var alerts []string
	for _, found := range regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(read(t, allRules), -1) {
		alerts = append(alerts, found[1])
	}
	firing := func(minute int, names []string) map[string]any {
		var samples []map[string]any
		for _, name := range names {
			samples = append(samples, map[string]any{"labels": fmt.Sprintf("{alertname=%q}", name), "value": 1})
		}
		return map[string]any{"expr": `group by (alertname) (ALERTS{alertstate="firing"})`, "eval_time": fmt.Sprint(minute, "m"), "exp_samples": samples}
	}
	var tests []map[string]any
	for _, name := range names {
		in := interruptions[name]
		var checks []map[string]any
		for minute, except := range in.firing {
			checks = append(checks, firing(minute, slices.DeleteFunc(slices.Clone(alerts), func(alert string) bool {
				return !trouble || alert == "ChronosDown" || alert == "ChronosRestarting" || slices.Contains(except, alert)
			})))
		}
		if in.to-in.from > 5 {
			checks = append(checks, firing(in.to-1, []string{"ChronosDown"}))
		}
		tests = append(tests, map[string]any{
			"name": fmt.Sprintf("%s, trouble: %t", name, trouble), "interval": "1m", "input_series": in.series(trouble), "promql_expr_test": checks,
		})
	}
	testRules(t, allRules, tests...)
}

// testRules runs unit tests of promtool with a file of rules.
func testRules(t *testing.T, file string, tests ...map[string]any) {
	t.Helper()
	tool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("promtool is not installed")
	}
	rules, err := filepath.Abs(file)
	if err != nil {
		t.Fatal(err)
	}
	data, err := yaml.Marshal(map[string]any{"rule_files": []string{rules}, "evaluation_interval": "1m", "tests": tests})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "test.yml")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), tool, "test", "rules", path).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
