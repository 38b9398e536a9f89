// Package troubles has one table of services in trouble, and one of healthy services. The tests of the call, the log, the
// command, the dashboard and the alerts all play them, in virtual time, and so agree with each other.
//
//	for _, trouble := range troubles.All {
//		troubles.Play(t, chronos.Options{}, func(s *troubles.Service) {
//			trouble.Cause(s)  // now there is exactly one finding, with trouble.Code
//			trouble.Repair(s) // after troubles.EndsWithin, there is none
//		})
//	}
package troubles

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// EndsWithin is how long a finding may outlast its repair.
const EndsWithin = 5 * time.Minute

const day = 24 * time.Hour

// Payload is in the payload of each item. No finding may have it.
const Payload = "card 4111"

// ErrRefused is the error of a broken handler.
var ErrRefused = errors.New("550 mailbox unavailable")

// An Urgency says how the first page shows a finding.
type Urgency string

// The urgencies.
const (
	Red    Urgency = "red"
	Yellow Urgency = "yellow"
	OnList Urgency = "list"
)

// UrgencyOf returns the urgency of a finding.
func UrgencyOf(f chronos.Finding) Urgency {
	switch {
	case f.Severity == chronos.SeverityCritical:
		return Red
	case f.OnList:
		return OnList
	}
	return Yellow
}

// A Trouble is a way in which a service needs a person.
type Trouble struct {
	Name string
	// These describe the only finding after Cause. HasError says that its Error is that of ErrRefused.
	Code       chronos.FindingCode
	Urgency    Urgency
	Job, Group string
	HasError   bool
	// Cause sets the service up, and lets time pass until the finding has lasted ten minutes or more.
	Cause func(*Service)
	// Repair does what the finding advises.
	Repair func(*Service)
}

// A HealthyService never has a finding.
type HealthyService struct {
	Name string
	// SetUp declares the jobs. Day, unless it is nil, does what the program does at each midnight; it takes less than a day.
	SetUp, Day func(*Service)
}

// Service is a running scheduler in virtual time. Its Scheduler stays the same.
type Service struct {
	*rig.Node
	isBroken atomic.Bool
}

// Play runs a test with a new service, which has no jobs yet. Call it outside a synctest bubble.
func Play(t *testing.T, opts chronos.Options, test func(*Service)) {
	t.Helper()
	rig.PassesDays(t)
	rig.InMemory(t, opts, func(r *rig.Node) {
		r.Start()
		test(&Service{Node: r})
	})
}

// Live sets the service up, and lets a week pass. It calls check at an interval, also from another goroutine while Day runs.
func (h HealthyService) Live(s *Service, interval time.Duration, check func()) {
	h.SetUp(s)
	start := time.Now()
	done := make(chan struct{})
	go func() {
		defer close(done)
		for time.Since(start) < 7*day {
			time.Sleep(interval)
			check()
		}
	}()
	for days := range 7 {
		if h.Day != nil {
			h.Day(s)
		}
		time.Sleep(time.Until(start.Add(time.Duration(days+1) * day)))
	}
	<-done
}

// Verdict returns the findings, and fails the test if it cannot.
func (s *Service) Verdict() []chronos.Finding {
	s.T.Helper()
	found, err := s.Findings(s.Ctx)
	s.Must(err)
	return found
}

// Pass lets time pass.
func (s *Service) Pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// define puts a job with a handler of the same name.
func (s *Service) define(job chronos.Job, handler chronos.Handler) {
	job.Handler = job.ID
	s.Must(s.Handle(job.ID, handler))
	s.MustPut(job)
}

// whileBroken returns a handler that takes a second, and acts like another while the service is broken.
func (s *Service) whileBroken(broken chronos.Handler) chronos.Handler {
	return func(ctx context.Context, x chronos.Execution) error {
		if s.isBroken.Load() {
			return broken(ctx, x)
		}
		return rig.Busy(time.Second)(ctx, x)
	}
}

func refuse(context.Context, chronos.Execution) error { return ErrRefused }

func hang(ctx context.Context, _ chronos.Execution) error {
	<-ctx.Done()
	return ctx.Err()
}

func sleepForDays(ctx context.Context, _ chronos.Execution) error {
	return chronos.Sleep(ctx, "wait", 3*day)
}

func chargeAndPack(ctx context.Context, _ chronos.Execution) error {
	if _, err := chronos.Step(ctx, "charge", func(context.Context) (bool, error) { return true, nil }); err != nil {
		return err
	}
	return chronos.Sleep(ctx, "pack", 10*time.Minute)
}

// reserveOrApologize goes on after a failed step, so a plain redrive keeps that step's error.
func (s *Service) reserveOrApologize(ctx context.Context, _ chronos.Execution) error {
	_, err := chronos.Step(ctx, "reserve", func(context.Context) (bool, error) {
		if s.isBroken.Load() {
			return false, chronos.Permanent(ErrRefused)
		}
		return true, nil
	})
	if err == nil {
		return nil
	}
	_, err = chronos.Step(ctx, "apologize", func(context.Context) (bool, error) { return true, nil })
	return cmp.Or(err, errors.New("the order cannot be fulfilled"))
}

func (s *Service) breakDown() { s.isBroken.Store(true) }

// Fix ends the outside cause of a trouble.
func (s *Service) Fix() { s.isBroken.Store(false) }

// enqueue triggers a job n times, each with a payload.
func (s *Service) enqueue(job string, n int, request chronos.TriggerRequest) {
	requests := make([]chronos.TriggerRequest, n)
	for i := range requests {
		requests[i] = request
		requests[i].Payload = []byte(Payload + strconv.Itoa(i))
	}
	s.must(s.TriggerAll(s.Ctx, job, requests))
}

// subscribe gives n groups a schedule.
func (s *Service) subscribe(job string, n int, schedule chronos.Schedule) {
	for i := range n {
		s.must(s.Schedule(s.Ctx, job, "customer/"+strconv.Itoa(i), schedule, []byte(Payload)))
	}
}

func (s *Service) edit(id string, change func(*chronos.Job)) {
	job := s.MustGet(id)
	change(&job)
	s.MustPut(job)
}

func (s *Service) must(_ any, err error) {
	s.T.Helper()
	s.Must(err)
}

// subject returns the subject of the most urgent finding.
func (s *Service) subject() chronos.Subject {
	found, err := s.Findings(s.Ctx)
	if len(found) == 0 {
		s.T.Fatalf("there is nothing to repair: %v", err)
	}
	return found[0].Subject
}

func (s *Service) fixAndCancel() {
	s.Fix()
	s.Must(s.Cancel(s.Ctx, s.subject().Execution))
}

func (s *Service) fixAndRedrive() {
	s.Fix()
	s.must(s.Redrive(s.Ctx, s.subject().Execution))
}

func (s *Service) fixAndRetry() {
	s.Fix()
	s.must(s.RetryNow(s.Ctx, chronos.Query{Job: s.subject().Job}))
}

func (s *Service) resume() {
	if at := s.subject(); at.Group != "" {
		s.Must(s.ResumeGroup(s.Ctx, at.Job, at.Group))
	} else {
		s.Must(s.Resume(s.Ctx, at.Job))
	}
}

func (s *Service) dismiss() { s.must(s.DismissAll(s.Ctx, chronos.Query{Job: s.subject().Job})) }
