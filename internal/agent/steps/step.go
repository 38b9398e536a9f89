package steps

import (
	"context"
	"fmt"
	"reflect"

	"github.com/chronos-go/chronos/internal/agent/typedjson"
	"github.com/chronos-go/chronos/store"
)

// Step does the work of chronos.Step: it returns what an earlier attempt has saved under a name, or else calls fn and
// saves its result.
func Step[T any](ctx context.Context, r *Runner, name string, fn func(context.Context) (T, error)) (T, error) {
	var none T
	if fn == nil {
		return none, r.mistake(name, "has no function")
	}
	if err := typedjson.CheckType(reflect.TypeFor[T]()); err != nil {
		return none, r.mistake(name, "%v", err)
	}
	saved, err := r.begin(ctx, name)
	switch {
	case err != nil:
		return none, err
	case saved == nil:
		return runStep(ctx, r, name, fn)
	case saved.Error != nil:
		defer r.release(name)
		r.noteIfKept(saved)
		if saved.Error.Sleep != "" {
			return none, r.repeatFinalError(saved)
		}
		return none, r.errorOf(saved, nil)
	case saved.Until != 0:
		return none, r.ofOtherKind(saved)
	}
	result, err := typedjson.Decode[T](saved.Result)
	if err != nil {
		return none, r.ofOtherRelease(r.Node.Invalid(stepField(name), "has a stored result that %v; keep the type readable, or rename the step to run it again", err))
	}
	r.noteResult(name)
	return result, nil
}

// runStep calls the function of a step that has begun, and saves its result or its Permanent error.
func runStep[T any](ctx context.Context, r *Runner, name string, fn func(context.Context) (T, error)) (T, error) {
	var none T
	succeeded := false
	defer func() { // also after a panic, from which the handler may recover
		if !succeeded {
			r.release(name)
		}
	}()
	if err := context.Cause(ctx); err != nil {
		return none, fmt.Errorf("step %q: %w", name, err)
	}
	result, err := fn(context.WithValue(ctx, insideStepKey{}, name))
	if err == nil {
		succeeded = true
		isLate := r.Attempt.Context.Err() != nil // an end during the save casts no doubt on the result
		result, err = saveResult(r, name, result)
		if err == nil && isLate {
			r.Node.NoteLate(r.Attempt.Context, name)
		}
	} else {
		err = fmt.Errorf("step %q: %w", name, err)
	}
	switch {
	case err == nil:
		r.noteResult(name)
		return result, nil
	case r.isStepResult(ctx, err):
		return none, r.failStep(name, err)
	case !succeeded && r.mayBecomeFinal(ctx, err):
		return none, r.notePlainError(name, err)
	}
	r.noteOtherFailure(name)
	return none, err
}

// saveResult saves the result of a step, and returns its decoded copy.
func saveResult[T any](r *Runner, name string, result T) (T, error) {
	var none T
	data, err := typedjson.Encode(&result)
	if err != nil {
		return none, r.mistake(name, "has run, but its result %v", err)
	}
	if result, err = typedjson.Decode[T](data); err != nil {
		return none, r.mistake(name, "has run, but the JSON of its result %v", err)
	}
	if err := r.saveStep(&store.Step{Name: name, At: r.now(), Result: data}); err != nil {
		return none, err
	}
	return result, nil
}

// insideStepKey is the context key of the name of the step whose function runs.
type insideStepKey struct{}
