package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

// smallestSize gives each part of a state a few records.
const smallestSize = 500

// yearly is the schedule of all jobs and groups. It is far away, so that nothing runs beside the calls.
var yearly = fmt.Sprintf("0 9 1 %d *", (time.Now().Month()+5)%12+1)

// stateOf returns the directory of the state with a size. It builds that state if it does not exist.
func stateOf(ctx context.Context, parent string, size int) (string, error) {
	dir := filepath.Join(parent, fmt.Sprint("state-", size))
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	unfinishedDir := dir + ".new"
	if err := os.RemoveAll(unfinishedDir); err != nil {
		return "", err
	}
	v, err := startService(ctx, unfinishedDir)
	if err != nil {
		return "", err
	}
	if err := errors.Join(v.fill(ctx, size), v.stop()); err != nil {
		return "", err
	}
	return dir, os.Rename(unfinishedDir, dir)
}

// fill stores a service's history and work. The finished mails come last, so the lists of all else have to get past them.
func (v *service) fill(ctx context.Context, size int) error {
	many, few := size/10, size/100
	for _, step := range []func() error{
		func() error { return errOf(v.s.PutAll(ctx, reports("report", many))) },
		func() error { return v.edit(ctx, "edited", few) },
		func() error { return errOf(v.bill.ScheduleAll(ctx, schedules("customer", many))) },
		func() error { return v.enqueue(ctx, v.sync, "sync", many) },
		func() error { return v.enqueue(ctx, v.approve, "approve", many) },
		func() error { return errOf(v.digest.TriggerAll(ctx, letters(many), ofCustomers(many, time.Time{}))) },
		func() error { return errOf(v.remind.TriggerAll(ctx, letters(many), ofCustomers(many, later))) },
		func() error { return v.pauseGroups(ctx, "remind", few) },
		func() error { return v.backlog(ctx, "stuck", many, ofCustomers(many, time.Time{})) },
		func() error { return errOf(v.runToEnd(ctx, v.parent, many, "stored")) },
		func() error { return errOf(v.runToEnd(ctx, v.steps, stepsOf(size), "stored")) },
		func() error { return v.enqueue(ctx, v.mail, "mail", size) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// stepsOf returns how many steps a workflow has. An execution may have a thousand.
func stepsOf(size int) int { return min(size/100, 900) }

// ofCustomers gives each of n items a key, and each ten of them a group.
func ofCustomers(n int, at time.Time) func(letter) chronos.TriggerRequest {
	return func(l letter) chronos.TriggerRequest {
		return chronos.TriggerRequest{Key: fmt.Sprint("order-", l.Number), Group: fmt.Sprint("customer-", l.Number%(n/10)), At: at}
	}
}

// enqueue lets a job work through n items.
func (v *service) enqueue(ctx context.Context, job *chronos.TypedJob[letter], id string, n int) error {
	request := ofCustomers(n, time.Time{})
	if job == v.approve { // in a group, only the first would get as far as its wait
		request = func(l letter) chronos.TriggerRequest {
			return chronos.TriggerRequest{Key: fmt.Sprint("order-", l.Number)}
		}
	}
	for part := range slices.Chunk(letters(n), 5000) {
		if err := errors.Join(errOf(job.TriggerAll(ctx, part, request)), v.settle(ctx, id)); err != nil {
			return err
		}
	}
	return nil
}

// backlog stores a job whose handler no node has, with n items.
func (v *service) backlog(ctx context.Context, id string, n int, request func(letter) chronos.TriggerRequest) error {
	if _, err := v.s.Put(ctx, chronos.Job{ID: id, Handler: "absent", Parallel: 10, TriggerOverlap: chronos.OverlapQueue}); err != nil {
		return err
	}
	return errOf(v.s.TriggerAll(ctx, id, each(n, func(i int) chronos.TriggerRequest {
		req := request(letter{Number: i})
		req.Payload = fmt.Appendf(nil, `{"To":"user%d@example.com"}`, i)
		return req
	})))
}

func (v *service) edit(ctx context.Context, id string, versions int) (err error) {
	for i := 0; i < versions && err == nil; i++ {
		_, err = v.s.Put(ctx, chronos.Job{ID: id, Handler: "mail", Description: fmt.Sprint("version ", i)})
	}
	return err
}

func (v *service) pauseGroups(ctx context.Context, job string, n int) (err error) {
	for i := 0; i < n && err == nil; i++ {
		err = v.s.PauseGroup(ctx, job, fmt.Sprint("customer-", i), "unpaid")
	}
	return err
}

// reports returns n scheduled jobs with the label set=name. The last one is also labeled rare.
func reports(name string, n int) []chronos.Job {
	jobs := each(n, func(i int) chronos.Job {
		return chronos.Job{
			ID: fmt.Sprintf("%s-%06d", name, i), Handler: "mail", Schedule: chronos.Cron(yearly), Description: "A customer's report",
			Labels: map[string]string{"set": name, "team": fmt.Sprint("team-", i%7)},
		}
	})
	jobs[n-1].Labels["rare"] = name
	return jobs
}

func schedules(prefix string, n int) []chronos.GroupSchedule[letter] {
	return each(n, func(i int) chronos.GroupSchedule[letter] {
		return chronos.GroupSchedule[letter]{Group: fmt.Sprint(prefix, "-", i), Schedule: chronos.Cron(yearly), Payload: letter{Number: i}}
	})
}
