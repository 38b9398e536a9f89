package chronosprom_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
	chronosprom "github.com/chronos-go/chronos/prometheus"
)

// A recording has a sample of each series of a collector for each minute, as a node would push them.
type recording struct {
	registry *prometheus.Registry
	rules    string
	minutes  int
	values   map[string][]string // by series
}

// record plays a service with a collector, and returns what play has sampled.
func record(t *testing.T, play func(*troubles.Service, *recording)) *recording {
	t.Helper()
	r := &recording{registry: prometheus.NewRegistry(), rules: read(t, allRules), values: map[string][]string{}}
	c := chronosprom.New(chronosprom.Options{})
	r.registry.MustRegister(c)
	troubles.Play(t, chronos.Options{Around: []chronos.Around{c.Around}}, func(s *troubles.Service) {
		c.Observe(s.Scheduler)
		play(s, r)
	})
	return r
}

// sample adds one minute of the metrics that the rules name.
func (r *recording) sample(s *troubles.Service) {
	families, err := r.registry.Gather()
	s.Must(err)
	for _, family := range families {
		name := family.GetName()
		if !strings.Contains(r.rules, name) {
			continue
		}
		for _, m := range family.GetMetric() {
			labels := `job="shop",instance="a"`
			for _, l := range m.GetLabel() {
				labels += fmt.Sprintf(",%s=%q", l.GetName(), l.GetValue())
			}
			if m.GetHistogram() == nil {
				r.add(name, labels, cmp.Or(m.GetGauge().GetValue(), m.GetCounter().GetValue()))
				continue
			}
			r.add(name+"_count", labels, float64(m.GetHistogram().GetSampleCount()))
			for _, b := range m.GetHistogram().GetBucket() {
				r.add(name+"_bucket", fmt.Sprintf(`%s,le="%g"`, labels, b.GetUpperBound()), float64(b.GetCumulativeCount()))
			}
		}
	}
	r.minutes++
}

func (r *recording) add(name, labels string, value float64) {
	series := name + "{" + labels + "}"
	for len(r.values[series]) < r.minutes {
		r.values[series] = append(r.values[series], "_")
	}
	r.values[series] = append(r.values[series], fmt.Sprint(value))
}

func (r *recording) sampleFor(s *troubles.Service, d time.Duration) {
	for range d / time.Minute {
		s.Pass(time.Minute)
		r.sample(s)
	}
}

// expect returns a check that an expression has exactly these series, each with the value 1, at the newest sample.
func (r *recording) expect(expr string, series ...string) map[string]any {
	var samples []map[string]any
	for _, labels := range series {
		samples = append(samples, map[string]any{"labels": labels, "value": 1})
	}
	return map[string]any{"expr": expr, "eval_time": fmt.Sprint(r.minutes-1, "m"), "exp_samples": samples}
}

// check lets Prometheus evaluate a file of rules with the recording.
func (r *recording) check(t *testing.T, file string, checks ...map[string]any) {
	t.Helper()
	var input []map[string]string
	rules := read(t, file)
	for series, values := range r.values {
		if name, _, _ := strings.Cut(series, "{"); !strings.Contains(rules, name) {
			continue
		}
		input = append(input, map[string]string{"series": series, "values": strings.Join(values, " ")})
	}
	testRules(t, file, map[string]any{"interval": "1m", "input_series": input, "promql_expr_test": checks})
}

// pageOutlasts is for how long a page goes on after the last finding of its kind.
const pageOutlasts = 10 * time.Minute

func TestTroublesRaiseAnAlertUntilTheirRepair(t *testing.T) {
	const firing = `count by (severity) (ALERTS{alertname="ChronosFinding", alertstate="firing"})`
	routing := map[troubles.Urgency][]string{troubles.Red: {`{severity="page"}`}, troubles.Yellow: {`{severity="ticket"}`}}
	for some := range slices.Chunk(troubles.All, testlong.Size(11, 1)) {
		trouble := some[0]
		t.Run(trouble.Name, func(t *testing.T) {
			var checks []map[string]any
			r := record(t, func(s *troubles.Service, r *recording) {
				trouble.Cause(s)
				r.sample(s)
				r.sampleFor(s, 5*time.Minute)
				checks = append(checks, r.expect(firing, routing[trouble.Urgency]...))
				trouble.Repair(s)
				r.sampleFor(s, troubles.EndsWithin+pageOutlasts)
				checks = append(checks, r.expect(firing))
				_, err := s.DismissAll(s.Ctx, chronos.Query{Stage: chronos.StageFailed}) // ChronosItemsFailed ignores a later success
				s.Must(err)
				r.sampleFor(s, 20*time.Minute) // the rules about counters look back for 15 minutes
				checks = append(checks, r.expect("ALERTS"))
			})
			r.check(t, allRules, checks...)
			r.check(t, basicRules, checks[:2]...)
		})
	}
}

func TestSecondBrokenKindRaisesItsOwnAlert(t *testing.T) {
	const firing = `count by (kind) (ALERTS{alertstate="firing"})`
	var checks []map[string]any
	r := record(t, func(s *troubles.Service, r *recording) {
		var want []string
		for _, kind := range []string{"mail", "payout"} {
			s.Must(s.Handle(kind, func(context.Context, chronos.Execution) error { return chronos.Permanent(troubles.ErrRefused) }))
			s.MustPut(chronos.Job{ID: kind, Handler: kind, Parallel: 1})
			for range 10 {
				s.MustTrigger(kind, chronos.TriggerRequest{})
			}
			r.sampleFor(s, 6*time.Minute)
			want = append(want, fmt.Sprintf("{kind=%q}", kind))
			checks = append(checks, r.expect(firing, want...))
		}
		_, err := s.DismissAll(s.Ctx, chronos.Query{Job: "mail"})
		s.Must(err)
		r.sampleFor(s, time.Minute+pageOutlasts)
		checks = append(checks, r.expect(firing, `{kind="payout"}`))
	})
	r.check(t, basicRules, checks...)
}

// Mails bounce all the time. Then the server refuses all mails, hangs, and refuses a third of them.
func TestOneIncidentPagesOnce(t *testing.T) {
	const firing = `ALERTS{alertstate="firing"}`
	var checks []map[string]any
	codes := map[string]bool{}
	r := record(t, func(s *troubles.Service, r *recording) {
		r.rules = read(t, basicRules)
		s.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			switch now := time.Since(rig.Epoch); {
			case x.Due.Minute()%30 == 0:
				return chronos.Permanent(troubles.ErrRefused)
			case now < 30*time.Minute:
			case now < time.Hour, now >= 90*time.Minute && x.Due.Minute()%3 == 0:
				return troubles.ErrRefused
			case now < 90*time.Minute:
				return rig.Busy(90*time.Minute-now)(ctx, x)
			}
			return nil
		})
		s.MustPut(chronos.Job{Parallel: 2, Retry: chronos.Retry{MaxAttempts: 5, Initial: time.Minute, NoJitter: true}})
		for minute := range 150 {
			s.MustTrigger("job", chronos.TriggerRequest{})
			r.sampleFor(s, time.Minute)
			for _, f := range s.Verdict() {
				if troubles.UrgencyOf(f) == troubles.Red {
					codes[string(f.Code)] = true
				}
			}
			if minute == 30 {
				checks = append(checks, r.expect("count_over_time(ALERTS[1d])"))
			}
		}
		checks = append(checks,
			r.expect("count(count_over_time("+firing+"[1d]))", "{}"),
			r.expect("sum by (severity) (count_over_time(("+firing+" unless "+firing+" offset 1m)[1d:1m]))", `{severity="page"}`))
	})
	if len(codes) < 3 {
		t.Errorf("the alarms have only the codes %v", codes)
	}
	r.check(t, basicRules, checks...)
}

// byNumbers has the alerts of allRules that healthy services raise, because these rules compare a number and do not ask
// whether a delay is planned. None of them pages.
var byNumbers = map[string][]string{
	"a busy queue with retries that succeed": {"ChronosLate"},
	"reminders for tomorrow":                 {"ChronosLate"},
	"imports with rates":                     {"ChronosLate", "ChronosQueueOld"},
	"a pause with an end":                    {"ChronosLate", "ChronosPauseHolds"},
	"a deployment each day":                  {"ChronosLate", "ChronosMissed"},
}

func TestAlertsOfHealthyServices(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	const everFired = `group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[1d]))`
	for _, healthy := range troubles.Healthy {
		t.Run(healthy.Name, func(t *testing.T) {
			r := record(t, func(s *troubles.Service, r *recording) {
				healthy.Live(s, time.Minute, func() {
					// The services do their work in the morning, and promtool needs minutes for a whole week.
					if now := time.Now().UTC(); now.Day() == 4 && now.Hour() < 10 {
						r.sample(s)
					}
				})
			})
			var want []string
			for _, name := range byNumbers[healthy.Name] {
				want = append(want, fmt.Sprintf("{alertname=%q}", name))
			}
			t.Run("basic", func(t *testing.T) { r.check(t, basicRules, r.expect(everFired)) })
			t.Run("all", func(t *testing.T) { r.check(t, allRules, r.expect(everFired, want...)) })
		})
	}
}
