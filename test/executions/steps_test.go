package executions

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

// effects notes what the functions of steps have done.
type effects struct {
	mu   sync.Mutex
	done []string
}

func (e *effects) note(what string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.done = append(e.done, what)
}

func (e *effects) String() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return strings.Join(e.done, " ")
}

func (e *effects) want(r *rig.Node, want string) {
	r.T.Helper()
	if got := e.String(); got != want {
		r.T.Errorf("the steps that ran are %q, want %q", got, want)
	}
}

// run calls a step for each name, which returns that name.
func (e *effects) run(ctx context.Context, names ...string) error {
	for _, name := range names {
		got, err := chronos.Step(ctx, name, func(context.Context) (string, error) {
			e.note(name)
			return name, nil
		})
		if err != nil {
			return err
		}
		if got != name {
			return fmt.Errorf("step %s has the result %q", name, got)
		}
	}
	return nil
}

// stepWith calls a step that returns a value.
func stepWith[T any](ctx context.Context, name string, value T) error {
	_, err := chronos.Step(ctx, name, func(context.Context) (T, error) { return value, nil })
	return err
}

// startOne runs a job with a handler, and triggers it.
func startOne(r *rig.Node, job chronos.Job, h chronos.Handler) (id string) {
	r.MustHandle(h)
	r.MustPut(job)
	r.Start()
	defer synctest.Wait()
	return r.MustTrigger("job", chronos.TriggerRequest{}).ID
}

func awaitEnd(r *rig.Node, id string, want chronos.Status) chronos.Execution {
	r.T.Helper()
	ctx, cancel := context.WithTimeout(r.Ctx, 30*24*time.Hour)
	defer cancel()
	x, err := r.Wait(ctx, id)
	if err != nil || x.Status != want {
		r.T.Fatalf("want %s: %+v (%v)", want, x, err)
	}
	return x
}

func savedSteps(r *rig.Node, id string) (names []string) {
	steps, err := r.Steps(r.Ctx, id)
	r.Must(err)
	for _, step := range steps {
		names = append(names, step.Name)
	}
	return names
}

// encodesAfter is a result that calls a function between the end of its step and the save.
type encodesAfter struct{ Wait func() }

func (e encodesAfter) MarshalJSON() ([]byte, error) { e.Wait(); return []byte("0"), nil }
func (e *encodesAfter) UnmarshalJSON([]byte) error  { return nil }

// The process is killed at each point of several steps. Only a step whose effect has happened and is not saved runs twice.
func TestKillAtEachPointOfSteps(t *testing.T) {
	t.Parallel()
	names := []string{"1", "2", "3", "4", "5"}[:testlong.Size(3, 5)]
	effectsWithKill := func(t *testing.T, killAt string, nameOf func(step string, x chronos.Execution) string) string {
		var all effects
		rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
			handler := func(killAt string) chronos.Handler {
				return func(ctx context.Context, x chronos.Execution) error {
					reach := func(point string) {
						if point == killAt {
							<-ctx.Done() // it never goes on
						}
					}
					for _, name := range names {
						reach("before " + name)
						_, err := chronos.Step(ctx, nameOf(name, x), func(context.Context) (encodesAfter, error) {
							all.note(name)
							reach("inside " + name)
							return encodesAfter{func() { reach("returned " + name) }}, nil
						})
						if err != nil {
							return err
						}
						reach("saved " + name)
					}
					return nil
				}
			}
			id := startOne(r, chronos.Job{}, handler(killAt))
			time.Sleep(time.Second)
			after := r.Crash()
			after.MustHandle(handler(""))
			after.Start()
			if x := awaitEnd(after, id, chronos.StatusSucceeded); x.Attempt != 2 {
				r.T.Errorf("killed %s: %d attempts", killAt, x.Attempt)
			}
			after.Stop()
		})
		return all.String()
	}
	for i, name := range names {
		for point, repeats := range map[string]bool{"before": false, "inside": true, "returned": true, "saved": false} {
			want := names
			if repeats {
				want = slices.Concat(names[:i+1], names[i:])
			}
			if got := effectsWithKill(t, point+" "+name, func(step string, _ chronos.Execution) string { return step }); got != strings.Join(want, " ") {
				t.Errorf("killed %s %s: the effects are %s, want %s", point, name, got, want)
			}
		}
	}
	control := effectsWithKill(t, "saved 2", func(step string, x chronos.Execution) string { return fmt.Sprint(step, x.Attempt) })
	if control != "1 2 "+strings.Join(names, " ") {
		t.Errorf("with new names in each attempt, the effects are %s", control)
	}
}

// Each attempt is of another release, which has some of the steps in some order. Each step runs once.
func TestStepsAreFoundByName(t *testing.T) {
	t.Parallel()
	random := testseed.Rand(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var all effects
		names := strings.Fields("a b c d e f g h i j k l m n o p")
		id := startOne(r, chronos.Job{Retry: chronos.Retry{MaxAttempts: 30, Max: time.Second}}, func(ctx context.Context, x chronos.Execution) error {
			random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
			if x.LastAttempt {
				return all.run(ctx, names...)
			}
			return errors.Join(all.run(ctx, names[:random.IntN(4)]...), rig.ErrBoom)
		})
		awaitEnd(r, id, chronos.StatusSucceeded)
		slices.Sort(all.done)
		all.want(r, "a b c d e f g h i j k l m n o p")
		if left := savedSteps(r, id); left != nil {
			r.T.Errorf("a success keeps the steps %v", left)
		}
	})
}

func TestRedriveContinuesAtTheFailedStep(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var all effects
		id := startOne(r, chronos.Job{}, func(ctx context.Context, x chronos.Execution) error {
			if err := all.run(ctx, "charge"); err != nil {
				return err
			}
			_, err := chronos.Step(ctx, "ship", func(context.Context) (int, error) {
				all.note("ship")
				return 0, rig.ErrBoom
			})
			rig.WantError(r.T, err, rig.ErrBoom)
			return err
		})
		if x := awaitEnd(r, id, chronos.StatusFailed); x.Error != `step "ship": `+rig.ErrBoom.Error() {
			r.T.Errorf("the error is %q", x.Error)
		}
		rig.WantSame(r.T, "saved steps", savedSteps(r, id), []string{"charge"})
		for _, o := range []chronos.RedriveOptions{{}, {StartOver: true}} {
			_, err := r.RedriveWith(r.Ctx, id, o)
			r.Must(err)
			awaitEnd(r, id, chronos.StatusFailed)
		}
		all.want(r, "charge ship ship charge ship")
		_, err := r.Steps(r.Ctx, "job:none")
		rig.WantError(r.T, err, chronos.ErrNotFound)
	})
}

func TestFirstRunReturnsWhatAReplayDoes(t *testing.T) {
	t.Parallel()
	type result struct {
		Number any
		hidden int
	}
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		id := startOne(r, chronos.Job{Retry: chronos.Retry{MaxAttempts: 2}}, func(ctx context.Context, x chronos.Execution) error {
			got, err := chronos.Step(ctx, "a", func(context.Context) (result, error) { return result{7, 8}, nil })
			if err != nil || got != (result{7.0, 0}) {
				r.T.Errorf("attempt %d gets %#v (%v)", x.Attempt, got, err)
			}
			return rig.ErrBoom
		})
		awaitEnd(r, id, chronos.StatusFailed)
	})
}

func TestFailedStepMayBeCalledAgain(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		id := startOne(r, chronos.Job{}, func(ctx context.Context, _ chronos.Execution) error {
			_, _ = chronos.Step(ctx, "a", func(context.Context) (int, error) { return 0, rig.ErrBoom })
			func() {
				defer func() { _ = recover() }()
				_, _ = chronos.Step(ctx, "a", func(context.Context) (int, error) { panic(rig.ErrBoom) })
			}()
			return stepWith(ctx, "a", 1)
		})
		awaitEnd(r, id, chronos.StatusSucceeded)
	})
}

// A step that has succeeded is saved although its context has ended, and no further one begins.
func TestStepsAfterTheContextHasEnded(t *testing.T) {
	t.Parallel()
	rig.SlowLog(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var all effects
		id := startOne(r, chronos.Job{}, func(ctx context.Context, _ chronos.Execution) error {
			ctx, cancel := context.WithCancelCause(ctx)
			_, err := chronos.Step(ctx, "a", func(context.Context) (int, error) { cancel(rig.ErrBoom); return 1, nil })
			if err != nil {
				return err
			}
			return all.run(ctx, "b")
		})
		if x := awaitEnd(r, id, chronos.StatusFailed); !strings.HasPrefix(x.Error, `step "b"`) {
			r.T.Errorf("the error is %q", x.Error)
		}
		all.want(r, "")
		rig.WantSame(r.T, "saved steps", savedSteps(r, id), []string{"a"})
	})
}

func TestStepsOfManyGoroutines(t *testing.T) {
	t.Parallel()
	const n = 50
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var all effects
		id := startOne(r, chronos.Job{Retry: chronos.Retry{MaxAttempts: 2}}, func(ctx context.Context, _ chronos.Execution) error {
			var running sync.WaitGroup
			for i := range n {
				running.Go(func() {
					if err := all.run(ctx, fmt.Sprint(i)); err != nil {
						r.T.Error(err)
					}
				})
			}
			running.Wait()
			return rig.ErrBoom
		})
		awaitEnd(r, id, chronos.StatusFailed)
		if saved := savedSteps(r, id); len(saved) != n || len(all.done) != n {
			r.T.Errorf("%d steps ran, and %d are saved", len(all.done), len(saved))
		}
	})
}

// Each mistake ends the execution without a retry, with an error that says what is wrong.
func TestStepMistakes(t *testing.T) {
	t.Parallel()
	type call = func(context.Context) error
	step := func(name string) call { return func(ctx context.Context) error { return stepWith(ctx, name, "text") } }
	sleep := func(d time.Duration) call {
		return func(ctx context.Context) error { return chronos.Sleep(ctx, "a", d) }
	}
	checkpoint := func(ctx context.Context) error { return chronos.Checkpoint(ctx, []byte("mine")) }
	inside := func(inner call) call {
		return func(ctx context.Context) error {
			_, err := chronos.Step(ctx, "outer", func(ctx context.Context) (int, error) { return 0, inner(ctx) })
			return err
		}
	}
	half := func(name string) call {
		return func(ctx context.Context) error { return stepWith(ctx, name, strings.Repeat("x", 128<<10)) }
	}
	thousand := func(ctx context.Context) (err error) {
		for i := 0; i < 1000 && err == nil; i++ {
			err = stepWith(ctx, fmt.Sprint(i), 0)
		}
		return err
	}
	for _, c := range []struct {
		want          string
		earlier, then []call // in the first and the second attempt
	}{
		{`step "a": is used twice`, nil, []call{step("a"), step("a")}},
		{`step "a": is used twice`, []call{step("a")}, []call{step("a"), step("a")}},
		{`step "a": is used twice`, nil, []call{sleep(0), sleep(0)}},
		{`step "": needs a name`, nil, []call{step("")}},
		{`has 129 bytes; at most 128`, nil, []call{step(strings.Repeat("n", 129))}},
		{`is not valid UTF-8`, nil, []call{step("\xff")}},
		{`has no function`, nil, []call{func(ctx context.Context) error { _, err := chronos.Step[int](ctx, "a", nil); return err }}},
		{`step "a": is inside step "outer"`, nil, []call{inside(step("a"))}},
		{`step "a": is inside step "outer"`, nil, []call{inside(sleep(time.Hour))}},
		{`step "b": cannot be saved: with it, the steps have 262`, []call{half("a")}, []call{half("b")}},
		{`step "a": is beyond the 1000 steps`, []call{thousand}, []call{step("a")}},
		{`at most 876000h`, nil, []call{sleep(math.MaxInt64)}},
		{`has no exported field`, nil, []call{func(ctx context.Context) error { return stepWith(ctx, "a", struct{ id int }{1}) }}},
		{`has run, but its result cannot be stored`, nil, []call{func(ctx context.Context) error { return stepWith(ctx, "a", math.NaN()) }}},
		{`has run, but the JSON of its result is not a`, nil, []call{func(ctx context.Context) error { return stepWith(ctx, "a", []error{rig.ErrBoom}) }}},
		{`has a stored result that is not a int`, []call{step("a")}, []call{func(ctx context.Context) error { return stepWith(ctx, "a", 1) }}},
		{`was a Sleep in an earlier attempt`, []call{sleep(0)}, []call{step("a")}},
		{`was a Step in an earlier attempt`, []call{step("a")}, []call{sleep(0)}},
		{`follows a call of Checkpoint`, nil, []call{checkpoint, step("a")}},
		{`follows a call of Step or Sleep`, nil, []call{step("a"), checkpoint}},
		{`follows a call of Step or Sleep`, nil, []call{inside(checkpoint)}},
		{`is in an execution that has a checkpoint`, []call{checkpoint}, []call{sleep(time.Hour)}},
		{`is in an execution that has steps`, []call{step("a")}, []call{checkpoint}},
	} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			id := startOne(r, chronos.Job{Retry: chronos.Retry{MaxAttempts: 5}}, func(ctx context.Context, x chronos.Execution) error {
				if last, ok := chronos.LastCheckpoint(ctx); ok && string(last.Data) != "mine" {
					r.T.Errorf("LastCheckpoint returns the steps: %q", last.Data)
				}
				for _, f := range [][]call{c.earlier, c.then}[min(x.Attempt-1, 1)] {
					if err := f(ctx); err != nil {
						rig.WantError(r.T, err, chronos.ErrInvalid)
						return err
					}
				}
				return rig.ErrBoom
			})
			if x := awaitEnd(r, id, chronos.StatusFailed); x.Attempt != 2 || !strings.Contains(x.Error, c.want) {
				r.T.Errorf("attempt %d ends with %q, want %q in attempt 2", x.Attempt, x.Error, c.want)
			}
		})
	}
	rig.WantField(t, step("a")(t.Context()), "ctx")
	rig.WantField(t, sleep(0)(t.Context()), "ctx")
}

// A result that does not fit leaves room for a smaller one.
func TestStepAfterOneThatWasTooLarge(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		id := startOne(r, chronos.Job{}, func(ctx context.Context, _ chronos.Execution) error {
			rig.WantError(r.T, stepWith(ctx, "large", make([]byte, 256<<10)), chronos.ErrInvalid)
			return stepWith(ctx, "small", 1)
		})
		awaitEnd(r, id, chronos.StatusSucceeded)
	})
}
