// Package chronosclient enqueues work from a process that is not a node of the scheduler. It calls the HTTP API that
// chronoshttp serves, and needs only the standard library.
//
//	c, err := chronosclient.New(chronosclient.Config{URL: "https://workers/chronos"})
//	mail := chronosclient.For[Order](c, "mail")
//	x, err := mail.Trigger(ctx, order, chronosclient.TriggerRequest{Group: "order/" + order.ID})
//	x, err = c.Wait(ctx, x.ID)
//
// Each call repeats its request through elections, deployments and lost answers until its context ends, so give the
// context a deadline. The call takes effect only once, however often it sends its request. A call that fails has changed
// nothing, unless its error matches [ErrUncertain].
//
// The page about [the client] says which permissions each call needs, and what the client's idempotency keys cost.
//
// [the client]: https://github.com/chronos-go/chronos/blob/main/docs/client.md
package chronosclient
