package defaults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/sparse"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

// Random programs, which choose no policy, live through pauses, outages, kills and restores. Each accepted item of work
// succeeds, unless the program has canceled it or it has expired, and a pause lets only the first attempt of a run by hand
// start.
func TestRandomProgramsLoseNoWork(t *testing.T) {
	first := testseed.Seed(t) * 1_000
	for seed := first; seed < first+testlong.Size[uint64](6, 60); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rig.PassesMinutes(t)
			backups := t.TempDir()
			rig.OnDisk(t, chronos.Options{Backups: backupsIn(backups)}, func(r *rig.Node) {
				p := newProgram(r, rand.New(rand.NewPCG(seed, 0)), backups)
				for range 120 {
					p.act()
					time.Sleep(time.Duration(p.rng.IntN(3000)) * time.Millisecond)
				}
				p.finish()
			})
		})
	}
}

func backupsIn(dir string) *chronos.Backups {
	return &chronos.Backups{Store: backup.Dir(dir), Restore: &chronos.RestoreOptions{}}
}

// A program has some jobs, and remembers what it has asked of them.
type program struct {
	*rig.Node
	rng     *rand.Rand
	jobs    []programJob
	backups string // their directory

	mu       sync.Mutex
	process  int // the one that is alive; a killed one goes on for a moment, and must have no effect
	isPaused map[string]bool
	orders   []*order // by their payloads
}

type programJob struct {
	chronos.Job
	form string // Put, Define or Queue
}

// An order is one item of work.
type order struct {
	job, id                    string
	sleeps                     bool
	failuresLeft               int
	isCanceled, isDone, mayEnd bool
}

func newProgram(r *rig.Node, rng *rand.Rand, backups string) *program {
	p := &program{Node: r, rng: rng, backups: backups, isPaused: map[string]bool{}}
	for i, form := range []string{"Put", "Define", "Queue", "Put", "Define"} {
		job := chronos.Job{ID: fmt.Sprint(form, i), Handler: fmt.Sprint(form, i)}
		if form != "Queue" && rng.IntN(2) == 0 {
			job.Schedule = chronos.Every(20 * time.Second)
		}
		if form != "Queue" && rng.IntN(2) == 0 {
			job.Retry.Initial = 5 * time.Second
		}
		if form != "Queue" && rng.IntN(5) == 0 {
			job.Expires = 5 * time.Minute
		}
		p.jobs = append(p.jobs, programJob{job, form})
	}
	p.start()
	return p
}

// start does what the program does at each start, after New.
func (p *program) start() {
	p.mu.Lock()
	p.process++
	process := p.process
	p.mu.Unlock()
	for _, job := range p.jobs {
		handle := func(ctx context.Context, x chronos.Execution, number int) error {
			return p.handle(ctx, process, job.ID, x, number)
		}
		switch job.form {
		case "Put":
			p.Must(p.Handle(job.Handler, chronos.JSON(handle)))
			p.MustPut(job.Job)
		case "Define":
			chronos.Define(p.Scheduler, job.Job, handle)
		case "Queue":
			chronos.Queue(p.Scheduler, job.ID, func(ctx context.Context, number int) error { return handle(ctx, chronos.Execution{}, number) })
		}
	}
	p.Start()
	time.Sleep(time.Second)
}

// handle is the handler of each job. number is 0 for a scheduled run and a run by hand.
func (p *program) handle(ctx context.Context, process int, job string, x chronos.Execution, number int) error {
	p.mu.Lock()
	isByHand := number == 0 && x.Origin == chronos.OriginTrigger && x.Attempt == 1
	if process == p.process && p.isPaused[job] && !isByHand {
		p.T.Errorf("%s: order %d (%s, attempt %d) starts during a pause", job, number, x.ID, x.Attempt)
	}
	sleeps := number > 0 && p.orders[number-1].sleeps
	p.mu.Unlock()
	if err := rig.Busy(2*time.Second)(ctx, x); err != nil || number == 0 {
		return err
	}
	if sleeps {
		if err := chronos.Sleep(ctx, "a while", time.Minute); err != nil {
			return err
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	switch o := p.orders[number-1]; {
	case process != p.process:
	case o.failuresLeft > 0:
		o.failuresLeft--
		return rig.ErrBoom
	default:
		o.isDone = true
	}
	return nil
}

// act does one random thing.
func (p *program) act() {
	job := p.jobs[p.rng.IntN(len(p.jobs))]
	switch n := p.rng.IntN(100); {
	case n < 60:
		for range 1 + p.rng.IntN(3) {
			p.enqueue(job)
		}
	case n < 68 && job.form != "Queue":
		p.MustTrigger(job.ID, chronos.TriggerRequest{})
	case n < 78:
		p.pause(job.ID)
	case n < 90:
		p.resume(job.ID)
	case n < 94:
		p.cancel()
	case n < 96:
		p.StopFor(time.Duration(p.rng.IntN(600)) * time.Second)
		p.start()
	case n < 98:
		p.kill()
	default: // a deployment without a volume
		p.Opts.Dir = p.T.TempDir()
		p.StopFor(time.Duration(p.rng.IntN(600)) * time.Second)
		p.start()
	}
}

func (p *program) enqueue(job programJob) {
	o := &order{job: job.ID, sleeps: p.rng.IntN(5) == 0, mayEnd: job.Expires > 0}
	if job.form == "Queue" || job.Retry.Initial > 0 {
		o.failuresLeft = p.rng.IntN(3)
	}
	p.mu.Lock()
	p.orders = append(p.orders, o)
	req := chronos.TriggerRequest{Payload: []byte(strconv.Itoa(len(p.orders))), Group: []string{"", "", "a", "b"}[p.rng.IntN(4)]}
	p.mu.Unlock()
	if p.rng.IntN(6) == 0 {
		req.At = time.Now().Add(time.Duration(p.rng.IntN(60)) * time.Second)
	}
	o.id = p.MustTrigger(job.ID, req).ID
}

func (p *program) pause(job string) {
	p.Must(p.Pause(p.Ctx, job, ""))
	synctest.Wait() // an attempt that began before the call has returned may enter its handler just now
	p.setPaused(job, true)
}

func (p *program) resume(job string) {
	p.setPaused(job, false)
	p.Must(p.Resume(p.Ctx, job))
}

func (p *program) setPaused(job string, is bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isPaused[job] = is
}

func (p *program) cancel() {
	if len(p.orders) == 0 {
		return
	}
	o := p.orders[p.rng.IntN(len(p.orders))]
	o.isCanceled = true
	if err := p.Cancel(p.Ctx, o.id); !errors.Is(err, chronos.ErrConflict) {
		p.Must(err)
	}
}

// kill goes on with a copy of the directory and the backups, as a process finds them after its predecessor was killed.
func (p *program) kill() {
	synctest.Wait()
	dir, backups := p.T.TempDir(), p.T.TempDir()
	p.Must(errors.Join(sparse.CopyDir(p.Opts.Dir, dir), sparse.CopyDir(p.backups, backups)))
	p.mu.Lock()
	p.process++
	p.mu.Unlock()
	p.Stop()
	p.Opts.Dir, p.Opts.Backups, p.backups = dir, backupsIn(backups), backups
	p.Open()
	p.start()
}

// finish lets all work end, and checks that it has.
func (p *program) finish() {
	for _, job := range p.jobs {
		p.resume(job.ID)
	}
	time.Sleep(time.Hour)
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, o := range p.orders {
		x := p.MustExecution(o.id)
		hasExpired := o.mayEnd && x.Reason == chronos.ReasonExpired
		if (!o.isDone || x.Status != chronos.StatusSucceeded) && !o.isCanceled && !hasExpired {
			p.T.Errorf("%s: order %d is %s(%s), and done: %t", o.job, i+1, x.Status, x.Reason, o.isDone)
		}
	}
}
