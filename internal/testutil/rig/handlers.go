package rig

import (
	"context"
	"errors"
	"time"

	"github.com/chronos-go/chronos"
)

// Succeed is a handler that returns at once.
func Succeed(context.Context, chronos.Execution) error { return nil }

// ErrBoom is the error of Fail.
var ErrBoom = errors.New("boom")

// Fail is a handler that returns ErrBoom.
func Fail(context.Context, chronos.Execution) error { return ErrBoom }

// Busy returns a handler that works for d, and stops early if its context ends.
func Busy(d time.Duration) chronos.Handler {
	return func(ctx context.Context, _ chronos.Execution) error {
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// IgnoreContext returns a handler that works for d, also if its context ends, and returns err.
func IgnoreContext(d time.Duration, err error) chronos.Handler {
	return func(context.Context, chronos.Execution) error {
		time.Sleep(d)
		return err
	}
}
