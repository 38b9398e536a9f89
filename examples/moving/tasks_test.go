package moving

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/robfig/cron/v3"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
)

var (
	taskStart = time.Date(2000, 1, 3, 7, 0, 0, 0, time.UTC) // a Monday
	taskLater = taskStart.Add(90 * time.Minute)
	taskUsers = []user{{"ada", "Europe/Berlin"}, {"grace", "Europe/London"}}
)

// taskSpan is how long each task is watched.
const taskSpan = 150 * time.Minute

// runs records what ran, and when.
type runs struct {
	mu  sync.Mutex
	all []string
}

func (r *runs) add(what string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = append(r.all, strings.TrimSpace(time.Now().UTC().Format("15:04 ")+what))
	return nil
}

func (r *runs) report()        { _ = r.add("") }
func (r *runs) remind(o order) { _ = r.add(o.ID) }
func (r *runs) greet(u user)   { _ = r.add(u.ID) }

// TestTasks requires that each task does the same in the libraries that run without a server. A task that
// cancels the order "other" must leave the order "A7" alone.
func TestTasks(t *testing.T) {
	o := order{"A7"}
	for _, c := range []struct {
		name, id string
		want     []string
	}{
		{"one function", "", []string{"09:00"}},
		{"at start", "", []string{"07:00", "08:00", "09:00"}},
		{"later", "", []string{"08:30 A7"}},
		{"cancel", "A7", nil},
		{"cancel", "other", []string{"08:30 A7"}},
		{"zones", "", []string{"08:00 ada", "09:00 grace"}},
	} {
		for library, run := range map[string]func(*testing.T, *runs, string, order, string) error{
			"Chronos": runChronosTask, "robfig": runRobfigTask, "gocron": runGocronTask,
		} {
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(taskStart))
				var r runs
				if err := run(t, &r, c.name, o, c.id); err != nil || !slices.Equal(r.all, c.want) {
					t.Errorf("%s, %s %s: ran %q, want %q; %v", library, c.name, c.id, r.all, c.want, err)
				}
			})
		}
	}
}

func runChronosTask(t *testing.T, r *runs, task string, o order, id string) (err error) {
	remind := func(_ context.Context, _ chronos.Execution, o order) error { return r.add(o.ID) }
	k := chronostest.New(t, chronostest.Options{Define: func(s *chronos.Scheduler) {
		switch task {
		case "one function":
			chronosOneFunction(s, func(context.Context) error { return r.add("") })
		case "at start":
			chronosAtStart(s, func(context.Context, chronos.Execution, struct{}) error { return r.add("") })
		case "later":
			err = chronosLater(t.Context(), s, remind, o, taskLater)
		case "cancel":
			err = chronosCancel(t.Context(), s, remind, o, taskLater, id)
		case "zones":
			err = chronosZones(t.Context(), s, func(_ context.Context, _ chronos.Execution, u user) error { return r.add(u.ID) }, taskUsers)
		}
	}})
	k.Advance(taskSpan)
	return err
}

func runRobfigTask(_ *testing.T, r *runs, task string, o order, id string) (err error) {
	c := cron.New(cron.WithLocation(time.UTC))
	switch task {
	case "one function":
		err = robfigOneFunction(c, r.report)
	case "at start":
		robfigAtStart(c, r.report)
	case "later":
		robfigLater(c, r.remind, o, taskLater)
	case "cancel":
		robfigCancel(c, r.remind, o, taskLater, id)
	case "zones":
		err = robfigZones(c, r.greet, taskUsers)
	}
	c.Start()
	time.Sleep(taskSpan)
	<-c.Stop().Done()
	return err
}

func runGocronTask(_ *testing.T, r *runs, task string, o order, id string) error {
	s, err := gocron.NewScheduler(gocron.WithLocation(time.UTC))
	if err != nil {
		return err
	}
	switch task {
	case "one function":
		err = gocronOneFunction(s, r.report)
	case "at start":
		err = gocronAtStart(s, r.report)
	case "later":
		err = gocronLater(s, r.remind, o, taskLater)
	case "cancel":
		err = gocronCancel(s, r.remind, o, taskLater, id)
	case "zones":
		err = gocronZones(s, r.greet, taskUsers)
	}
	s.Start()
	time.Sleep(taskSpan)
	return errors.Join(err, s.Shutdown())
}

// testRiverTasks runs in real time, so it checks the run at the start and the stored reminders. Of the
// other periodic jobs, it checks only that River accepts them.
func testRiverTasks(t *testing.T, pool *pgxpool.Pool) {
	ctx, tomorrow := t.Context(), time.Now().Add(24*time.Hour).Truncate(time.Second)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	open := func() (*river.Client[pgx.Tx], *river.Workers) {
		workers := river.NewWorkers()
		c, err := river.NewClient(riverpgxv5.New(pool), &river.Config{Workers: workers, Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 1}}})
		check(err)
		return c, workers
	}
	var reported atomic.Int64
	report := func(context.Context, *river.Job[noArgs]) error { reported.Add(1); return nil }
	remind := func(context.Context, *river.Job[order]) error { return nil }

	c, workers := open()
	check(riverOneFunction(c, workers, report))
	check(riverZones(c, workers, func(context.Context, *river.Job[user]) error { return nil }, taskUsers))
	check(riverLater(ctx, c, workers, remind, order{"stays"}, tomorrow))

	c, workers = open()
	check(riverCancel(ctx, c, workers, remind, order{"A7"}, tomorrow, "A7"))
	left, err := c.JobList(ctx, river.NewJobListParams().Kinds("remind"))
	check(err)
	if len(left.Jobs) != 1 || !strings.Contains(string(left.Jobs[0].EncodedArgs), "stays") || !left.Jobs[0].ScheduledAt.Equal(tomorrow) {
		t.Errorf("reminders: %+v", left.Jobs)
	}

	riverAtStart(c, workers, report)
	check(c.Start(ctx))
	waitFor(t, &reported, 1)
	check(c.Stop(ctx))
}
