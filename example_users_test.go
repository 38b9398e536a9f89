package chronos_test

import (
	"context"
	"fmt"
	"sync"

	"github.com/chronos-go/chronos"
)

// reports keeps the schedules of a job equal to a table of users.
type reports struct {
	job   *chronos.TypedJob[struct{}]
	users func(context.Context) (map[string]string, error) // your query: the cron expression for each "user/" + id
	mu    sync.Mutex
}

// sync adds, changes and removes schedules. It writes only those that differ.
func (r *reports) sync(ctx context.Context) error {
	r.mu.Lock() // or an older read of the table could overwrite a newer one
	defer r.mu.Unlock()
	users, err := r.users(ctx)
	if err != nil {
		return err
	}
	for stored, err := range r.job.Schedules(ctx, "") {
		if _, exists := users[stored.Group]; err == nil && !exists {
			err = r.job.EndGroup(ctx, stored.Group) // also ends their retries, failures and pause
		}
		if err != nil {
			return err
		}
	}
	var all []chronos.GroupSchedule[struct{}]
	for user, cron := range users {
		all = append(all, chronos.GroupSchedule[struct{}]{Group: user, Schedule: chronos.Cron(cron)})
	}
	_, err = r.job.ScheduleAll(ctx, all)
	return err
}

// One process keeps its users' schedules equal to a table. Call sync after each commit to the table, and at each start
// before Run, which repairs a crash between a commit and its sync. If sync fails, call it again.
//
// Validate a schedule before you save it in the table, and leave users without one out of the query. ScheduleAll stores
// nothing if one is invalid.
func Example_users() {
	ctx := context.Background()
	s, err := chronos.New(chronos.Options{InMemory: true}) // your program sets Dir
	if err != nil {
		panic(err)
	}
	defer s.Close()

	table := map[string]string{"user/ada": "0 9 * * MON", "user/bob": "0 7 * * *"}
	r := &reports{users: func(context.Context) (map[string]string, error) { return table, nil }}
	r.job = chronos.Define(s, chronos.Job{ID: "report"}, func(_ context.Context, x chronos.Execution, _ struct{}) error {
		fmt.Println("a report for", x.Group)
		return nil
	})
	if err := r.sync(ctx); err != nil {
		panic(err)
	}

	table["user/ada"] = "0 9 * * FRI"
	table["user/eve"] = "0 8 1 * *"
	delete(table, "user/bob")
	if err := r.sync(ctx); err != nil {
		panic(err)
	}

	for stored, err := range r.job.Schedules(ctx, "") {
		fmt.Println(stored.Group, stored.Schedule, err)
	}
	// Output:
	// user/ada 0 9 * * FRI <nil>
	// user/eve 0 8 1 * * <nil>
}
