package steps

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/store"
)

func TestStepWaitsForASlowSave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newExecution(t)
		x.Node.Save = func(ctx context.Context, number uint64, offset int, data []byte) error {
			if number == 1 {
				time.Sleep(time.Second)
			}
			return x.save(ctx, number, offset, data)
		}
		var parallel sync.WaitGroup
		for _, name := range []string{"a", "b"} {
			parallel.Go(func() {
				wantError(t, errorOf(Step(x.ctx, x.Runner, name, func(context.Context) (int, error) { return 0, nil })), nil)
			})
		}
		parallel.Wait()
		x.nextAttempt()
		x.succeed("a", "b")
		x.wantRan()
	})
}

func TestErrorsGiveWayToResults(t *testing.T) {
	x := newExecution(t)
	saveKiB := func(name string, n int) error {
		return errorOf(Step(x.ctx, x.Runner, name, func(context.Context) (string, error) { return strings.Repeat("r", n<<10), nil }))
	}
	wordy := errors.New(strings.Repeat("e", 4<<10))
	wantError(t, errorOf(x.step("wordy", dispatch.Permanent(wordy))), wordy)
	wantError(t, saveKiB("fits", 254), nil)
	wantMistake(t, saveKiB("too large", 2), "at most 262144 are allowed")
	x.succeed("small")

	x.nextAttempt()
	if _, err := x.step("wordy", nil); !errors.Is(err, wordy) || len(err.Error()) != 200 {
		t.Errorf("the stored error is %v", err)
	}
}

func TestStepsInAnUnknownFormatGoToAnotherNode(t *testing.T) {
	x := newExecution(t)
	x.checkpoint = &store.Checkpoint{Format: 99}
	x.nextAttempt()
	wantError(t, errorOf(x.step("a", nil)), errUndecodable)
	x.wantRan()
}

func TestEachSaveWritesOnlyItsChanges(t *testing.T) {
	for name, next := range map[string]func(x *execution, name string){
		"steps":  func(x *execution, name string) { x.succeed(name) },
		"errors": func(x *execution, name string) { wantError(t, x.decline(name), errDeclined) },
		"an attempt for each": func(x *execution, name string) {
			x.succeed(name)
			x.nextAttempt()
		},
		"sleeps": func(x *execution, name string) {
			wantError(t, x.end(x.Sleep(x.ctx, name, time.Hour)), errAsleep)
			x.clock = x.clock.Add(time.Hour)
			x.nextAttempt()
			wantError(t, x.Sleep(x.ctx, name, time.Hour), nil)
		},
	} {
		bytesEach := func(n int) int {
			x := newExecution(t)
			for i := range n {
				next(x, fmt.Sprintf("%03d", i))
			}
			return x.written / n
		}
		if few, many := bytesEach(5), bytesEach(300); many > 2*few {
			t.Errorf("%s: each of 5 writes %d bytes, each of 300 writes %d", name, few, many)
		}
	}
}

func TestParallelStepsShareASaveAndItsError(t *testing.T) {
	for _, saveErr := range []error{nil, errBoom} {
		synctest.Test(t, func(t *testing.T) {
			x := newExecution(t)
			x.saveErr = saveErr
			x.Node.Save = func(ctx context.Context, number uint64, offset int, data []byte) error {
				time.Sleep(time.Second)
				return x.save(ctx, number, offset, data)
			}
			var parallel sync.WaitGroup
			for i := range 100 {
				parallel.Go(func() {
					name := fmt.Sprint(i)
					wantError(t, errorOf(Step(x.ctx, x.Runner, name, func(context.Context) (int, error) { return i, nil })), saveErr)
					if saveErr == nil && !slices.Contains(x.storedNames(), name) {
						t.Errorf("step %s has returned, and is not on disk", name)
					}
				})
			}
			parallel.Wait()
			if x.saves > 2 || x.written != len(x.checkpoint.GetData()) {
				t.Errorf("%d saves have written %d bytes for %d", x.saves, x.written, len(x.checkpoint.GetData()))
			}
		})
	}
}

func (x *execution) storedNames() (names []string) {
	x.disk.Lock()
	defer x.disk.Unlock()
	steps, err := store.StepsOf(x.checkpoint)
	wantError(x.t, err, nil)
	for _, step := range steps.GetList() {
		names = append(names, step.Name)
	}
	return names
}

func TestSaveReplacesACheckpointThatItDoesNotKnow(t *testing.T) {
	x := newExecution(t)
	x.succeed("a")
	older := x.checkpoint
	x.succeed("b")
	x.checkpoint = older
	x.succeed("c")
	if got := x.storedNames(); !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("the checkpoint has %q", got)
	}
}

func TestReplacedChangesDoNotPileUp(t *testing.T) {
	x := newExecution(t)
	wordy := dispatch.Permanent(errors.New(strings.Repeat("e", 4<<10)))
	for range 200 {
		wantError(t, errorOf(x.step("again", wordy)), wordy)
		if size := len(x.checkpoint.Data); size > maxStored {
			t.Fatalf("the checkpoint has %d bytes", size)
		}
	}
}

// Whatever attempts do, a successful save leaves the Runner's steps on disk.
func TestCheckpointHasTheStepsOfTheRunner(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		x := newExecution(t)
		var lastErr error
		for range 100 {
			x.Node.Save = func(ctx context.Context, number uint64, offset int, data []byte) error {
				fate := random.IntN(20)
				if fate == 0 {
					return errBoom
				}
				wantError(t, x.save(ctx, number, offset, data), nil)
				x.wantStepsOnDisk(seed)
				if fate == 1 { // the answer is lost
					return errBoom
				}
				return nil
			}
			switch name := fmt.Sprint(random.IntN(30)); random.IntN(12) {
			case 0, 1:
				_ = x.end(lastErr)
				x.nextAttempt()
			case 2:
				_ = x.end(lastErr)
				x.redriveWith(random.IntN(2) == 0)
			case 3:
				_ = x.end(x.Sleep(x.ctx, "sleep "+name[:1], time.Minute))
				x.clock = x.clock.Add(time.Minute)
				x.nextAttempt()
			case 4, 5, 6:
				lastErr = x.decline(name)
			case 7:
				_ = errors.Is(lastErr, anyError{name})
			case 8:
				lastErr = errorOf(x.step(name, dispatch.Permanent(anyError{})))
			default:
				_, _ = x.step(name, nil)
			}
		}
	}
}

// anyError matches each other one, which a stored error learns only from a call of errors.Is.
type anyError struct{ text string }

func (e anyError) Error() string { return "any " + e.text }
func (anyError) Is(target error) bool {
	return errors.As(target, new(anyError))
}

func (x *execution) wantStepsOnDisk(seed uint64) {
	stored, err := store.StepsOf(x.checkpoint)
	wantError(x.t, err, nil)
	all := slices.Concat(stored.List, stored.Unhandled)
	if len(all) != len(x.saved.List) || x.size != proto.Size(x.saved) {
		x.t.Fatalf("seed %d: %d steps are on disk, the Runner has %d, and counts %d bytes of %d", seed, len(all), len(x.saved.List), x.size, proto.Size(x.saved))
	}
	for _, step := range all {
		if want := x.byName[step.Name].saved; !proto.Equal(step, want) {
			x.t.Fatalf("seed %d: the disk has %v, the Runner %v", seed, step, want)
		}
	}
}

func TestSaveThatArrivesAfterItsErrorReplacesNoNewerOne(t *testing.T) {
	x := newExecution(t)
	x.succeed("a")
	var arrive func() error
	x.Node.Save = func(ctx context.Context, number uint64, offset int, data []byte) error {
		arrive = func() error { return x.save(ctx, number, offset, data) }
		return errBoom
	}
	wantError(t, errorOf(x.step("b", nil)), errBoom)
	x.Node.Save = x.save
	x.succeed("c")
	wantError(t, arrive(), nil)
	if got := x.storedNames(); !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("the checkpoint has %q", got)
	}
}
