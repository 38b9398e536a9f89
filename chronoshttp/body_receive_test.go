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

// holdTurns takes the turns and the shares of the two highest classes, as a crowd does that waits for the disk.
func (r *rig) holdTurns() (release func()) {
	free := r.takeTurns()
	return func() {
		free()
		r.pass(time.Second)
	}
}

func (r *rig) takeTurns() (free func()) {
	var crowd []*claim
	for _, weight := range []int64{megabyte, 2 * megabyte} {
		for range turnsOf(classOf(weight)) {
			c := &claim{budget: &r.h.budget}
			equal(r.t, "a turn is free", c.takeFreeTurn(weight), true)
			crowd = append(crowd, c)
		}
		crowd = append(crowd, r.park(classShare, weight))
	}
	return func() {
		for _, c := range crowd {
			c.release()
		}
	}
}

// park parks size bytes, as requests of a weight do that wait for a turn.
func (r *rig) park(size, weight int64) *claim {
	c := &claim{budget: &r.h.budget}
	defer c.lock()()
	c.parkAnyway(size, classOf(weight))
	return c
}

// usage returns the turns that are taken, and the bytes that are parked.
func (r *rig) usage() (turns int, parked int64) {
	b := &r.h.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range b.classes {
		turns += b.classes[i].turns
		parked += b.classes[i].parked
	}
	equal(r.t, "the sum of parked bytes", b.parked, parked)
	return turns, parked
}

func (r *rig) wantUsage(when string, turns int, parked int64) {
	r.t.Helper()
	synctest.Wait()
	gotTurns, gotParked := r.usage()
	equal(r.t, "turns "+when, gotTurns, turns)
	equal(r.t, "parked bytes "+when, gotParked, parked)
}

func wantStatus(t *testing.T, what string, want int, uploads ...*upload) {
	t.Helper()
	for i, u := range uploads {
		if u.status() != want {
			t.Fatalf("%s: request %d has the status %d, want %d", what, i, u.status(), want)
		}
	}
}

// withJob is open with the job a. In the end, no request may have kept a turn or parked bytes.
func withJob(t *testing.T, test func(t *testing.T, r *rig)) {
	t.Helper()
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a"})
		test(t, r)
		r.wantUsage("in the end", 0, 0)
		equal(t, "transfers in the end", r.h.budget.transfers.Len(), 0)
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
				large := r.upload(how, rt.method, path, padded("?", 300<<10), 300<<10)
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

func TestWaitingBodiesStayInTheNetwork(t *testing.T) {
	for _, how := range []way{http1, chunked} {
		withJob(t, func(t *testing.T, r *rig) {
			release := r.holdTurns()
			var waiting []*upload
			var read int64
			for range 60 {
				u := r.uploadItem(how, megabyte)
				waiting = append(waiting, u)
				read += u.read.Load()
			}
			most := int64(len(waiting) * smallest)
			if !how.announced { // they pass through the lower classes
				most += 2 * classShare
			}
			if read > most {
				t.Errorf("%d bytes are in memory, want at most %d", read, most)
			}
			r.pass(time.Minute)
			for _, how := range ways {
				wantStatus(t, "a smaller body", http.StatusAccepted, r.uploadItem(how, 10<<10))
			}
			wantStatus(t, "one that says how large it is", http.StatusAccepted, r.uploadItem(http1, 200<<10))
			release()
			wantStatus(t, "after the wait", http.StatusAccepted, waiting...)
		})
	}
}

func TestFullParkingRefusesOnlyWhatCannotWait(t *testing.T) {
	for _, how := range []way{http2, unannouncedHTTP2} {
		withJob(t, func(t *testing.T, r *rig) {
			defer r.park(parkingSize-2*classShare-1, megabyte).release()
			release := r.holdTurns()
			last := r.uploadItem(how, defaultMaxTriggerBody) // any size fits while a byte is free
			equal(t, "bytes read of a waiting body", last.read.Load(), defaultMaxTriggerBody)
			unread := r.uploadItem(http1, megabyte)
			r.pass(time.Minute)
			wantStatus(t, "before their turns", 0, last, unread)

			refused := r.uploadItem(how, megabyte)
			wantStatus(t, "beyond the limit", http.StatusServiceUnavailable, refused)
			answer := refused.answer.Load()
			equal(t, "Retry-After", answer.Header().Get("Retry-After"), "1")
			equal(t, "has its code", strings.Contains(answer.Body.String(), `"code":"too-many-streams"`), true)
			wantStatus(t, "a body that can never succeed", http.StatusRequestEntityTooLarge, r.uploadItem(http2, defaultMaxTriggerBody+1))
			wantStatus(t, "a body of another class", http.StatusAccepted, r.uploadItem(how, 200<<10))
			release()
			wantStatus(t, "after the wait", http.StatusAccepted, last, unread)

			defer r.park(parkingSize, megabyte).release()
			wantStatus(t, "with a free turn", http.StatusAccepted, r.uploadItem(how, megabyte))
		})
	}
}

func TestCallerWhoLeavesPassesNoTurnOn(t *testing.T) {
	withJob(t, func(t *testing.T, r *rig) {
		release := r.holdTurns()
		for _, how := range ways {
			r.uploadItem(how, megabyte).cancel()
		}
		synctest.Wait()
		release()
	})
}

func TestStalledSendersBlockNobody(t *testing.T) {
	for _, how := range ways {
		withJob(t, func(t *testing.T, r *rig) {
			var stalled []*upload
			var senders []func(int)
			for range 100 {
				u, more := r.begin(how, megabyte, 100<<10)
				stalled, senders = append(stalled, u), append(senders, more)
			}
			beside := r.uploadItem(how, megabyte)
			r.pass(patience)
			wantStatus(t, "beside stalled senders", http.StatusAccepted, beside)
			r.pass(time.Minute)
			for _, more := range senders {
				more(megabyte)
			}
			r.pass(time.Second)
			wantStatus(t, "when they go on", http.StatusAccepted, stalled...)
		})
	}
}

func TestStalledSendersGiveWayWhenMemoryIsShort(t *testing.T) {
	for _, how := range ways {
		withJob(t, func(t *testing.T, r *rig) {
			const size, senders = 2 * megabyte, 30
			var stalled []*upload
			var goOn []func(int)
			for range senders {
				u, more := r.begin(how, size, size-1)
				stalled, goOn = append(stalled, u), append(goOn, more)
				r.pass(stall)
			}
			if turns, parked := r.usage(); turns > 0 || parked < parkingSize || parked > parkingSize+size+piece {
				t.Errorf("%d turns are taken, and %d bytes parked", turns, parked)
			}
			wantStatus(t, "beside them", http.StatusAccepted, r.uploadItem(how, size))
			for _, more := range goOn {
				more(1)
			}
			r.pass(time.Second)
			wantStatus(t, "those that have stalled longest", http.StatusServiceUnavailable, stalled[:senders-parkingSize/size]...)
			wantStatus(t, "the others", http.StatusAccepted, stalled[senders-parkingSize/size+2:]...)
		})
	}
}

func TestSlowSenderThatCannotParkKeepsItsTurn(t *testing.T) {
	withJob(t, func(t *testing.T, r *rig) {
		defer r.park(parkingSize, megabyte).release()
		slow, more := r.begin(http1, megabyte, 100<<10)
		stalled, rest := r.begin(http1, megabyte, 100<<10)
		for range 3 {
			r.pass(stall - time.Millisecond)
			more(piece)
		}
		r.wantUsage("after one has stalled", 1, parkingSize)
		more(megabyte)
		rest(megabyte)
		r.pass(time.Second)
		wantStatus(t, "a slow sender", http.StatusAccepted, slow)
		wantStatus(t, "a stalled one", http.StatusServiceUnavailable, stalled)
	})
}

func TestSlowSenderNeedsNoSecondTurnToSend(t *testing.T) {
	withJob(t, func(t *testing.T, r *rig) {
		defer r.park(classShare, megabyte).release()
		slow, more := r.begin(http1, megabyte, 100<<10)
		r.wantUsage("at first", 1, classShare)
		r.pass(patience)
		more(100 << 10)
		r.wantUsage("later", 0, classShare+224<<10)
		more(megabyte)
		r.pass(time.Second)
		wantStatus(t, "in the end", http.StatusAccepted, slow)
	})
}

func TestBodyThatAMiddlewareUnpacksCountsInFull(t *testing.T) {
	withJob(t, func(t *testing.T, r *rig) {
		release := r.holdTurns()
		u := r.upload(http1, "POST", triggerPath, padded(laterItem, 2*megabyte), 100)
		equal(t, "bytes read", u.read.Load() <= 256<<10, true)
		release()
		wantStatus(t, "after the wait", http.StatusAccepted, u)
	})
}

func TestBrokenUploadsKeepNothing(t *testing.T) {
	withJob(t, func(t *testing.T, r *rig) {
		for _, how := range ways {
			for _, size := range []int{100, 100 << 10, megabyte} {
				cut := io.MultiReader(padded(laterItem, size), iotest.ErrReader(io.ErrUnexpectedEOF))
				wantStatus(t, "cut off", http.StatusBadRequest, r.upload(how, "POST", triggerPath, cut, size+1))
			}
			wantStatus(t, "too large", http.StatusRequestEntityTooLarge, r.uploadItem(how, defaultMaxTriggerBody+1))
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
			const places, streams = (parkingSize - 2*classShare) / megabyte, 60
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
			waiting := streams - refused.Load()
			if accepted.Load() > 0 || waiting < places || waiting > places+1 {
				t.Errorf("before the turns, %d are accepted and %d wait, want 0 and %d", accepted.Load(), waiting, places)
			}
			equal(t, "a small request beside them", post(100<<10), http.StatusAccepted)
			release()
			calls.Wait()
			equal(t, "accepted", accepted.Load(), waiting)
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
		r.wantUsage("in the wait", 0, 0)
	})
}
