package chronoshttp

import (
	"bytes"
	"io"
	"net/http"
	"testing"
	"time"
)

const readTimeout = 5 * time.Second

// behind returns a server with a ReadTimeout and a middleware.
func behind(middleware http.HandlerFunc) *http.Server {
	return &http.Server{ReadTimeout: readTimeout, Handler: middleware}
}

// afterWait returns the status of a request that finds all turns taken for a time.
func (r *rig) afterWait(wait time.Duration, request func() int) int {
	release := r.holdTurns()
	status := make(chan int, 1)
	go func() { status <- request() }()
	r.pass(wait)
	release()
	return <-status
}

func TestDeadlineEndsWithTheBody(t *testing.T) {
	withJob(t, func(t *testing.T, r *rig) {
		send := r.connect(behind(func(w http.ResponseWriter, req *http.Request) {
			body, _ := io.ReadAll(req.Body)
			req.Body = io.NopCloser(bytes.NewReader(body))
			r.h.ServeHTTP(w, req)
			if err := req.Context().Err(); err != nil {
				t.Errorf("the request has ended with %v", err)
			}
		}), http1)
		status := r.afterWait(time.Second, func() int {
			return send("POST", triggerPath+"?wait=30s", padded(laterItem, megabyte), megabyte)
		})
		equal(t, "status", status, http.StatusAccepted)
	})
}

// A slowReader pauses before each read.
type slowReader struct {
	from  io.Reader
	pause time.Duration
}

func (r slowReader) Read(p []byte) (int, error) {
	time.Sleep(r.pause)
	return r.from.Read(p)
}

func TestWaitKeepsALongUploadAlive(t *testing.T) {
	withJob(t, func(t *testing.T, r *rig) {
		send := r.connect(behind(func(w http.ResponseWriter, req *http.Request) {
			_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(time.Hour))
			r.h.ServeHTTP(w, req)
		}), http1)
		status := r.afterWait(time.Second, func() int {
			return send("POST", triggerPath, slowReader{padded(laterItem, megabyte), time.Second}, megabyte)
		})
		equal(t, "status", status, http.StatusAccepted)
		r.pass(time.Second) // the client's last read
	})
}

func TestWaitOutlastsTheDeadlineOfAMiddleware(t *testing.T) {
	for _, how := range ways {
		withJob(t, func(t *testing.T, r *rig) {
			send := r.connect(&http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
				_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(readTimeout))
				r.h.ServeHTTP(wrappedWriter{w}, req)
			})}, how)
			status := r.afterWait(time.Hour, func() int { return send("POST", triggerPath, padded(laterItem, megabyte), megabyte) })
			equal(t, "status", status, http.StatusAccepted)
		})
	}
}

func TestStalledUploadEndsAfterItsWait(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{readTimeout: readTimeout, 0: piecePatience, -1: piecePatience} {
		withJob(t, func(t *testing.T, r *rig) {
			stalled, sender := io.Pipe()
			defer sender.Close()
			send := r.connect(&http.Server{ReadTimeout: timeout, Handler: r.h}, http1)
			began := time.Now()
			status := r.afterWait(time.Hour, func() int {
				return send("POST", triggerPath, io.MultiReader(padded("", bodyPiece), stalled), megabyte)
			})
			equal(t, "status", status, http.StatusBadRequest)
			equal(t, "time after the wait", time.Since(began).Truncate(time.Second)-time.Hour, want)
			r.pass(time.Second) // the server closes such a connection after a pause
		})
	}
}

// wrappedWriter is the ResponseWriter of a middleware that follows the rules of http.ResponseController.
type wrappedWriter struct{ http.ResponseWriter }

func (w wrappedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// opaqueWriter is the ResponseWriter of a middleware that has no Unwrap.
type opaqueWriter struct{ http.ResponseWriter }

func TestWaitBehindAWriterWithoutDeadlines(t *testing.T) {
	for _, c := range []struct {
		name                  string
		how                   way
		method, path, content string
		wait                  time.Duration
		want                  int
	}{
		{"chunks", chunked, "POST", triggerPath, laterItem, time.Minute, http.StatusAccepted},
		{"a job", http1, "PUT", base + "/jobs/b", `{"definition":{"handler":"ok"}}`, time.Minute, http.StatusOK},
		{"an announced trigger", http1, "POST", triggerPath, laterItem, time.Second, http.StatusAccepted},
		{"an announced trigger, too late", http1, "POST", triggerPath, laterItem, time.Minute, http.StatusServiceUnavailable},
	} {
		withJob(t, func(t *testing.T, r *rig) {
			send := r.connect(behind(func(w http.ResponseWriter, req *http.Request) {
				r.h.ServeHTTP(opaqueWriter{w}, req)
			}), c.how)
			equal(t, c.name, r.afterWait(c.wait, func() int { return send(c.method, c.path, padded(c.content, megabyte), megabyte) }), c.want)
			r.pass(time.Second) // the server closes a broken connection after a pause
		})
	}
}

func TestChunksWaitForHalfAHiddenDeadline(t *testing.T) {
	withJob(t, func(t *testing.T, r *rig) {
		body := &countingReader{}
		send := r.connect(behind(func(w http.ResponseWriter, req *http.Request) {
			body.from = req.Body
			req.Body = io.NopCloser(body)
			r.h.ServeHTTP(opaqueWriter{w}, req)
		}), chunked)
		release := r.holdTurns()
		status := make(chan int, 1)
		go func() { status <- send("POST", triggerPath, padded(laterItem, megabyte), megabyte) }()
		r.pass(readTimeout/2 - time.Millisecond)
		equal(t, "has left a part in the network", body.read.Load() < megabyte, true)
		r.pass(time.Millisecond)
		equal(t, "bytes read after half the timeout", body.read.Load(), megabyte)
		equal(t, "answers before the turn", len(status), 0)
		release()
		equal(t, "status", <-status, http.StatusAccepted)
	})
}
