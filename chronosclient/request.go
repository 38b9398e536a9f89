package chronosclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"
)

// A request is one operation of the API. It must do no harm if it arrives twice, or after its call has returned.
type request struct {
	method, path string
	id           string // by which the nodes recognize a repeat of a write, also one that a proxy makes
	query        url.Values
	header       http.Header
	body         []byte        // JSON
	status       int           // of a good answer
	wait         time.Duration // for how long the server may hold it
	repeatingFor time.Duration // since the first uncertain request; the scheduler refuses a key that may have expired
	// closesConnection closes the connection after this request. A load balancer may have tied it to a node that has stopped.
	// And a busy node keeps a buffer of up to 1 MiB for each HTTP/2 connection that has carried a large body.
	closesConnection bool

	refusals int           // how many requests in a row were refused as late
	reading  *reading      // of the last refusal; other calls may replace the client's with a worse one
	lastTook time.Duration // the request before this one
}

func (r request) writes() bool { return r.method != http.MethodGet }

// get returns a request that reads.
func get(path string, query url.Values) request {
	return request{method: http.MethodGet, path: path, query: query, status: http.StatusOK}
}

// pathOf returns the path of an ID in a collection, such as "/jobs/". If a proxy would clean the path, as it turns
// a/../b into b, pathOf writes the ID's slashes as tildes, which the API accepts.
func pathOf(collection, id string) string {
	if inPath := "/" + id; path.Clean(inPath) != inPath {
		id = strings.ReplaceAll(id, "/", "~")
	}
	return collection + (&url.URL{Path: id}).EscapedPath()
}

// A failure is a request without a good answer.
type failure struct {
	err           error
	transient     bool          // a repeat may succeed
	mayHaveEffect bool          // the server may have carried out the request
	mayBeRepeat   bool          // a node that cannot work has refused it, but a proxy may have tried another node first
	isVerdict     bool          // a node that works has refused it
	awaitsTurn    bool          // a node that works has no room for its body at the moment
	mayBeLate     bool          // a node has refused it as late, or a proxy may have replaced that answer with its own
	reading       *reading      // if a node has refused it as late
	retryAfter    time.Duration // what a proxy has asked for
}

const positionHeader = "Chronos-Position"

// send makes a request once, and decodes a good answer into out, unless that is nil.
func (c *call) send(ctx context.Context, r request, out any) *failure {
	req, err := http.NewRequestWithContext(ctx, r.method, c.base+r.path, bytes.NewReader(r.body))
	if err != nil {
		return &failure{err: err}
	}
	req.URL.RawQuery = r.query.Encode()
	req.Close = r.closesConnection
	maps.Copy(req.Header, r.header)
	if r.body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if r.repeatingFor > 0 {
		req.Header.Set("Chronos-Repeating-For", r.repeatingFor.Round(time.Second).String())
	}
	if r.writes() {
		req.Header.Set("Chronos-Request-Id", r.id)
		if r.refusals < mostRefusals {
			req.Header.Set(deadlineHeader, c.deadline(ctx, r))
		}
		if c.position != "" {
			req.Header.Set(positionHeader, c.position)
		}
	}
	c.authorize(req.Header)
	resp, maybeSent, err := c.conns.exchange(req, r.wait)
	if err != nil {
		// HTTP/2 reports the end of a context without its cause.
		return r.noAnswer(c.base, cmp.Or(context.Cause(ctx), err), maybeSent)
	}
	c.clock.note(r, resp.Header)
	if !r.writes() {
		c.position = resp.Header.Get(positionHeader)
		c.hasOutbox = resp.Header.Get("Chronos-Outbox") != ""
	}
	isJSON := strings.HasPrefix(resp.Header.Get("Content-Type"), "application/json")
	switch {
	case resp.StatusCode != r.status || (out != nil && !isJSON):
		return r.badAnswer(resp)
	case out == nil:
		return nil
	}
	if err := json.Unmarshal(resp.body, out); err != nil { // a proxy may have cut it off
		return r.noAnswer(c.base, err, true)
	}
	if a, ok := out.(answer); ok && !a.isComplete() {
		return r.badAnswer(resp)
	}
	return nil
}

// An answer is a decoded body that can check its required fields. The JSON of another server would leave them empty.
type answer interface{ isComplete() bool }

// noAnswer returns the failure of a request whose answer has not arrived. Its error lacks the query, which may name a
// customer.
func (r request) noAnswer(base string, err error, maybeSent bool) *failure {
	if withQuery, ok := errors.AsType[*url.Error](err); ok {
		err = withQuery.Err
	}
	return &failure{err: &url.Error{Op: r.method, URL: base + r.path, Err: err}, transient: !isMisconfigured(err), mayHaveEffect: maybeSent}
}

// badAnswer returns the failure of a request that was refused, or that another server has answered.
func (r request) badAnswer(resp response) *failure {
	e := &ResponseError{Status: resp.StatusCode, Challenge: resp.Header.Get("WWW-Authenticate")}
	if to, err := resp.Location(); err == nil {
		e.Location = (&url.URL{Scheme: to.Scheme, Host: to.Host, Path: to.Path}).String()
	}
	var retryAfter time.Duration
	var p problem
	err := json.Unmarshal(resp.body, &p)
	isOfScheduler := err == nil && p.Code != "" && strings.HasSuffix(p.Type, "#"+p.Code)
	if isOfScheduler { // a node's Retry-After does not count, because another node may answer at once
		e.Code = p.Code
		e.Detail = cmp.Or(p.Detail, p.Title)
		e.problem = p
	} else {
		retryAfter = requestedPause(resp.Header)
	}
	f := &failure{
		err: e, transient: e.isTransient(), mayHaveEffect: e.mayFollowEffect(), retryAfter: retryAfter,
		mayBeRepeat: isOfScheduler && e.isTransient() && r.proxyMayRepeat(resp),
		isVerdict:   isOfScheduler && !e.isTransient(),
		awaitsTurn:  e.Code == codeBusy,
		mayBeLate:   r.writes() && e.Status == http.StatusRequestTimeout,
	}
	if f.mayBeLate && e.Code == codeLate {
		f.reading = readingOf(p.Time)
	}
	return f
}

// proxyMayRepeat reports whether a proxy may have sent the request to several nodes. HTTP allows that for all methods but
// POST. Many proxies can be told to repeat that, too, and they show in headers that chronoshttp does not set.
func (r request) proxyMayRepeat(resp response) bool {
	return r.method != http.MethodPost || resp.Header.Get("Server") != "" || resp.Header.Get("Via") != ""
}

// requestedPause returns the time that Retry-After asks for. A date counts from the sender's own clock, which may differ.
func requestedPause(h http.Header) time.Duration {
	text := h.Get("Retry-After")
	if seconds, err := strconv.ParseUint(text, 10, 32); err == nil {
		return time.Duration(seconds) * time.Second
	}
	until, err := http.ParseTime(text)
	if err != nil {
		return 0
	}
	if sent, err := http.ParseTime(h.Get("Date")); err == nil {
		return until.Sub(sent)
	}
	return time.Until(until)
}

// isMisconfigured reports whether a connection has failed in a way that only a person can repair.
func isMisconfigured(err error) bool {
	var certificate *tls.CertificateVerificationError
	return errors.As(err, &certificate) || errors.Is(err, http.ErrSchemeMismatch)
}
