package chronoshttp

import (
	"io"
	"net/http"
	"time"
)

const (
	// shortWait is the wait from which a body always gets new deadlines. They may be stricter than the one they replace.
	shortWait = time.Second
	// piecePatience is the least time for a piece of such a body. A middleware may have set a deadline, so the sender must
	// not get unlimited time even if the server has no ReadTimeout.
	piecePatience = time.Minute
)

// serverTimeouts returns the ReadTimeout and WriteTimeout of the request's server. They are positive if it has them.
func (c *call) serverTimeouts() (read, write time.Duration) {
	server, ok := c.ctx.Value(http.ServerContextKey).(*http.Server)
	if !ok {
		return 0, 0
	}
	return server.ReadTimeout, server.WriteTimeout
}

// outsideWriteTimeout keeps a wait from using up the server's WriteTimeout, or the request would take effect and lose its
// answer. It lifts the deadline until resume is called. It leaves a server without one alone, because resume would add a
// deadline. It also does nothing for a short wait, because resume would replace a longer deadline of a middleware.
func (c *call) outsideWriteTimeout(wait func() error) (resume func(), err error) {
	_, timeout := c.serverTimeouts()
	if timeout <= 0 {
		return func() {}, wait()
	}
	lifted := make(chan func(), 1)
	long := time.AfterFunc(longWait(timeout), func() { lifted <- c.suspendWriteDeadline() })
	err = wait()
	if long.Stop() {
		return func() {}, err
	}
	return <-lifted, err
}

// longWait returns the shortest wait that takes a noticeable part of a server's timeout.
func longWait(timeout time.Duration) time.Duration {
	if timeout <= 0 {
		return shortWait
	}
	return min(shortWait, timeout/10)
}

// canSetReadDeadline reports whether an http.ResponseController could do that. To try it would change the deadline.
func canSetReadDeadline(w http.ResponseWriter) bool {
	for {
		switch t := w.(type) {
		case interface{ SetReadDeadline(time.Time) error }:
			return true
		case interface{ Unwrap() http.ResponseWriter }:
			w = t.Unwrap()
		default:
			return false
		}
	}
}

// needsNewDeadlines reports whether a wait may have taken a part of the read deadline that the upload would miss.
func (c *call) needsNewDeadlines(wait time.Duration) bool {
	timeout, _ := c.serverTimeouts()
	return wait >= longWait(timeout)
}

// withNewDeadlines replaces the deadline of a body that has waited. A middleware may have allowed more than the server's
// timeout, and nothing tells how much. So the timeout applies to each piece, not to the whole body.
func (c *call) withNewDeadlines(body io.Reader) io.Reader {
	timeout, _ := c.serverTimeouts()
	return &timedReader{from: body, connection: http.NewResponseController(c.w), timeout: max(timeout, piecePatience)}
}

type timedReader struct {
	from       io.Reader
	connection *http.ResponseController
	timeout    time.Duration
	left       int // bytes until the deadline is renewed
}

func (r *timedReader) Read(p []byte) (int, error) {
	if r.left <= 0 {
		r.left = piece
		_ = r.connection.SetReadDeadline(time.Now().Add(r.timeout)) // a closed connection fails the read, too
	}
	n, err := r.from.Read(p)
	r.left -= n
	if err == io.EOF {
		// After the body, net/http reads on to notice a caller who leaves. A deadline would cancel the request then.
		_ = r.connection.SetReadDeadline(time.Time{})
	}
	return n, err
}
