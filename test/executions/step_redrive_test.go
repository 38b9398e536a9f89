package executions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// An outside is what a handler deals with. It notes the steps that succeed.
type outside struct {
	effects
	// A word "a" makes the step a fail for good, and "a?" makes it fail once. "a!" makes the handler fail at the place a.
	broken []string
}

func (o *outside) failsOnce(name string) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if i := slices.Index(o.broken, name+"?"); i >= 0 {
		o.broken = slices.Delete(o.broken, i, i+1)
		return rig.ErrBoom
	}
	return nil
}

func (o *outside) step(ctx context.Context, name string) error {
	_, err := chronos.Step(ctx, name, func(context.Context) (int, error) {
		time.Sleep(time.Minute)
		if err := o.failsOnce(name); err != nil {
			return 0, err
		}
		if slices.Contains(o.broken, name) {
			return 0, chronos.Permanent(errDeclined)
		}
		o.note(name)
		return 0, nil
	})
	return err
}

// at returns an error outside of steps.
func (o *outside) at(place string) error {
	if slices.Contains(o.broken, place+"!") {
		return rig.ErrBoom
	}
	return o.failsOnce(place)
}

func (o *outside) payAll(ctx context.Context) []error {
	return []error{o.step(ctx, "a"), o.step(ctx, "b"), o.step(ctx, "c"), o.step(ctx, "d")}
}

func countFailures(all []error) error {
	if n := len(slices.DeleteFunc(all, func(err error) bool { return err == nil })); n > 0 {
		return fmt.Errorf("%d failed", n)
	}
	return nil
}

func (o *outside) payout(ctx context.Context) error { return countFailures(o.payAll(ctx)) }

func (o *outside) payoutWithFirstError(ctx context.Context) error { return cmp.Or(o.payAll(ctx)...) }

func (o *outside) payoutWithReceipts(ctx context.Context) error {
	var all []error
	for _, name := range []string{"a", "b", "c"} {
		err := o.step(ctx, name)
		if err == nil {
			if err := chronos.Sleep(ctx, "after "+name, time.Second); err != nil {
				return err
			}
			err = o.step(ctx, strings.ToUpper(name))
		}
		all = append(all, err)
	}
	return countFailures(all)
}

func (o *outside) parallelPayout(ctx context.Context) error {
	all := make([]error, 3)
	var paying sync.WaitGroup
	for i, name := range []string{"a", "b", "c"} {
		paying.Go(func() { all[i] = o.step(ctx, name) })
	}
	paying.Wait()
	return cmp.Or(o.step(ctx, "report"), countFailures(all))
}

func (o *outside) order(ctx context.Context) error {
	if o.step(ctx, "card") != nil && o.step(ctx, "wallet") != nil {
		return cmp.Or(o.step(ctx, "tell"), errors.New("not paid"))
	}
	if err := o.at("stock"); err != nil {
		return err
	}
	if o.at("poll") != nil {
		return chronos.RetryAfter(time.Second, nil)
	}
	if err := o.step(ctx, "pack"); err != nil {
		return err
	}
	if err := o.at("label"); err != nil {
		return err
	}
	if o.step(ctx, "ship") != nil {
		return cmp.Or(o.step(ctx, "tell"), errors.New("not shipped"))
	}
	if o.at("invoice") != nil {
		return errors.New("no invoice")
	}
	for _, status := range []string{"500", "401", "503"} {
		if o.at(status) != nil {
			return errors.New("status " + status)
		}
	}
	return o.at("end")
}

func (o *outside) orderWithLicense(ctx context.Context) error {
	licenseErr := o.step(ctx, "license")
	if err := o.order(ctx); err != nil || licenseErr == nil {
		return err
	}
	return fmt.Errorf("no license: %v", licenseErr)
}

func (o *outside) payoutWithTime(ctx context.Context) error {
	time.Sleep(time.Second)
	if err := o.payout(ctx); err != nil {
		return fmt.Errorf("%w at %s", err, time.Now().Format(time.TimeOnly))
	}
	return nil
}

func TestRedriveFinishesStepsAndPaysOnce(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	twice := chronos.Retry{MaxAttempts: 2}
	for name, c := range map[string]struct {
		handler      func(*outside, context.Context) error
		retry        chronos.Retry
		broken, want string // "|" is a redrive, and the last one succeeds
	}{
		"a payout":                        {(*outside).payout, chronos.Retry{}, "a c |", "b d | c a"},
		"a payout with retries":           {(*outside).payout, twice, "a c |", "b d | c a"},
		"a payout beyond MaxElapsed":      {(*outside).payout, chronos.Retry{MaxElapsed: time.Second}, "a c |", "b d | c a"},
		"its last step has failed, too":   {(*outside).payout, chronos.Retry{}, "a d |", "b c | d a"},
		"one of its steps has timed out":  {(*outside).payout, chronos.Retry{}, "a c? |", "b d | c a"},
		"a repeated step times out":       {(*outside).payout, twice, "a c | c?", "b d | c a"},
		"only one account is mended":      {(*outside).payout, twice, "a c | c |", "b d | a | c"},
		"nothing is mended at first":      {(*outside).payout, twice, "a c | a c |", "b d | | c a"},
		"it returns the first error":      {(*outside).payoutWithFirstError, chronos.Retry{}, "a b c |", "d | a b c"},
		"it sends receipts":               {(*outside).payoutWithReceipts, chronos.Retry{}, "a b |", "c C | b B a A"},
		"it pays in parallel":             {(*outside).parallelPayout, chronos.Retry{}, "a b c | a b | a |", "report | c | b | a"},
		"the customer is told":            {(*outside).order, chronos.Retry{}, "card wallet | wallet", "tell | card pack ship"},
		"the stock is back":               {(*outside).order, twice, "card stock! |", "wallet | pack ship"},
		"the handler then postpones":      {(*outside).order, twice, "card stock! | poll?", "wallet | pack ship"},
		"it then fails at a later place":  {(*outside).order, twice, "card stock! | label! |", "wallet | pack | ship"},
		"it then fails at an earlier one": {(*outside).order, twice, "card label! | stock?", "wallet pack | ship"},
		"it fails where it once did":      {(*outside).order, twice, "card stock? pack | stock?", "wallet | pack ship"},
		"it then fails in another way":    {(*outside).order, twice, "card invoice! | end! |", "wallet pack ship | |"},
		"it then gets another status":     {(*outside).order, twice, "card 401! | 503! |", "wallet pack ship | |"},
		"and has had a third":             {(*outside).order, twice, "card 500? 401! | 503! |", "wallet pack ship | |"},
		"the cause is before the card":    {(*outside).orderWithLicense, twice, "license card |", "wallet pack ship | license"},
		"its error has the time":          {(*outside).payoutWithTime, twice, "a c |", "b d | c a"},
		"the same without retries":        {(*outside).payoutWithTime, chronos.Retry{}, "a c | |", "b d | | c a"},
		"a step was the cause":            {(*outside).order, twice, "card pack | label?", "wallet | pack ship"},
		"a step's timeout was the cause":  {(*outside).order, twice, "card pack? pack? | label?", "wallet | pack ship"},
		"a later kept error is the cause": {(*outside).order, twice, "card ship | end?", "wallet pack tell | ship"},
		"that step then times out":        {(*outside).order, twice, "card ship | ship?", "wallet pack tell | ship"},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				rounds := strings.Split(c.broken, "|")
				o := &outside{broken: strings.Fields(rounds[0])}
				id := startOne(r, chronos.Job{Retry: c.retry}, func(ctx context.Context, _ chronos.Execution) error { return c.handler(o, ctx) })
				for _, broken := range rounds[1:] {
					awaitEnd(r, id, chronos.StatusFailed)
					o.broken = strings.Fields(broken)
					o.note("|")
					_, err := r.Redrive(r.Ctx, id)
					r.Must(err)
				}
				awaitEnd(r, id, chronos.StatusSucceeded)
				o.want(r, c.want)
			})
		})
	}
}
