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
	return o.at("end")
}

func (o *outside) orderWithLicense(ctx context.Context) error {
	licenseErr := o.step(ctx, "license")
	if err := o.order(ctx); err != nil || licenseErr == nil {
		return err
	}
	return fmt.Errorf("no license: %v", licenseErr)
}

func TestRedriveFinishesStepsAndPaysOnce(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	once := chronos.Retry{}
	twice := chronos.Retry{MaxAttempts: 2}
	for name, c := range map[string]struct {
		handler      func(*outside, context.Context) error
		retry        chronos.Retry
		broken, want string // "|" is a redrive, and "|+" one with FailedSteps. Only the last succeeds
	}{
		"a payout":                         {(*outside).payout, once, "a c | | |+", "b d | | | a c"},
		"a payout with retries":            {(*outside).payout, twice, "a c | |+", "b d | | a c"},
		"a payout beyond MaxElapsed":       {(*outside).payout, chronos.Retry{MaxElapsed: time.Second}, "a c |+", "b d | a c"},
		"its last step has failed, too":    {(*outside).payout, once, "a d | |+", "b c | d | a"},
		"one of its steps has timed out":   {(*outside).payout, once, "a c? | |+", "b d | c | a"},
		"a repeated step times out":        {(*outside).payout, twice, "a c |+ c?", "b d | a c"},
		"all repeated steps time out":      {(*outside).payout, twice, "a c |+ a? c?", "b d | a c"},
		"only one account is mended":       {(*outside).payout, twice, "a c |+ c |+", "b d | a | c"},
		"the option lasts for one redrive": {(*outside).payout, twice, "a c |+ a c | |+", "b d | | | a c"},
		"it returns the first error":       {(*outside).payoutWithFirstError, once, "a b c | |+", "d | a | b c"},
		"it sends receipts":                {(*outside).payoutWithReceipts, once, "a b |+", "c C | a A b B"},
		"it pays in parallel":              {(*outside).parallelPayout, once, "a b c |+ a b |+ a |+", "report | c | b | a"},
		"the customer is told":             {(*outside).order, once, "card wallet | wallet |+ wallet", "tell | | card pack ship"},
		"the stock is back":                {(*outside).order, twice, "card stock! |", "wallet | pack ship"},
		"two redrives come too early":      {(*outside).order, twice, "card stock! | stock! | stock! |", "wallet | | | pack ship"},
		"the handler then postpones":       {(*outside).order, twice, "card stock! | poll?", "wallet | pack ship"},
		"it then fails at a later place":   {(*outside).order, twice, "card stock! | label! |", "wallet | pack | ship"},
		"it then fails at an earlier one":  {(*outside).order, twice, "card label! | stock?", "wallet pack | ship"},
		"it fails where it once did":       {(*outside).order, twice, "card stock? pack | stock?", "wallet | pack ship"},
		"it then fails in another way":     {(*outside).order, twice, "card invoice! | end! |", "wallet pack ship | |"},
		"its error only quotes a step's":   {(*outside).orderWithLicense, twice, "license | |+", "card pack ship | | license"},
		"a step was the cause":             {(*outside).order, twice, "card pack | label?", "wallet | pack ship"},
		"a step's timeout was the cause":   {(*outside).order, twice, "card pack? pack? | label?", "wallet | pack ship"},
		"the option charges the card, too": {(*outside).order, twice, "card ship | |+", "wallet pack tell | | card ship"},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				rounds := strings.Split(c.broken, "|")
				o := &outside{broken: strings.Fields(rounds[0])}
				id := startOne(r, chronos.Job{Retry: c.retry}, func(ctx context.Context, _ chronos.Execution) error { return c.handler(o, ctx) })
				for _, round := range rounds[1:] {
					awaitEnd(r, id, chronos.StatusFailed)
					broken, failedSteps := strings.CutPrefix(round, "+")
					o.broken = strings.Fields(broken)
					o.note("|")
					_, err := r.RedriveWith(r.Ctx, id, chronos.RedriveOptions{FailedSteps: failedSteps})
					r.Must(err)
				}
				awaitEnd(r, id, chronos.StatusSucceeded)
				o.want(r, c.want)
			})
		})
	}
}

// redriveInVain returns an execution that has failed again.
func redriveInVain(r *rig.Node, id string, o chronos.RedriveOptions) chronos.Execution {
	r.T.Helper()
	_, err := r.RedriveWith(r.Ctx, id, o)
	r.Must(err)
	x, err := r.Wait(r.Ctx, id)
	r.Must(err)
	if x.Stage != chronos.StageFailed {
		r.T.Fatalf("the redrive is %s", x.Status)
	}
	return x
}

func TestFailedStepsExcludesStartOver(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		id := startOne(r, chronos.Job{}, func(context.Context, chronos.Execution) error { return rig.ErrBoom })
		awaitEnd(r, id, chronos.StatusFailed)
		_, err := r.RedriveWith(r.Ctx, id, chronos.RedriveOptions{FailedSteps: true, StartOver: true})
		rig.WantField(r.T, err, "RedriveOptions.FailedSteps")
	})
}

func TestRetryKeepsAnErrorThatFailedStepsHasRenewed(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var all effects
		id := startOne(r, chronos.Job{Retry: chronos.Retry{MaxAttempts: 3}}, func(ctx context.Context, _ chronos.Execution) error {
			_ = all.decline(ctx, "card")
			_ = all.run(ctx, "wallet")
			return rig.ErrBoom
		})
		awaitEnd(r, id, chronos.StatusFailed)
		if x := redriveInVain(r, id, chronos.RedriveOptions{FailedSteps: true}); x.Error != rig.ErrBoom.Error() {
			r.T.Errorf("no step was kept, and the error is %q", x.Error)
		}
		all.want(r, "card wallet card")
	})
}

func TestFailedRedriveNamesTheKeptSteps(t *testing.T) {
	for name, c := range map[string]struct {
		steps, want string
		fail        func(context.Context) error
	}{
		"an error":     {"a a b", `: "a", "b";`, func(context.Context) error { return rig.ErrBoom }},
		"many steps":   {"a b c d e f g h i j k", `"j" and 1 more;`, func(context.Context) error { return rig.ErrBoom }},
		"a long error": {"a", `: "a";`, func(context.Context) error { return errors.New(strings.Repeat("long ", 2000)) }},
		"a panic":      {"a", `: "a";`, func(context.Context) error { panic("no payment") }},
		"a timeout": {"a", `: "a";`, func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			reported := make(chan string, 2)
			options := chronos.Options{OnFailure: func(x chronos.Execution, _ chronos.Attempt) { reported <- x.Error }}
			rig.InMemory(t, options, func(r *rig.Node) {
				var all effects
				id := startOne(r, chronos.Job{Timeout: time.Second}, func(ctx context.Context, _ chronos.Execution) error {
					for step := range strings.FieldsSeq(c.steps) {
						_ = all.decline(ctx, step)
					}
					_ = all.run(ctx, "report")
					return c.fail(ctx)
				})
				first, err := r.Wait(r.Ctx, id)
				r.Must(err)
				again := redriveInVain(r, id, chronos.RedriveOptions{})
				own, advice, _ := strings.Cut(again.Error, "\n")
				if own != first.Error || !strings.Contains(advice, c.want) || !strings.Contains(advice, "RedriveOptions.FailedSteps") {
					r.T.Errorf("the errors are %q and %q", first.Error, again.Error)
				}
				rig.WantSame(r.T, "errors of OnFailure", []string{<-reported, <-reported}, []string{first.Error, again.Error})
			})
		})
	}
}
