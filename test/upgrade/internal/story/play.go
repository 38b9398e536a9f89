package story

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/lockstep"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/sparse"
	"github.com/chronos-go/chronos/raftfsm"
)

const (
	sharedHandler = "shared"
	schedulesFor  = 4 * time.Hour
	// commitTakes is odd, so that no commit ends at the instant of an event.
	commitTakes = time.Millisecond + 7
)

// A player is the process of a story, over all its lives, and the world around it.
type player struct {
	*rig.Node
	story     Story
	jobs      map[string]*job
	logIsSlow atomic.Bool

	mu   sync.Mutex // also guards the jobs
	life int        // a handler of an earlier life has been killed, and has no effect
}

// A job is a plan that is being played.
type job struct {
	Plan
	*JobOutcome
	isAbsent  bool
	isBroken  map[string]bool     // by group; "" stands for all
	names     map[string]RunID    // by execution ID
	previous  map[RunID]string    // the ID of the previous success in each run's last call
	successes map[string][]string // execution IDs by group
}

// Play plays a story.
func Play(t *testing.T, s Story) Outcome {
	p := &player{story: s, jobs: map[string]*job{}}
	outcome := Outcome{}
	for _, plan := range s.Plans {
		if plan.Every > 0 {
			plan.Job.Schedule = every(plan.Every)
			plan.Job.Payload = plan.payload(JobPayload)
		}
		outcome[plan.Job.ID] = &JobOutcome{Runs: map[RunID]*Run{}, States: map[string]State{}}
		p.jobs[plan.Job.ID] = &job{
			Plan: plan, JobOutcome: outcome[plan.Job.ID],
			isBroken: map[string]bool{}, names: map[string]RunID{}, previous: map[RunID]string{}, successes: map[string][]string{},
		}
	}
	if len(s.Nodes) > 0 {
		p.playInCluster(t)
	} else {
		p.playAlone(t)
	}
	return outcome
}

func (p *player) playAlone(t *testing.T) {
	rig.OnDisk(t, p.options(), func(r *rig.Node) {
		p.Node = r
		p.start()
		for _, e := range p.story.Events {
			passUntil(e.At)
			p.logIsSlow.Store(false)
			p.act(e)
			synctest.Wait()
			p.logIsSlow.Store(e.SlowsLog)
		}
		p.finish()
	})
}

// finish lets the story end, and adds what the scheduler has stored to the outcome.
func (p *player) finish() {
	passUntil(p.story.Lasts)
	p.endLife()
	for _, j := range p.jobs {
		p.readRecords(j)
		p.readStates(j)
	}
}

func (p *player) options() chronos.Options {
	options := chronos.Options{Node: "node"}
	hooks := testhook.Of(&options)
	hooks.Process = new(testhook.Process) // makes idle hours cheap
	hooks.Order = new(lockstep.Order)     // gives simultaneous work a fixed order
	hooks.Raft = func(c *raftfsm.Config) {
		giveRoom(c)
		c.LogWrite = func() error {
			if p.logIsSlow.Load() {
				time.Sleep(commitTakes)
			}
			return nil
		}
	}
	return options
}

// giveRoom makes a node independent of the machine's free space.
func giveRoom(c *raftfsm.Config) {
	c.Guard.Reserve = -1
	c.Guard.Free = func(string) (free, total uint64, err error) { return 1 << 40, 1 << 40, nil }
}

// start registers the jobs and handlers of a new life, and runs the scheduler.
func (p *player) start() {
	s := p.Scheduler
	life := p.life
	handler := func(ctx context.Context, x chronos.Execution) error { return p.handle(ctx, s, life, x) }
	p.Must(s.Handle(sharedHandler, handler))
	defineIdle(s)
	for _, plan := range p.story.Plans {
		switch j := p.jobs[plan.Job.ID]; {
		case j.isAbsent:
		case j.Defined:
			p.define(s, life, j)
		default:
			p.Must(s.Handle(j.Job.ID, handler))
			if life == 0 {
				p.MustPut(j.Job)
			}
		}
	}
	p.Start()
}

// defineIdle defines a job that is never due, because a program that defines no job removes none.
func defineIdle(s *chronos.Scheduler) {
	s.Func("idle", chronos.Schedule{}, func(context.Context) error { return nil })
}

// define calls Define for a job.
func (p *player) define(s *chronos.Scheduler, life int, j *job) {
	chronos.Define(s, j.Job, func(ctx context.Context, x chronos.Execution, payload string) error {
		x.Payload = []byte(payload)
		return p.handle(ctx, s, life, x)
	})
}

// restart ends the life of the process, and begins the next.
func (p *player) restart(e Event) {
	if e.Action == Kill {
		dir := p.T.TempDir()
		p.Must(sparse.CopyDir(p.Opts.Dir, dir))
		p.Opts.Dir = dir
		p.endLife()
		p.Stop()
	} else {
		p.Stop()
		p.endLife()
	}
	passUntil(e.Up())
	p.Open()
	p.start()
}

func (p *player) endLife() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.life++
}

// during makes a change under the lock, unless a life has ended.
func (p *player) during(life int, change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if life == p.life {
		change()
	}
}

// passUntil returns at a time of the story, after all else that happens then.
func passUntil(at time.Duration) {
	time.Sleep(time.Until(rig.Epoch.Add(at)))
	synctest.Wait()
}

// offset converts a time for an outcome.
func offset(t time.Time) time.Duration {
	if t.IsZero() {
		return 0
	}
	return t.Sub(rig.Epoch).Truncate(time.Millisecond)
}

func every(period time.Duration) chronos.Schedule {
	return chronos.Every(period).Until(rig.Epoch.Add(schedulesFor))
}
