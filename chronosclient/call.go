package chronosclient

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"
)

const (
	// A node whose machine has died sends no error, so each request has a time limit. The limit doubles after each
	// timeout, so that a large request to a slow node succeeds in the end.
	firstPatience   = 10 * time.Second
	longestPatience = 80 * time.Second

	firstPause   = 50 * time.Millisecond
	longestPause = 2 * time.Second

	// turnPatience is how long a client with NoRepeat sends a large request again, while the node has no room for it.
	turnPatience = time.Minute
)

var errNoAnswer = errors.New("no answer in time")

// A call is the state of one call of a Client's method, which may need several requests.
type call struct {
	*Client
	uncertainSince time.Time // the start of the first failed request that may have taken effect; zero if there is none
	// mayBeRepeated reports whether a refusal may have answered a proxy's repeat of a request that had taken effect.
	mayBeRepeated bool
	position      string // of the log at the call's newest read; the scheduler tells from it what is newer than the call
	hasOutbox     bool   // that read has said that the scheduler has the relay of an outbox
}

func (c *Client) newCall() *call { return &call{Client: c} }

func (c *call) isUncertain() bool { return !c.uncertainSince.IsZero() }

// do repeats a request until it succeeds, fails for good, or ctx ends. It decodes a successful answer into out.
func (c *call) do(ctx context.Context, r request, out any) error {
	var last error // why the request is repeated
	patience := firstPatience
	lastTurn := time.Now().Add(turnPatience)
	if r.writes() {
		r.id = cryptorand.Text()
	}
	for pause := firstPause; ctx.Err() == nil; pause = min(2*pause, longestPause) {
		began := time.Now()
		f := c.sendWithin(ctx, r.wait+patience, r, out)
		if f == nil {
			return nil
		}
		if f.mayHaveEffect && r.writes() && !c.isUncertain() {
			c.uncertainSince = began
		}
		if r.writes() { // a node that works recognizes a repeat, so its lasting refusal ends the doubt
			c.mayBeRepeated = f.mayBeRepeat || (c.mayBeRepeated && !f.isVerdict)
		}
		r.reading, r.lastTook = f.reading, time.Since(began)
		if f.reading != nil {
			c.clock.newest.Store(f.reading)
		}
		if !f.mayBeLate {
			r.refusals = 0
		}
		switch {
		case !f.transient:
			return c.fail(fmt.Errorf("chronosclient: %w", f.err), nil)
		case ctx.Err() != nil: // an earlier failure says more than this one
			continue
		case f.mayBeLate && r.refusals < mostRefusals:
			r.refusals++
			if f.reading != nil { // the node works, and so does the connection
				continue
			}
		case !c.repeats && (!f.awaitsTurn || time.Now().After(lastTurn)):
			return c.fail(fmt.Errorf("%w: %w", ErrUnavailable, f.err), nil)
		case errors.Is(f.err, errNoAnswer):
			patience = min(2*patience, longestPatience)
		case f.awaitsTurn: // even a refused body takes the node's memory for a moment
			pause = longestPause
		}
		last = f.err
		r.closesConnection = true
		jittered := pause/2 + rand.N(pause/2)
		sleep(ctx, max(jittered, min(f.retryAfter, longestPatience)))
	}
	return c.fail(fmt.Errorf("chronosclient: %w", ctx.Err()), last)
}

// post sends a body, and decodes an answer with the status into out.
func (c *call) post(ctx context.Context, path string, body []byte, status int, out any) error {
	return c.do(ctx, request{method: http.MethodPost, path: path, body: body, status: status}, out)
}

// sendWithin sends a request once. The time limit applies only if the client can repeat the request.
func (c *call) sendWithin(ctx context.Context, limit time.Duration, r request, out any) *failure {
	if c.repeats {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, limit, errNoAnswer)
		defer cancel()
	}
	if c.askForTime(ctx, r); ctx.Err() != nil {
		return r.noAnswer(c.base, context.Cause(ctx), false)
	}
	if c.isUncertain() {
		r.repeatingFor = time.Since(c.uncertainSince)
	}
	return c.send(ctx, r, out)
}

// fail completes the error of the call. It adds ErrUncertain if a request may have taken effect, and ErrUnavailable
// if unavailable, the last transient failure, is not nil.
func (c *call) fail(err, unavailable error) error {
	if unavailable != nil {
		err = fmt.Errorf("%w (%w: %w)", err, ErrUnavailable, unavailable)
	}
	if c.isUncertain() || c.mayBeRepeated {
		err = fmt.Errorf("%w (%w)", err, ErrUncertain)
	}
	return err
}

// sleep waits for a time, or until ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
