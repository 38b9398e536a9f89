package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

// schedulesCase compares the schedules of one job's groups with a job for each customer.
func schedulesCase() bench {
	const jobs = "^jobs$"
	return bench{name: "schedules", about: "a crowd of customers with payloads: groups of one job, or a job for each", mainFigure: "rate",
		engines: []engine{{name: "chronos", run: digestsAsGroups}, {name: "jobs", run: digestsAsJobs}},
		goals: []goal{
			{figure: "rate", higherIsBetter: true, timesPeer: 1 / 1.25, peerPattern: jobs}, {figure: "unmapped", timesPeer: 1, peerPattern: jobs, isMemory: true},
			{figure: "stored", timesPeer: 1, peerPattern: jobs}, {figure: "disk", timesPeer: 1, peerPattern: jobs},
		}}
}

var digest = chronos.Job{ID: "digest", Handler: "noop", Parallel: 10_000, Retry: chronos.Retry{MaxAttempts: 5}}

func digestFor(customer string) []byte { return fmt.Appendf(nil, `{"To":"%s@example.com"}`, customer) }

func digestsAsJobs(c *child) error { return c.measureDigests((*scheduler).putDigests) }

// digestsAsGroups also measures an edit of the job.
func digestsAsGroups(c *child) error {
	if err := c.measureDigests((*scheduler).scheduleDigests); err != nil {
		return err
	}
	s, err := c.open(chronos.Options{Dir: c.path("data")})
	if err != nil {
		return err
	}
	edited := digest
	edited.Retry.MaxAttempts++
	began := time.Now()
	_, err = s.Put(c.ctx, edited)
	c.addFigure("edit", float64(time.Since(began))/1e6, "ms")
	return errors.Join(err, s.Close())
}

func (c *child) measureDigests(book booking) error {
	err := c.measureCrowd(10*c.Settings.Sizes.Crowd, book)
	c.addFigure("disk", mebibytesIn(c.path("data")), "MiB")
	c.addFigure("state", mebibytesIn(c.path("data/state")), "MiB")
	return err
}

func (s *scheduler) putDigests(ctx context.Context, customers []string, schedule chronos.Schedule) error {
	jobs := make([]chronos.Job, len(customers))
	for i, id := range customers {
		jobs[i] = chronos.Job{ID: id, Handler: digest.Handler, Retry: digest.Retry, Schedule: schedule, Payload: digestFor(id)}
	}
	_, err := s.PutAll(ctx, jobs)
	return err
}

func (s *scheduler) scheduleDigests(ctx context.Context, customers []string, schedule chronos.Schedule) error {
	if _, err := s.Put(ctx, digest); err != nil {
		return err
	}
	groups := make([]chronos.GroupSchedule[[]byte], len(customers))
	for i, id := range customers {
		groups[i] = chronos.GroupSchedule[[]byte]{Group: id, Schedule: schedule, Payload: digestFor(id)}
	}
	_, err := s.ScheduleAll(ctx, digest.ID, groups)
	return err
}
