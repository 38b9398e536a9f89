package chronoshttp

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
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

func TestShortWaitKeepsTheReadDeadline(t *testing.T) {
	for timeout, wait := range map[time.Duration]time.Duration{0: time.Second, readTimeout: readTimeout / 10} {
		for _, how := range []way{http1, chunked} {
			withJob(t, func(t *testing.T, r *rig) {
				send := r.connect(&http.Server{ReadTimeout: timeout, Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
					_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
					r.h.ServeHTTP(w, req)
				})}, how)
				item := padded(laterItem, megabyte)
				pausing := io.MultiReader(io.LimitReader(item, 700<<10), slowReader{http.NoBody, time.Hour}, item)
				status := r.afterWait(wait-time.Millisecond, func() int { return send("POST", triggerPath, pausing, megabyte) })
				equal(t, "status", status, http.StatusAccepted)
			})
		}
	}
}

func TestShortWaitDoesNotUseUpAShortReadTimeout(t *testing.T) {
	for _, how := range []way{http1, chunked} {
		withJob(t, func(t *testing.T, r *rig) {
			send := r.connect(&http.Server{ReadTimeout: time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
				// The upload takes half of the timeout. A pause of the sender would pass during the wait.
				req.Body = io.NopCloser(io.MultiReader(io.LimitReader(req.Body, 700<<10), slowReader{http.NoBody, time.Second / 2}, req.Body))
				r.h.ServeHTTP(w, req)
			})}, how)
			status := r.afterWait(600*time.Millisecond, func() int {
				return send("PUT", base+"/jobs/b", padded(`{"definition":{"handler":"ok"}}`, megabyte), megabyte)
			})
			equal(t, "status", status, http.StatusOK)
			r.pass(time.Second) // the server closes a broken connection after a pause
		})
	}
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
	for timeout, want := range map[time.Duration]time.Duration{readTimeout: time.Minute, 0: time.Minute, -1: time.Minute, time.Hour: time.Hour} {
		withJob(t, func(t *testing.T, r *rig) {
			stalled, sender := io.Pipe()
			defer sender.Close()
			send := r.connect(&http.Server{ReadTimeout: timeout, Handler: r.h}, http1)
			began := time.Now()
			status := r.afterWait(time.Hour, func() int {
				return send("POST", triggerPath, io.MultiReader(padded("", piece), stalled), megabyte)
			})
			equal(t, "status", status, http.StatusBadRequest)
			equal(t, "time after the wait", time.Since(began).Truncate(time.Second)-time.Hour, want)
			r.pass(time.Second) // the server closes such a connection after a pause
		})
	}
}

func TestStalledUploadEndsAfterItsContext(t *testing.T) {
	withJob(t, func(t *testing.T, r *rig) {
		stalled, sender := io.Pipe()
		defer sender.Close()
		server := behind(func(w http.ResponseWriter, req *http.Request) {
			ctx, cancel := context.WithTimeout(req.Context(), time.Second)
			defer cancel()
			r.h.ServeHTTP(w, req.WithContext(ctx))
		})
		var closed atomic.Bool
		server.ConnState = func(_ net.Conn, state http.ConnState) { closed.Store(state == http.StateClosed) }
		send := r.connect(server, chunked)
		defer r.holdTurns()()
		go send("POST", triggerPath, io.MultiReader(padded("", 600<<10), stalled), megabyte)
		r.pass(readTimeout + time.Second)
		equal(t, "the connection is closed", closed.Load(), true)
	})
}

// wrappedWriter is the ResponseWriter of a middleware that follows the rules of http.ResponseController.
type wrappedWriter struct{ http.ResponseWriter }

func (w wrappedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// opaqueWriter is the ResponseWriter of a middleware that has no Unwrap.
type opaqueWriter struct{ http.ResponseWriter }

// hidingDeadlines returns a server whose middleware sets deadlines that the handler can neither see nor change.
func (r *rig) hidingDeadlines() *http.Server {
	return &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(readTimeout))
		r.h.ServeHTTP(opaqueWriter{w}, req)
	})}
}

func TestBodiesWaitBehindHiddenDeadlines(t *testing.T) {
	for _, c := range []struct {
		name   string
		how    way
		parked int64
		wait   time.Duration
		want   int
	}{
		{"announced", http1, 0, time.Minute, http.StatusAccepted},
		{"in chunks", chunked, 0, time.Minute, http.StatusAccepted},
		{"over HTTP/2", http2, 0, time.Minute, http.StatusAccepted},
		{"unread", http1, parkingSize, time.Second, http.StatusAccepted},
		{"unread for too long", http1, parkingSize, time.Minute, http.StatusServiceUnavailable},
	} {
		withJob(t, func(t *testing.T, r *rig) {
			defer r.park(c.parked, megabyte).release()
			send := r.connect(r.hidingDeadlines(), c.how)
			began := time.Now()
			status := r.afterWait(c.wait, func() int {
				defer func() { equal(t, c.name+": has waited", time.Since(began) >= c.wait, true) }()
				return send("POST", triggerPath, padded(laterItem, megabyte), megabyte)
			})
			equal(t, c.name, status, c.want)
			r.pass(time.Second) // the server closes a broken connection after a pause
		})
	}
}

// A 503 would make the client repeat an upload that is too slow by itself.
func TestStalledTriggerThatHasNotWaitedIsNotToldToRepeat(t *testing.T) {
	withJob(t, func(t *testing.T, r *rig) {
		stalled, sender := io.Pipe()
		defer sender.Close()
		send := r.connect(r.hidingDeadlines(), http1)
		status := send("POST", triggerPath, io.MultiReader(padded("", piece), stalled), megabyte)
		equal(t, "status", status, http.StatusBadRequest)
		r.pass(time.Second) // the server closes such a connection after a pause
	})
}

func TestSmallChunksDoNotWaitBehindHiddenDeadlines(t *testing.T) {
	withJob(t, func(t *testing.T, r *rig) {
		defer r.park(parkingSize, megabyte).release()
		send := r.connect(r.hidingDeadlines(), chunked)
		began := time.Now()
		status := r.afterWait(time.Minute, func() int {
			defer func() { equal(t, "wait", time.Since(began).Truncate(time.Second), 0) }()
			return send("POST", triggerPath, padded(laterItem, 200<<10), 200<<10)
		})
		equal(t, "status", status, http.StatusAccepted)
	})
}

func TestWaitDoesNotUseUpTheWriteTimeout(t *testing.T) {
	for _, how := range ways {
		withJob(t, func(t *testing.T, r *rig) {
			post := r.serve(&http.Server{WriteTimeout: 5 * time.Second}, how)
			equal(t, "status", r.afterWait(time.Hour, func() int { return post(megabyte) }), http.StatusAccepted)
		})
	}
}

// A writeWatcher notes how much time each write deadline gives, or 0 if it is lifted.
type writeWatcher struct {
	wrappedWriter
	given *[]time.Duration
}

func (w writeWatcher) SetWriteDeadline(at time.Time) error {
	*w.given = append(*w.given, max(time.Until(at), 0))
	return nil
}

func TestWriteDeadlineReturnsAfterTheWait(t *testing.T) {
	for _, c := range []struct {
		name                    string
		timeout, wait, patience time.Duration
		want                    []time.Duration
	}{
		{"no timeout", 0, time.Second, time.Hour, nil},
		{"no wait", time.Second, 0, time.Hour, nil},
		{"a wait that leaves a middleware's deadline", 10 * time.Second, time.Second - 1, time.Hour, nil},
		{"a tenth of the timeout", time.Second, 101 * time.Millisecond, time.Hour, []time.Duration{0, writeTimeout}},
		{"a short timeout", time.Second, time.Second, time.Hour, []time.Duration{0, writeTimeout}},
		{"a long timeout", time.Hour, time.Second + 1, time.Hour, []time.Duration{0, time.Hour}},
		{"the context ends", time.Second, time.Minute, time.Second, []time.Duration{0, writeTimeout}},
	} {
		for _, how := range []way{http1, http2} {
			withJob(t, func(t *testing.T, r *rig) {
				if c.wait > 0 {
					defer r.holdTurnsFor(c.wait)()
				}
				ctx, cancel := context.WithTimeout(t.Context(), c.patience)
				defer cancel()
				ctx = context.WithValue(ctx, http.ServerContextKey, &http.Server{WriteTimeout: c.timeout})
				req := httptest.NewRequestWithContext(ctx, "PUT", base+"/jobs/b", padded("?", megabyte))
				req.ProtoMajor = how.protocol
				var given []time.Duration
				r.h.ServeHTTP(writeWatcher{wrappedWriter{timedWriter{httptest.NewRecorder()}}, &given}, req)
				if !slices.Equal(given, c.want) {
					t.Errorf("%s, HTTP/%d: the deadlines gave %v, want %v", c.name, how.protocol, given, c.want)
				}
			})
		}
	}
}

// holdTurnsFor takes all turns for a time. wait returns when they are free.
func (r *rig) holdTurnsFor(d time.Duration) (wait func()) {
	var holders sync.WaitGroup
	free := r.takeTurns()
	holders.Go(func() {
		time.Sleep(d)
		free()
	})
	return holders.Wait
}

func TestSlowUploadAfterAShortWaitLeavesTheWriteDeadline(t *testing.T) {
	withJob(t, func(t *testing.T, r *rig) {
		defer r.holdTurnsFor(time.Millisecond)()
		ctx := context.WithValue(t.Context(), http.ServerContextKey, &http.Server{WriteTimeout: 10 * time.Second})
		req := httptest.NewRequestWithContext(ctx, "PUT", base+"/jobs/b", slowReader{padded("?", megabyte), time.Second})
		req.ContentLength = megabyte
		var given []time.Duration
		r.h.ServeHTTP(writeWatcher{wrappedWriter{timedWriter{httptest.NewRecorder()}}, &given}, req)
		if len(given) > 0 {
			t.Errorf("the deadlines gave %v", given)
		}
	})
}
