//go:build afterfailure

package main

import (
	"context"
	"errors"

	"github.com/chronos-go/chronos"
)

// Only trees from feature level 9 on have AfterFailure.
func init() {
	defineJobs = func(s *chronos.Scheduler) {
		mail := chronos.Define(s, chronos.Job{ID: "mail"}, func(context.Context, chronos.Execution, string) error {
			return errors.New("bounced")
		})
		mail.AfterFailure(func(ctx context.Context, x chronos.Execution, to string) error {
			chronos.SetOutput(ctx, []byte(to+" "+x.Error))
			return nil
		})
	}
}
