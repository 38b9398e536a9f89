package metrics_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/metrics"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func many(prefix string, n int, like chronos.Job) (jobs []chronos.Job) {
	for i := range n {
		like.ID = fmt.Sprintf("%s-%02d", prefix, i)
		jobs = append(jobs, like)
	}
	return jobs
}

func TestChoose(t *testing.T) {
	idle := chronos.Job{Handler: "fail"}
	failsOnce := chronos.Job{Handler: "fail", Schedule: chronos.Every(time.Minute), MaxRuns: 1}
	keepsFailing := chronos.Job{Handler: "fail", Schedule: chronos.Every(time.Minute)}
	overdue := chronos.Job{Handler: "fail", SucceedWithin: time.Minute}
	wanted := keepsFailing
	wanted.Labels = map[string]string{"metrics": "yes"}
	for name, c := range map[string]struct {
		declared, put [][]chronos.Job
		selector      chronos.Selector
		want          string // how many jobs with each prefix are chosen
		truncated     bool
		leftOut       int
	}{
		"all fit": {
			declared: [][]chronos.Job{many("real", 3, keepsFailing)}, put: [][]chronos.Job{many("a", 9, idle)},
			want: "map[a:9 real:3]",
		},
		"jobs of users come first by ID": {
			declared: [][]chronos.Job{many("real", 6, idle)}, put: [][]chronos.Job{many("a", 30, idle), many("y", 1, overdue), many("z", 1, keepsFailing)},
			want: "map[a:4 real:6 y:1 z:1]", truncated: true,
		},
		"all jobs of users have failed": {
			declared: [][]chronos.Job{many("real", 8, idle)}, put: [][]chronos.Job{many("a", 30, failsOnce), many("y", 1, overdue), many("z", 1, keepsFailing)},
			want: "map[a:2 real:8 y:1 z:1]", truncated: true, leftOut: 28,
		},
		"jobs of users are declared": {
			declared: [][]chronos.Job{many("a", 30, idle), many("y", 2, keepsFailing)}, put: [][]chronos.Job{many("z", 5, keepsFailing)},
			want: "map[a:5 y:2 z:5]", truncated: true, leftOut: 25,
		},
		"the selector also applies to declared and failing jobs": {
			declared: [][]chronos.Job{many("real", 20, idle)}, put: [][]chronos.Job{many("a", 20, failsOnce), many("z", 2, wanted)},
			selector: wanted.Labels, want: "map[z:2]",
		},
	} {
		for _, indexed := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/indexed=%t", name, indexed), func(t *testing.T) {
				removeIndexes := rig.Unindexed(t)
				synctest.Test(t, func(t *testing.T) {
					s := running(t)
					if !indexed {
						removeIndexes()
					}
					chooser := metrics.NewChooser(s, c.selector, 12)
					for _, jobs := range c.put {
						if _, err := s.PutAll(t.Context(), jobs); err != nil {
							t.Fatal(err)
						}
					}
					choose(t, chooser) // an earlier choice must not last
					for i, jobs := range c.declared {
						if _, err := s.Declare(t.Context(), fmt.Sprint("owner ", i), jobs); err != nil {
							t.Fatal(err)
						}
					}
					time.Sleep(150 * time.Second)
					choice, chosen := choose(t, chooser)
					if chosen != c.want || choice.Truncated != c.truncated || choice.LeftOut != c.leftOut {
						t.Errorf("chose %s, truncated %t, left out %d; want %s, %t, %d", chosen, choice.Truncated, choice.LeftOut, c.want, c.truncated, c.leftOut)
					}
				})
			})
		}
	}
}

// More jobs need series than there are. No kind crowds another out, and the others are counted.
func TestChooseAmongTooMany(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := running(t)
		kind := func(name string) map[string]string { return map[string]string{"kind": name} }
		declared := append(many("real", 7, chronos.Job{Handler: "fail", Labels: kind("declared")}), chronos.Job{ID: "stale", Handler: "fail", SucceedWithin: time.Minute, Labels: kind("declared")})
		_, declareErr := s.Declare(t.Context(), "app", declared)
		_, putErr := s.PutAll(t.Context(), append(
			many("a", 7, chronos.Job{Handler: "fail", Schedule: chronos.Every(time.Minute), MaxRuns: 1, Labels: kind("failing")}),
			many("y", 7, chronos.Job{Handler: "fail", SucceedWithin: time.Minute})...))
		if err := errors.Join(declareErr, putErr); err != nil {
			t.Fatal(err)
		}
		time.Sleep(150 * time.Second)
		for _, c := range []struct {
			selector chronos.Selector
			limit    int
			want     string // the jobs, whether there are more, and how many of those matter
		}{
			{nil, 12, "map[a:7 real:3 stale:1 y:1] true 10"},
			{kind("failing"), 5, "map[a:5] true 2"},
			{kind("declared"), 1, "map[stale:1] true 7"},
			{kind("other"), 5, "map[] false 0"},
			{nil, -1, "map[] false 0"},
		} {
			choice, chosen := choose(t, metrics.NewChooser(s, c.selector, c.limit))
			if got := fmt.Sprintf("%s %t %d", chosen, choice.Truncated, choice.LeftOut); got != c.want || choice.Unrepaired != 7 {
				t.Errorf("%d of %v: %s with %d unrepaired failures, want %s with 7", c.limit, c.selector, got, choice.Unrepaired, c.want)
			}
		}
	})
}

// running returns a scheduler whose handler "fail" does so.
func running(t *testing.T) *chronos.Scheduler {
	t.Helper()
	s, err := rig.New(t, chronos.Options{InMemory: true, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Handle("fail", func(context.Context, chronos.Execution) error { return errors.New("down") }); err != nil {
		t.Fatal(err)
	}
	go s.Run(context.Background())
	t.Cleanup(func() { s.Close() })
	return s
}

func choose(t *testing.T, c *metrics.Chooser) (choice metrics.Choice, byPrefix string) {
	t.Helper()
	choice, err := c.Choose(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	counts := map[string]int{}
	for _, j := range choice.Jobs {
		prefix, _, _ := strings.Cut(j.ID, "-")
		counts[prefix]++
	}
	return choice, fmt.Sprint(counts)
}

// BenchmarkChoose measures a scrape with six declared jobs behind a million others.
func BenchmarkChoose(b *testing.B) {
	s, err := chronos.New(chronos.Options{Dir: b.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	if _, err := s.Declare(b.Context(), "shop", many("z", 6, chronos.Job{Handler: "h"})); err != nil {
		b.Fatal(err)
	}
	put := 0
	for _, size := range []int{1_000, 100_000, 1_000_000} {
		b.Run(fmt.Sprint("jobs=", size), func(b *testing.B) {
			for ; put < size; put += 1_000 {
				if _, err := s.PutAll(b.Context(), many(fmt.Sprint("user", put), 1_000, chronos.Job{Handler: "h"})); err != nil {
					b.Fatal(err)
				}
			}
			chooser := metrics.NewChooser(s, nil, 500)
			b.ReportAllocs()
			for b.Loop() {
				if choice, err := chooser.Choose(b.Context()); err != nil || len(choice.Jobs) != 500 || choice.Jobs[0].ID != "z-00" {
					b.Fatal(len(choice.Jobs), err)
				}
			}
		})
	}
}
