package chronos_test

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
)

// runInMemory opens a scheduler, lets define give it jobs, and runs it until stop is called.
func runInMemory(define func(*chronos.Scheduler)) (s *chronos.Scheduler, stop func()) {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	define(s)
	ctx, cancel := context.WithCancel(context.Background())
	go s.Run(ctx)
	return s, func() { cancel(); s.Close() }
}

// awaitEnd waits for the execution that a call has returned.
func awaitEnd(s *chronos.Scheduler, x chronos.Execution, err error) chronos.Execution {
	if err == nil {
		x, err = s.Wait(context.Background(), x.ID)
	}
	if err != nil {
		panic(err)
	}
	return x
}

type Receipt struct{ Number int }

// A redrive continues at the step that has failed.
func ExampleStep() {
	ctx, warehouse := context.Background(), errors.New("the warehouse is closed")
	var fulfill *chronos.TypedJob[string]
	s, stop := runInMemory(func(s *chronos.Scheduler) {
		fulfill = chronos.Define(s, chronos.Job{ID: "fulfill"}, func(ctx context.Context, _ chronos.Execution, order string) error {
			receipt, err := chronos.Step(ctx, "charge", func(context.Context) (Receipt, error) {
				fmt.Println("charge", order)
				return Receipt{Number: 17}, nil
			})
			if err != nil {
				return err
			}
			_, err = chronos.Step(ctx, "ship", func(context.Context) (struct{}, error) {
				fmt.Println("ship with receipt", receipt.Number)
				return struct{}{}, warehouse
			})
			return err
		})
	})
	defer stop()
	x, err := fulfill.Trigger(ctx, "order-7", chronos.TriggerRequest{})
	fmt.Println(awaitEnd(s, x, err).Error)
	warehouse = nil
	x, err = s.Redrive(ctx, x.ID)
	fmt.Println(awaitEnd(s, x, err).Status)
	// Output:
	// charge order-7
	// ship with receipt 17
	// step "ship": the warehouse is closed
	// ship with receipt 17
	// succeeded
}

// A declined card is the step's result and not its error, so no redrive charges the card after the wallet has paid.
func ExampleStep_fallback() {
	errDeclined := errors.New("declined")
	chargeCard := func(_ context.Context, order string) error {
		fmt.Println("the card is declined for", order)
		return errDeclined
	}
	chargeWallet := func(_ context.Context, order string) error {
		fmt.Println("the wallet pays for", order)
		return nil
	}
	var fulfill *chronos.TypedJob[string]
	s, stop := runInMemory(func(s *chronos.Scheduler) {
		fulfill = chronos.Define(s, chronos.Job{ID: "fulfill"}, func(ctx context.Context, _ chronos.Execution, order string) error {
			paid, err := chronos.Step(ctx, "card", func(ctx context.Context) (bool, error) {
				err := chargeCard(ctx, order)
				if errors.Is(err, errDeclined) {
					return false, nil // stored, so no retry or redrive asks the bank again
				}
				return err == nil, err
			})
			if err == nil && !paid {
				_, err = chronos.Step(ctx, "wallet", func(ctx context.Context) (bool, error) { return true, chargeWallet(ctx, order) })
			}
			if err != nil {
				return err
			}
			return errors.New("the warehouse is closed")
		})
	})
	defer stop()
	ctx := context.Background()
	x, err := fulfill.Trigger(ctx, "order-7", chronos.TriggerRequest{})
	fmt.Println(awaitEnd(s, x, err).Error)
	x, err = s.Redrive(ctx, x.ID)
	fmt.Println(awaitEnd(s, x, err).Error)
	// Output:
	// the card is declined for order-7
	// the wallet pays for order-7
	// the warehouse is closed
	// the warehouse is closed
}

// A handler that only counts its failed steps needs FailedSteps, because a later step may have been their fallback.
func ExampleScheduler_RedriveWith_failedSteps() {
	isClosed := map[string]bool{"account-1": true}
	pay := func(account string) error {
		if isClosed[account] {
			return chronos.Permanent(errors.New("the account is closed"))
		}
		fmt.Println("paid", account)
		return nil
	}
	var payout *chronos.TypedJob[[]string]
	s, stop := runInMemory(func(s *chronos.Scheduler) {
		payout = chronos.Define(s, chronos.Job{ID: "payout"}, func(ctx context.Context, _ chronos.Execution, accounts []string) error {
			failed := 0
			for _, account := range accounts {
				if _, err := chronos.Step(ctx, account, func(context.Context) (bool, error) { return true, pay(account) }); err != nil {
					failed++
				}
			}
			if failed > 0 {
				return fmt.Errorf("%d failed", failed)
			}
			return nil
		})
	})
	defer stop()
	ctx := context.Background()
	x, err := payout.Trigger(ctx, []string{"account-1", "account-2"}, chronos.TriggerRequest{})
	fmt.Println(awaitEnd(s, x, err).Error)

	clear(isClosed)
	x, err = s.RedriveWith(ctx, x.ID, chronos.RedriveOptions{FailedSteps: true})
	fmt.Println(awaitEnd(s, x, err).Status)
	// Output:
	// paid account-2
	// 1 failed
	// paid account-1
	// succeeded
}

// The handler is called again after the sleep, so code outside of steps runs twice.
func ExampleSleep() {
	var remind *chronos.TypedJob[string]
	s, stop := runInMemory(func(s *chronos.Scheduler) {
		remind = chronos.Define(s, chronos.Job{ID: "remind"}, func(ctx context.Context, _ chronos.Execution, user string) error {
			fmt.Println("handler called")
			if err := chronos.Sleep(ctx, "cooling off", 10*time.Millisecond); err != nil {
				return err
			}
			fmt.Println("reminder for", user)
			return nil
		})
	})
	defer stop()
	x, err := remind.Trigger(context.Background(), "ada", chronos.TriggerRequest{Group: "user/ada"})
	fmt.Println(awaitEnd(s, x, err).Status)
	// Output:
	// handler called
	// handler called
	// reminder for ada
	// succeeded
}

// Steps shows how far a failed execution has come.
func ExampleScheduler_Steps() {
	ctx := context.Background()
	var fulfill *chronos.TypedJob[string]
	s, stop := runInMemory(func(s *chronos.Scheduler) {
		fulfill = chronos.Define(s, chronos.Job{ID: "fulfill"}, func(ctx context.Context, _ chronos.Execution, _ string) error {
			if _, err := chronos.Step(ctx, "charge", func(context.Context) (Receipt, error) { return Receipt{}, nil }); err != nil {
				return err
			}
			return errors.New("the warehouse is closed")
		})
	})
	defer stop()
	x, err := fulfill.Trigger(ctx, "order-7", chronos.TriggerRequest{})
	steps, err := s.Steps(ctx, awaitEnd(s, x, err).ID)
	if err != nil {
		panic(err)
	}
	for _, step := range steps {
		fmt.Println(step.Name)
	}
	// Output: charge
}

// Transfer is what a payment provider reports.
type Transfer struct{ Cents int }

// An order waits for its payment, and the webhook of the payment sends the signal.
func ExampleAwait() {
	release := func(_ context.Context, order string) error { fmt.Println("release order", order); return nil }
	ship := func(_ context.Context, order string, paid Transfer) error {
		fmt.Println("ship order", order, "for", paid.Cents)
		return nil
	}
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	orders := chronos.Queue(s, "orders", func(ctx context.Context, order string) error {
		payment, err := chronos.Await[Transfer](ctx, "paid", 15*time.Minute)
		if errors.Is(err, chronos.ErrNoSignal) {
			return release(ctx, order)
		}
		if err != nil {
			return err // as after Sleep
		}
		return ship(ctx, order, payment)
	})
	ctx := context.Background()
	go s.Run(ctx)

	x, err := orders.Trigger(ctx, "17", chronos.TriggerRequest{Key: "order/17"})
	if err == nil {
		err = orders.Signal(ctx, "order/17", "paid", Transfer{Cents: 1250})
	}
	fmt.Println(awaitEnd(s, x, err).Status)
	// Output:
	// ship order 17 for 1250
	// succeeded
}

// The sender learns that its signal is too late.
func ExampleTypedJob_Signal() {
	refund := func(_ context.Context, paid Transfer) error { fmt.Println("refund", paid.Cents); return nil }
	var orders *chronos.TypedJob[string]
	s, stop := runInMemory(func(s *chronos.Scheduler) {
		orders = chronos.Queue(s, "orders", func(ctx context.Context, _ string) error {
			_, err := chronos.Await[Transfer](ctx, "paid", time.Millisecond)
			return err
		})
	})
	defer stop()
	onPayment := func(ctx context.Context, payment Transfer) error {
		err := orders.Signal(ctx, "order/17", "paid", payment)
		if errors.Is(err, chronos.ErrConflict) {
			return refund(ctx, payment) // it has come too late
		}
		return err
	}
	ctx := context.Background()
	x, err := orders.Trigger(ctx, "17", chronos.TriggerRequest{Key: "order/17"})
	fmt.Println(awaitEnd(s, x, err).Error)
	fmt.Println(onPayment(ctx, Transfer{Cents: 1250}))
	// Output:
	// chronos: no signal: "paid" has not come in time
	// refund 1250
	// <nil>
}

// An approval without a timeout. The first answer counts.
func ExampleScheduler_Signal() {
	var expenses *chronos.TypedJob[string]
	s, stop := runInMemory(func(s *chronos.Scheduler) {
		expenses = chronos.Queue(s, "expenses", func(ctx context.Context, expense string) error {
			verdict, err := chronos.Await[string](ctx, "verdict", 0)
			if err == nil {
				fmt.Println(expense, "is", verdict)
			}
			return err
		})
	})
	defer stop()
	ctx := context.Background()
	x, err := expenses.Trigger(ctx, "the laptop", chronos.TriggerRequest{})
	if err == nil {
		err = errors.Join(s.Signal(ctx, x.ID, "verdict", []byte(`"approved"`)), s.Signal(ctx, x.ID, "verdict", []byte(`"denied"`)))
	}
	awaitEnd(s, x, err)
	// Output: the laptop is approved
}

// A file is imported row by row, ten rows at a time. The failed row is repaired afterwards.
func ExampleTypedJob_AwaitAll() {
	readRows := func(string) []string { return []string{"Ada", "Grace", "Émile"} }
	takesAccents := false
	importRow := func(_ context.Context, name string) error {
		if name == "Émile" && !takesAccents {
			return chronos.Permanent(errors.New("invalid character"))
		}
		return nil
	}
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	rows := chronos.Queue(s, "rows", importRow)
	files := chronos.Queue(s, "files", func(ctx context.Context, file string) error {
		ended, err := rows.AwaitAll(ctx, "rows", readRows(file), nil)
		if err != nil {
			return err // as after Sleep
		}
		if ended.Failed > 0 { // a retry would get the same counts
			return chronos.Permanent(fmt.Errorf("rows that failed: %d", ended.Failed))
		}
		return nil
	})
	ctx := context.Background()
	go s.Run(ctx)

	x, err := files.Trigger(ctx, "names.csv", chronos.TriggerRequest{})
	fmt.Println(awaitEnd(s, x, err).Error)

	takesAccents = true
	n, err := s.RedriveAll(ctx, chronos.Query{AwaitedBy: x.ID})
	fmt.Println(n, "redriven", err)
	x, err = s.Redrive(ctx, x.ID)
	fmt.Println(awaitEnd(s, x, err).Status)
	// Output:
	// rows that failed: 1
	// 1 redriven <nil>
	// succeeded
}

var keys []cipher.AEAD // the first one encrypts

// Sealed is stored encrypted.
type Sealed[T any] struct{ Value T }

func (s Sealed[T]) MarshalJSON() ([]byte, error) {
	plain, err := json.Marshal(s.Value)
	if err != nil {
		return nil, err
	}
	return json.Marshal(keys[0].Seal(nil, nil, plain, nil))
}

func (s *Sealed[T]) UnmarshalJSON(data []byte) error {
	var sealed []byte
	if err := json.Unmarshal(data, &sealed); err != nil {
		return err
	}
	for _, key := range keys {
		if plain, err := key.Open(nil, nil, sealed, nil); err == nil {
			return json.Unmarshal(plain, &s.Value)
		}
	}
	return errors.New("no key opens it")
}

func addKey(secret []byte) error { // 32 random bytes
	block, err := aes.NewCipher(secret)
	if err != nil {
		return err
	}
	key, err := cipher.NewGCMWithRandomNonce(block)
	keys = append(keys, key)
	return err
}

// A type that encrypts its JSON keeps payloads and the results of steps out of the directory and the backups. Groups,
// idempotency keys, notes, names of steps, errors, outputs and logs stay readable.
//
// Add the encryption keys before you call Run or Trigger. To rotate a key, first deploy the new key at the end of the
// list, and then deploy it at the front. Keep the old key while an execution that you may redrive still needs it.
func Example_encryptedPayloads() {
	ctx := context.Background()
	if err := addKey([]byte("take this from your secret store")); err != nil {
		panic(err)
	}
	mailServer := errors.New("the mail server is down")
	var mail *chronos.TypedJob[Sealed[string]]
	s, stop := runInMemory(func(s *chronos.Scheduler) {
		mail = chronos.Define(s, chronos.Job{ID: "mail"}, func(ctx context.Context, _ chronos.Execution, to Sealed[string]) error {
			name, err := chronos.Step(ctx, "look up", func(context.Context) (Sealed[string], error) { return Sealed[string]{"Ada Lovelace"}, nil })
			if err != nil || mailServer != nil {
				return errors.Join(err, mailServer)
			}
			fmt.Println("mail to", name.Value, "at", to.Value)
			return nil
		})
	})
	defer stop()
	x, err := mail.Trigger(ctx, Sealed[string]{"ada@example.com"}, chronos.TriggerRequest{})
	stored, err := s.Payload(ctx, awaitEnd(s, x, err).ID)
	fmt.Println("readable:", strings.Contains(string(stored), "ada@"), err)

	if err := addKey([]byte("a newer key, of thirty-two bytes")); err != nil {
		panic(err)
	}
	keys[0], keys[1], mailServer = keys[1], keys[0], nil
	x, err = s.Redrive(ctx, x.ID)
	awaitEnd(s, x, err)
	// Output:
	// readable: false <nil>
	// mail to Ada Lovelace at ada@example.com
}
