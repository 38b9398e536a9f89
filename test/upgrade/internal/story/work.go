package story

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

// Work is what a handler does.
type Work string

// The kinds of work. The last four have failing steps between Break and Mend.
const (
	Plain   Work = "plain"   // it fails between Break and Mend
	Flaky   Work = "flaky"   // it fails once
	Poll    Work = "poll"    // it postpones twice
	Import  Work = "import"  // it saves checkpoints
	Drip    Work = "drip"    // it sleeps between two steps
	Invoice Work = "invoice" // it charges in one step, and fails in the next if its payload is wrongAddress
	Payout  Work = "payout"  // it has a step for each person, and counts those that fail
	Apology Work = "apology" // it tells the customer that the card is declined, and returns its own error
	Wallet  Work = "wallet"  // the wallet pays for the declined card; after a sleep, the warehouse is down
	Voucher Work = "voucher" // the wallet pays, too, but the handler knows the card's error by its type
)

// wrongAddress is the payload with which an Invoice fails.
const wrongAddress = "wrong address"

var handlers = map[Work]func(*call, context.Context) error{
	Plain: (*call).plain, Flaky: (*call).flaky, Poll: (*call).poll, Import: (*call).importAll, Invoice: (*call).invoice,
	Drip: (*call).drip, Payout: (*call).payout, Apology: (*call).apology, Wallet: (*call).wallet, Voucher: (*call).voucher,
}

// A call is one call of a handler.
type call struct {
	takes        time.Duration
	errors       int // how many earlier calls for the item have failed or postponed
	payload      string
	isBroken     bool
	isFirstRound bool // nobody has redriven the run
	effect       func(name string)
}

var (
	errDeclined   = &declinedError{"no funds"}
	errBroken     = errors.New("the server is down")
	errUnpaid     = errors.New("not paid")
	errBadAddress = errors.New("no such mailbox")
	errPostponed  = chronos.RetryAfter(time.Minute, nil)
)

type declinedError struct{ reason string }

func (e *declinedError) Error() string { return "declined: " + e.reason }

// do works for a part of the call's time, and then returns failure or has an effect.
func (c *call) do(ctx context.Context, effect string, parts int, failure error) error {
	select {
	case <-time.After(c.takes / time.Duration(parts)):
	case <-ctx.Done():
		return ctx.Err()
	}
	if failure == nil {
		c.effect(effect)
	}
	return failure
}

func (c *call) step(ctx context.Context, name string, parts int, failure error) error {
	_, err := chronos.Step(ctx, name, func(ctx context.Context) (struct{}, error) { return struct{}{}, c.do(ctx, name, parts, failure) })
	return err
}

func (c *call) declined() error {
	if !c.isBroken {
		return nil
	}
	return chronos.Permanent(errDeclined)
}

func (c *call) plain(ctx context.Context) error {
	if c.isBroken {
		return c.do(ctx, "work", 1, errBroken)
	}
	return c.do(ctx, "work", 1, nil)
}

func (c *call) flaky(ctx context.Context) error {
	if c.errors == 0 {
		return c.do(ctx, "work", 10, errBroken)
	}
	return c.plain(ctx)
}

func (c *call) poll(ctx context.Context) error {
	if c.errors < 2 {
		return errPostponed
	}
	return c.plain(ctx)
}

func (c *call) importAll(ctx context.Context) error {
	const parts = 3
	last, _ := chronos.LastCheckpoint(ctx)
	for done := len(last.Data); done < parts; done++ {
		if err := c.do(ctx, fmt.Sprint("part ", done), parts, nil); err != nil {
			return err
		}
		if err := chronos.Checkpoint(ctx, make([]byte, done+1)); err != nil {
			return err
		}
	}
	return nil
}

func (c *call) drip(ctx context.Context) error {
	if err := c.step(ctx, "welcome", 2, nil); err != nil {
		return err
	}
	if err := chronos.Sleep(ctx, "rest", 3*time.Minute); err != nil {
		return err
	}
	return c.step(ctx, "tips", 2, nil)
}

func (c *call) payout(ctx context.Context) error {
	failed := 0
	accounts := []error{c.declined(), nil, c.declined(), nil}
	for person, failure := range accounts {
		if c.step(ctx, fmt.Sprint("pay ", person), len(accounts), failure) != nil {
			failed++
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d are %w", failed, errUnpaid)
	}
	return nil
}

func (c *call) apology(ctx context.Context) error {
	if c.step(ctx, "card", 2, c.declined()) == nil {
		return c.step(ctx, "ship", 2, nil)
	}
	if err := c.step(ctx, "apology", 2, nil); err != nil {
		return err
	}
	return errUnpaid
}

func (c *call) wallet(ctx context.Context) error {
	var card error
	if c.isFirstRound { // the customer tops up the card long before the warehouse is mended
		card = c.declined()
	}
	if err := c.pay(ctx, card, func(err error) bool { return errors.Is(err, errDeclined) }); err != nil {
		return err
	}
	if c.isBroken {
		return errBroken
	}
	return c.step(ctx, "ship", 3, nil)
}

func (c *call) voucher(ctx context.Context) error {
	if err := c.pay(ctx, c.declined(), func(err error) bool { return errors.As(err, new(*declinedError)) }); err != nil {
		return err
	}
	return c.step(ctx, "ship", 3, nil)
}

// pay falls back on the wallet if the card is declined, and then sleeps.
func (c *call) pay(ctx context.Context, card error, isDeclined func(error) bool) error {
	err := c.step(ctx, "card", 3, card)
	if isDeclined(err) {
		err = c.step(ctx, "wallet", 3, nil)
	}
	if err != nil {
		return err
	}
	return chronos.Sleep(ctx, "time to cancel", time.Minute)
}

func (c *call) invoice(ctx context.Context) error {
	if err := c.step(ctx, "charge", 2, nil); err != nil {
		return err
	}
	if c.payload == wrongAddress {
		return c.step(ctx, "invoice", 2, errBadAddress)
	}
	return c.step(ctx, "invoice", 2, nil)
}
