package sim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"time"

	"github.com/chronos-go/chronos"
)

var (
	errWork = errors.New("work failed")
	errDead = errors.New("the process is dead")
)

// random is a generator of its own for whatever the parts name.
func random(seed uint64, parts ...any) *rand.Rand {
	h := fnv.New64a()
	fmt.Fprint(h, parts...)
	return rand.New(rand.NewPCG(seed, h.Sum64()))
}

// randomDuration draws from [a, b].
func randomDuration(r *rand.Rand, a, b time.Duration) time.Duration {
	if b <= a {
		return a
	}
	return a + time.Duration(r.Int64N(int64(b-a)+1))
}

// handler is the handler of all jobs. It notes the start and the end of each attempt, and does what
// the job's payload says. Random choices depend only on the seed, the execution and the attempt, so
// that a simulation can be repeated.
func (p *proc) handler(ctx context.Context, x chronos.Execution) (err error) {
	var behavior work
	if err := json.Unmarshal(x.Payload, &behavior); err != nil {
		return chronos.Permanent(err)
	}
	a := &attempt{
		node: p.name, proc: p, job: x.Job, exec: x.ID, generation: x.Generation, version: x.Version, token: x.FencingToken, number: x.Attempt,
		due: nanos(x.Due), ready: nanos(x.ReadyAt), origin: string(x.Origin), ctx: ctx, target: targetOf(x.ID),
	}
	if jobPlan := p.w.planOfCall(behavior.Seq); jobPlan != nil {
		a.exclusive = jobPlan.exclusive()
		if isNeverEdited(x.Job) && jobPlan.Places > 0 {
			a.key, a.keyLimit = jobPlan.Key, jobPlan.Places
		}
	}
	if cutAt := p.w.fencedSince(p); cutAt != 0 && ctx.Err() == nil {
		p.w.log.violation("fence", x.Job, now(), "cut off since %s, and begins %s", formatTime(cutAt), a)
	}
	if early := time.Until(x.At); !x.At.IsZero() && early > 0 {
		p.w.log.violation("early", x.Job, now(), "%s begins %v before the time of its trigger", a, early)
	}
	p.w.log.beginAttempt(a)
	defer func() {
		if r := recover(); r != nil {
			p.w.log.endAttempt(a, "panic")
			panic(r)
		}
		outcome := "ok"
		if err != nil {
			outcome = err.Error()
		}
		p.w.log.endAttempt(a, outcome)
	}()
	r := random(p.w.seed, x.ID, x.Attempt)
	if r.IntN(4) == 0 {
		p.checkpoint(ctx, a)
	}
	if x.Parents > 0 {
		p.readParents(ctx, x)
	}
	if behavior.Out > 0 { // set an output, padded with this many bytes
		out, _ := json.Marshal(map[string]any{"exec": x.ID, "attempt": x.Attempt, "fill": fmt.Sprintf("%*d", behavior.Out, 0)})
		chronos.SetOutput(ctx, out)
	}
	if err := p.work(ctx, behavior, randomDuration(r, behavior.Min, behavior.Max)); err != nil {
		return err
	}
	// Panic, Perm, Later and Fail are the percentages of attempts that end in each way.
	switch n := r.IntN(100); {
	case n < behavior.Panic:
		panic("work panics")
	case n < behavior.Panic+behavior.Perm:
		return chronos.Permanent(errWork)
	case n < behavior.Panic+behavior.Perm+behavior.Later:
		return chronos.RetryAfter(p.w.profile.Lease/4, errWork)
	case n < behavior.Panic+behavior.Perm+behavior.Later+behavior.Fail:
		return errWork
	}
	return nil
}

// work simulates a handler's work by waiting for d, or until ctx ends or the process is killed.
func (p *proc) work(ctx context.Context, behavior work, d time.Duration) error {
	canceled := ctx.Done()
	if behavior.Deaf {
		canceled = nil // this handler ignores cancellation
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	finished := timer.C
	if behavior.Hold {
		finished = nil // this handler never finishes by itself
	}
	select {
	case <-finished:
		return nil
	case <-canceled:
		return context.Cause(ctx)
	case <-p.dead:
		return errDead
	}
}
