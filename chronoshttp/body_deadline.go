package chronoshttp

import (
	"io"
	"net/http"
	"time"
)

// readTimeout returns the ReadTimeout of the request's server, or 0.
func (c *call) readTimeout() time.Duration {
	server, ok := c.ctx.Value(http.ServerContextKey).(*http.Server)
	if !ok {
		return 0
	}
	return server.ReadTimeout
}

// A timedReader reads a body whose deadline was lifted for a wait. A middleware may have allowed more than the server's
// timeout, and nothing tells how much. So the timeout applies to each piece, not to the whole body.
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
