package chronoshttp

import (
	"cmp"
	"io"
	"net/http"
	"time"
)

// piecePatience replaces the ReadTimeout of a server that has none. A middleware may have set a deadline, so the sender
// must not get unlimited time.
const piecePatience = time.Minute

// readTimeout returns the ReadTimeout of the request's server, or 0.
func (c *call) readTimeout() time.Duration {
	server, ok := c.ctx.Value(http.ServerContextKey).(*http.Server)
	if !ok {
		return 0
	}
	return max(server.ReadTimeout, 0)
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

// withNewDeadlines replaces the deadline of a body that has waited. A middleware may have allowed more than the server's
// timeout, and nothing tells how much. So the timeout applies to each piece, not to the whole body.
func (c *call) withNewDeadlines(body io.Reader) io.Reader {
	return &timedReader{from: body, connection: http.NewResponseController(c.w), timeout: cmp.Or(c.readTimeout(), piecePatience)}
}

type timedReader struct {
	from       io.Reader
	connection *http.ResponseController
	timeout    time.Duration
	left       int // bytes until the deadline is renewed
}

func (r *timedReader) Read(p []byte) (int, error) {
	if r.left <= 0 {
		r.left = bodyPiece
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
