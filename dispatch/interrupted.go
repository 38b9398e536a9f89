package dispatch

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"syscall"
	"time"
)

// A handler may use a context of the program instead of its own. That context ends at the
// stop signal, when the attempt could still finish, and makes the handler fail. A handler
// also fails if its child process gets the same signal. Such an attempt does not count as
// failed: if the node is stopping, it is requeued.

// activePeriod is a period in which attempts may start: from Resume to the next drain.
type activePeriod struct {
	nodeCtx    context.Context // ends when the node begins to stop
	drainBegun chan struct{}   // closed when the drain has begun
}

// stopWait is how long an interrupted attempt waits to learn whether the node is stopping. The
// handler or its child process may notice the stop before the node does.
const stopWait = 500 * time.Millisecond

// ResumeUntil lets attempts start again after Drain has returned. The end of ctx means that the
// node is stopping; you must then call Drain. After Close it does nothing.
func (d *Dispatcher) ResumeUntil(ctx context.Context) {
	d.mu.Lock()
	defer d.mu.Unlock()
	select {
	case <-d.quit:
		return
	default:
	}
	d.refusal = nil // Assign accepts attempts again
	d.period.Store(&activePeriod{nodeCtx: ctx, drainBegun: make(chan struct{})})
}

// stopping reports whether the node drains or is about to.
func (d *Dispatcher) stopping() bool { return d.period.Load().nodeCtx.Err() != nil }

// awaitDrain reports whether the node is stopping. If so, it first waits until the drain has
// begun: an attempt that is requeued earlier would be assigned to this node again.
func (d *Dispatcher) awaitDrain() bool {
	period := d.period.Load()
	if period.nodeCtx.Err() == nil {
		return false
	}
	<-period.drainBegun
	return true
}

// signalDrainLocked wakes the goroutines that wait for the dispatcher to stop accepting attempts
// (to drain). It may be called repeatedly. The caller holds d.mu.
func (d *Dispatcher) signalDrainLocked() {
	period := d.period.Load()
	select {
	case <-period.drainBegun: // already closed
	default:
		close(period.drainBegun)
	}
}

// interruptedByStop reports whether an attempt failed only because the node is stopping. The
// handler may notice a stop signal earlier than the node, so interruptedByStop waits for up to
// stopWait. If the node is stopping, it returns only when the drain has begun: an attempt that is
// requeued earlier would be assigned to this node again.
func (d *Dispatcher) interruptedByStop(err error) bool {
	period := d.period.Load()
	if !isInterruption(period.nodeCtx, err) {
		return false
	}
	wait := time.NewTimer(stopWait)
	defer wait.Stop()
	select {
	case <-period.nodeCtx.Done():
		<-period.drainBegun
	case <-period.drainBegun:
	case <-wait.C:
		return false
	}
	return true
}

// isInterruption reports whether an error means that the work was ended from outside: by a
// canceled context, also as a gRPC status, or by a signal to a child process. It looks at
// values and methods, never at the text. The methods may be those of your program, so it
// recovers from their panics.
func isInterruption(nodeCtx context.Context, err error) (yes bool) {
	defer func() { _ = recover() }()
	if errors.Is(err, context.Canceled) || errors.Is(err, ErrDraining) {
		return true
	}
	if cause := context.Cause(nodeCtx); cause != nil && errors.Is(err, cause) {
		return true
	}
	return isStopSignal(err) || isGRPCCanceled(err)
}

// isStopSignal reports whether an error (*exec.ExitError) says that a child process ended because
// of a stop signal. Either the signal killed it, or it exited with the code that shells use for
// that signal.
func isStopSignal(err error) bool {
	var exit interface {
		error
		ExitCode() int
		Sys() any
	}
	if !errors.As(err, &exit) {
		return false
	}
	stopSignals := []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGKILL}
	status, ok := exit.Sys().(interface {
		Signaled() bool
		Signal() syscall.Signal
	})
	for _, s := range stopSignals {
		killed := ok && status.Signaled() && status.Signal() == s
		if killed || exit.ExitCode() == 128+int(s) {
			return true
		}
	}
	return false
}

// isGRPCCanceled reports whether an error has the gRPC status "canceled". gRPC creates such an
// error when a context ends, but does not wrap the context's error. It is found by its method, so
// that this package does not depend on gRPC.
func isGRPCCanceled(err error) bool {
	const canceled = 1 // codes.Canceled of gRPC
	if code, ok := callGetter(reflect.ValueOf(err).MethodByName("GRPCStatus")); ok && code.IsValid() {
		code, ok = callGetter(code.MethodByName("Code"))
		return ok && code.CanUint() && code.Uint() == canceled
	}
	switch err := err.(type) { //nolint:errorlint // it walks over the tree itself
	case interface{ Unwrap() error }:
		return err.Unwrap() != nil && isGRPCCanceled(err.Unwrap())
	case interface{ Unwrap() []error }:
		return slices.ContainsFunc(err.Unwrap(), func(e error) bool { return e != nil && isGRPCCanceled(e) })
	}
	return false
}

// callGetter calls a method without arguments that returns one value.
func callGetter(method reflect.Value) (result reflect.Value, ok bool) {
	if !method.IsValid() || method.Type().NumIn() != 0 || method.Type().NumOut() != 1 {
		return reflect.Value{}, false
	}
	return method.Call(nil)[0], true
}
