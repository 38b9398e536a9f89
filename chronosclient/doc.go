// Package chronosclient enqueues work from a process that is not a node of the scheduler. It calls the HTTP API that
// chronoshttp serves, and needs only the standard library.
//
//	c, err := chronosclient.New(chronosclient.Config{URL: "https://workers/chronos"})
//	mail := chronosclient.For[Order](c, "mail")
//	err = mail.Enqueue(ctx, order)
//
// [TypedJob.Trigger] takes options, such as a time or a key, and returns the item. [Client.Wait] waits for its result.
// [TypedJob.Signal] sends a value to an item whose handler waits for it.
//
// Each call repeats its request through elections, deployments and lost answers until its context ends, so give the
// context a deadline. The call takes effect only once, however often it sends its request. A call that fails has changed
// nothing, unless its error matches [ErrUncertain].
//
// The comment of each method names the actions that the workers' Authorize function must allow. The client logs
// nothing, and keeps credentials out of its errors. The manual introduces [the client].
//
// # Repeated requests
//
// The client repeats a request after a network error, and after the statuses 408, 429 and 5xx, except 501 and the
// scheduler's own internal errors. The pauses grow from 50 ms to 2 s, or follow Retry-After for up to 80 s.
//
// It also repeats a request that has had no answer for 10 s, and then doubles that limit, up to 80 s. It stops using
// the silent connection and all idle ones, also with your own HTTPClient. To leave an HTTP/2 connection, it sends
// "OPTIONS *", which your proxy may log.
//
// Each write has an ID by which the nodes recognize a repeat. After they have forgotten the ID, an item is still
// protected by its key, and Put and Delete by the job's version. If a doubt remains, as for an item that has had no
// answer for 14 minutes, the error matches [ErrConflict] and [ErrUncertain]. Such a late repeat can erase again, set or
// remove a schedule again, or create a job or an item that was removed meanwhile. A signal is protected only by
// its name, so its repeat can reach a new item that has the key of an erased one.
//
// [the client]: https://github.com/chronos-go/chronos/blob/main/docs/queue.md#enqueue-from-another-process
package chronosclient
