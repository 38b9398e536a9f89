// Package dispatch runs attempts on one node: it calls Go handlers and webhooks when they are
// due, and reports how each one ended. It is the part of Chronos that runs your code and sends
// requests. It does not depend on Raft or Badger.
//
// Programs use package chronos in place of this one. They need this package only to check the
// webhooks that they receive ([Verify]), and to protect an HTTP client of their own ([Guard]).
//
// # The life of an attempt
//
// The state machine passes attempts to [Dispatcher.Assign] when their assignment is committed.
// They wait in one heap, ordered by StartAt, with one timer. When the timer fires, the due
// attempts start by priority, and each handler runs in its own goroutine. While handlers keep
// all processors busy, further ones wait, so that the rest of the program still gets its turn.
// Config.Report receives one [Result] for each:
//
//	Assign ─► waiting ─► running ─► Report(Result)
//	             │          │
//	             │          ├─ Revoke: context canceled, nothing reported
//	             │          ├─ Cancel: context canceled, Canceled
//	             │          ├─ Timeout: deadline, TimedOut
//	             │          └─ handler ignores that for Grace: reported as stuck
//	             ├─ Recall: withdrawn, nothing reported
//	             ├─ Cancel: Canceled, the handler is never called
//	             └─ Drain:  HandedBack, the handler is never called
//
// HandedBack means that the attempt is requeued and does not count.
//
// # Guarantees
//
//   - Report is called exactly once for every assigned attempt that is neither recalled nor
//     revoked. This holds whatever the handler does: return, panic, call runtime.Goexit, or
//     never return. ([Config] has one exception.)
//   - No attempt starts before its StartAt, and no (ID, Token) starts twice. A second Assign of
//     an attempt that waits, runs or has run is ignored. (The last 16,384 ended attempts are
//     remembered.)
//   - The handler is not called after Recall has returned true, nor after Revoke or Cancel of
//     an attempt that had not started.
//   - Assign, Recall, Cancel and Revoke never wait for a handler, for the network or for
//     Report. They may be called where the log is applied.
//   - A handler that panics, hangs or returns a broken error does not affect other handlers.
//
// # Clocks
//
// StartAt is compared with this node's wall clock when the attempt is assigned; the attempt
// then waits on the monotonic clock. Setting the wall clock back meanwhile delays nothing. If
// it is set forward past StartAt, the attempt starts within a second.
//
// # Errors
//
// An error from a handler is one failed attempt; the state machine decides about the next one.
// [Permanent] marks an error that no retry can fix. [RetryAfter] sets the time of the next
// attempt; with a nil error, it postpones the execution and the attempt does not count. A nil
// error is a success even if the context had ended, unless the attempt was already reported as
// stuck.
//
// # Webhooks
//
// A [Webhook] is sent as the Standard Webhooks specification defines. Its webhook-id is the
// execution ID, which is the same in every attempt, so a receiver can recognize repetitions.
// With several signing secrets, it has several signatures, so that secrets can be rotated. The
// receiver checks them with [Verify].
//
// A response of 2xx, or one that SuccessCodes lists, is success. After 408, 425, 429, 5xx and
// network errors, the webhook may be repeated, after the delay in Retry-After if there is one.
// Every other response is a permanent failure.
//
// If a connection that was used before closes without an answer, the request is sent once more, over
// a new one. With AtMostOnce it is not.
//
// Long-lived workers send the webhooks. Each receiver (scheme, host and port) has its own, so a
// slow one does not delay others. Over HTTP/1, a receiver gets at most 256 requests at once, or
// the MaxConnsPerHost of Config.Client. Further webhooks wait, and their timeout applies meanwhile.
//
// By default, the client of this package follows no redirects. It uses no proxy from the
// environment. It checks every address when it connects, after name resolution: it never
// connects to link-local addresses and the metadata services of cloud providers.
// Config.BlockPrivate also blocks private ranges. If you set Config.Client, that client must do
// these checks itself; you can use [Guard] in its dialer.
//
// Secrets (SecretURL, SecretHeaders, password, bearer token, signing secrets) are sent but never
// returned: they are replaced in errors and in the stored output. Of other URLs, errors show only
// scheme and host.
//
// # Caveats
//
// A goroutine cannot be killed. A handler that ignores its context continues after it was
// reported as stuck. Its late result is dropped, and [Dispatcher.Stuck] counts it until it
// returns. This package does not limit the number of attempts whose handlers wait; the caller of
// Assign does.
package dispatch
