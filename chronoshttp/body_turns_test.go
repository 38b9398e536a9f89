package chronoshttp

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/pipenet"
)

const (
	triggerPath = base + "/jobs/a:trigger"
	laterItem   = `{"at":"2100-01-01T00:00:00Z"}`
	megabyte    = 1 << 20
)

// padded returns a body of a size. Its content is at the end, so that it is valid only if it arrives whole.
func padded(content string, size int) *strings.Reader {
	return strings.NewReader(strings.Repeat(" ", size-len(content)) + content)
}

// A way is how a body travels.
type way struct {
	protocol  int
	announced bool
}

var (
	http1            = way{1, true}
	chunked          = way{1, false}
	http2            = way{2, true}
	unannouncedHTTP2 = way{2, false}
	ways             = []way{http1, chunked, http2, unannouncedHTTP2}
)

// An upload is a request that may be under way.
type upload struct {
	countingReader
	cancel func()
	answer atomic.Pointer[httptest.ResponseRecorder]
}

// status returns 0 while the request is under way.
func (u *upload) status() int {
	if w := u.answer.Load(); w != nil {
		return w.Code
	}
	return 0
}

// A timedWriter accepts a read deadline, as the ResponseWriter of a server does.
type timedWriter struct{ http.ResponseWriter }

func (timedWriter) SetReadDeadline(time.Time) error { return nil }

func (r *rig) upload(how way, method, path string, body io.Reader, size int) *upload {
	ctx, cancel := context.WithCancel(r.t.Context())
	u := &upload{countingReader: countingReader{from: body}, cancel: cancel}
	req := httptest.NewRequestWithContext(ctx, method, path, u)
	req.Header.Set("Content-Type", "application/json")
	req.ProtoMajor = how.protocol
	if how.announced {
		req.ContentLength = int64(size)
	}
	go func() {
		w := httptest.NewRecorder()
		r.h.ServeHTTP(timedWriter{w}, req)
		u.answer.Store(w)
	}()
	synctest.Wait()
	return u
}

func (r *rig) uploadItem(how way, size int) *upload {
	return r.upload(how, "POST", triggerPath, padded(laterItem, size), size)
}

// holdTurns takes all turns, as requests do that wait for the disk.
func (r *rig) holdTurns() (release func()) {
	for range largeBodiesAtOnce {
		r.h.largeBodies <- struct{}{}
	}
	return func() {
		for range largeBodiesAtOnce {
			<-r.h.largeBodies
		}
		r.pass(time.Second)
	}
}

func wantStatus(t *testing.T, what string, want int, uploads ...*upload) {
	t.Helper()
	for i, u := range uploads {
		if u.status() != want {
			t.Fatalf("%s: request %d has the status %d, want %d", what, i, u.status(), want)
		}
	}
}

// withJob is open with the job a. In the end, no request may have kept a turn or a place.
func withJob(t *testing.T, test func(t *testing.T, r *rig)) {
	t.Helper()
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a"})
		test(t, r)
		synctest.Wait()
		equal(t, "turns and places in the end", [3]int64{int64(len(r.h.largeBodies)), r.h.waitingRoom.used, r.h.anteroom.used}, [3]int64{})
	})
}

func TestEachRouteTakesTurns(t *testing.T) {
	withJob(t, func(t *testing.T, r *rig) {
		fill := strings.NewReplacer("{id}", "a")
		tried := 0
		for _, rt := range routes {
			if rt.body == nil && !rt.isBulk() {
				continue
			}
			path := fill.Replace(rt.path)
			if rt.body == nil {
				path += "?job=a"
			}
			for _, how := range ways {
				small := r.upload(how, rt.method, path, padded("?", 10), 10)
				if small.read.Load() == 0 { // Config forbids the route
					continue
				}
				release := r.holdTurns()
				large := r.upload(how, rt.method, path, padded("?", largeBody+1), largeBody+1)
				wantStatus(t, rt.name+" before its turn", 0, large)
				release()
				wantStatus(t, rt.name, http.StatusBadRequest, small, large)
				tried++
			}
		}
		if least := 10 * len(ways); tried < least {
			t.Errorf("tried %d large requests, want at least %d", tried, least)
		}
	})
}

// begin starts the upload of an item, of which only the first bytes arrive. more sends further ones, and ends it with the last.
func (r *rig) begin(how way, size, first int) (_ *upload, more func(n int)) {
	rest := padded(laterItem, size)
	in, out := io.Pipe()
	u := r.upload(how, "POST", triggerPath, in, size)
	more = func(n int) {
		go func() {
			if _, _ = io.CopyN(out, rest, int64(n)); rest.Len() == 0 {
				_ = out.Close()
			}
		}()
		synctest.Wait()
	}
	r.t.Cleanup(func() { _ = in.Close() })
	more(first)
	return u, more
}

func TestBrokenUploadsKeepNothing(t *testing.T) {
	withJob(t, func(t *testing.T, r *rig) {
		for _, how := range ways {
			for _, size := range []int{100, 2 * smallChunked, megabyte} {
				cut := io.MultiReader(padded(laterItem, size), iotest.ErrReader(io.ErrUnexpectedEOF))
				wantStatus(t, "cut off", http.StatusBadRequest, r.upload(how, "POST", triggerPath, cut, size+1))
			}
			wantStatus(t, "too large", http.StatusRequestEntityTooLarge, r.uploadItem(how, defaultMaxTriggerBody+1))
		}
	})
}

// unreadAnswer is the ResponseWriter of a caller who does not read.
type unreadAnswer struct {
	*httptest.ResponseRecorder
	gone <-chan struct{}
}

func (w unreadAnswer) Write([]byte) (int, error) {
	<-w.gone
	return 0, io.ErrClosedPipe
}

func TestUnreadAnswersKeepNoTurn(t *testing.T) {
	withJob(t, func(t *testing.T, r *rig) {
		for _, content := range []string{`{"definition":{"handler":"ok"}}`, "?"} {
			req := httptest.NewRequest("PUT", base+"/jobs/b", padded(content, megabyte))
			req.Header.Set("Content-Type", "application/json")
			go r.h.ServeHTTP(timedWriter{unreadAnswer{httptest.NewRecorder(), t.Context().Done()}}, req)
		}
	})
}

// serve returns a function that posts an item to a real server, over a single connection if the protocol is HTTP/2.
func (r *rig) serve(server *http.Server, how way) (post func(size int) int) {
	server.Handler = r.h
	send := r.connect(server, how)
	return func(size int) int { return send("POST", triggerPath, padded(laterItem, size), size) }
}

// connect starts a real server, and returns a function that sends it a request.
func (r *rig) connect(server *http.Server, how way) (send func(method, path string, body io.Reader, size int) int) {
	var network pipenet.Network
	protocols := new(http.Protocols)
	protocols.SetHTTP1(how.protocol == 1)
	protocols.SetUnencryptedHTTP2(how.protocol == 2)
	server.Protocols = protocols
	go server.Serve(network.Listen("server:80"))
	dial := network.Dialer("client")
	var dialed atomic.Bool
	transport := &http.Transport{Protocols: protocols, DialContext: func(ctx context.Context, _, to string) (net.Conn, error) {
		if dialed.Swap(true) && how.protocol == 2 {
			r.t.Error("a second connection")
		}
		return dial(ctx, to)
	}}
	r.t.Cleanup(func() {
		transport.CloseIdleConnections()
		_ = server.Close()
	})
	return func(method, path string, body io.Reader, size int) int {
		req, err := http.NewRequest(method, "http://server"+path, io.MultiReader(body))
		if err != nil {
			r.t.Error(err)
			return 0
		}
		req.Header.Set("Content-Type", "application/json")
		if how.announced {
			req.ContentLength = int64(size)
		}
		answer, err := transport.RoundTrip(req)
		if err != nil {
			r.t.Error(err)
			return 0
		}
		defer answer.Body.Close()
		return answer.StatusCode
	}
}

func TestStreamsOfOneConnection(t *testing.T) {
	for _, how := range []way{http2, unannouncedHTTP2} {
		withJob(t, func(t *testing.T, r *rig) {
			const places, streams = waitingRoomSize / megabyte, 60
			post := r.serve(&http.Server{}, how)
			equal(t, "first request", post(100), http.StatusAccepted)
			release := r.holdTurns()
			var calls sync.WaitGroup
			var accepted, refused atomic.Int64
			for range streams {
				calls.Go(func() {
					switch post(megabyte) {
					case http.StatusAccepted:
						accepted.Add(1)
					case http.StatusServiceUnavailable:
						refused.Add(1)
					}
				})
			}
			synctest.Wait()
			equal(t, "answers before the turns", [2]int64{accepted.Load(), refused.Load()}, [2]int64{0, streams - places})
			equal(t, "a small request beside them", post(100<<10), http.StatusAccepted)
			release()
			calls.Wait()
			equal(t, "accepted", accepted.Load(), places)
		})
	}
}

func TestWaitDoesNotUseUpTheReadTimeout(t *testing.T) {
	for _, how := range ways {
		withJob(t, func(t *testing.T, r *rig) {
			post := r.serve(&http.Server{ReadTimeout: 5 * time.Second}, how)
			release := r.holdTurns()
			status := make(chan int, 1)
			go func() { status <- post(megabyte) }()
			r.pass(time.Minute)
			release()
			equal(t, "status", <-status, http.StatusAccepted)
		})
	}
}

// A countingReader lets a test see how much a handler has read, while the handler may go on.
type countingReader struct {
	from io.Reader
	read atomic.Int64
}

func (r *countingReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	r.read.Add(int64(n))
	return n, err
}

// The body that Authorize may read again must not stay in memory while the caller waits for the execution.
func TestWaitingCallerKeepsNoBody(t *testing.T) {
	withJob(t, func(t *testing.T, r *rig) {
		var seen *http.Request
		r = r.as(func(req *http.Request, _ Access) (string, error) {
			seen = req
			return "ann", nil
		})
		wantStatus(t, "in the wait", 0, r.upload(http2, "POST", triggerPath+"?wait=1m", padded(laterItem, megabyte), megabyte))
		equal(t, "has dropped its body", seen.Body == http.NoBody, true)
		equal(t, "turns", len(r.h.largeBodies), 0)
	})
}
