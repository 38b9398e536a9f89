package dispatch

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A response that breaks off is not a success, also where it is longer than what is kept
// of it. One that does not end is judged by its status.
func TestBrokenResponses(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/endless" {
			for {
				if _, err := w.Write(make([]byte, 4096)); err != nil {
					return
				}
			}
		}
		status, _ := strconv.Atoi(r.URL.Query().Get("status"))
		size, _ := strconv.Atoi(r.URL.Query().Get("size"))
		if r.URL.Path == "/length" {
			w.Header().Set("Content-Length", "500000")
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, strings.Repeat("x", size))
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}))
	defer server.Close()
	for _, c := range []struct {
		path      string
		want      Outcome
		permanent bool
	}{
		{"/endless", Succeeded, false},
		{"/length?status=200&size=0", Failed, false},
		{"/length?status=200&size=4", Failed, false},
		{"/length?status=200&size=8", Failed, false},
		{"/length?status=200&size=300000", Failed, false},
		{"/chunked?status=201&size=4", Failed, false},
		{"/chunked?status=200&size=300000", Failed, false},
		{"/chunked?status=400&size=4", Failed, true},
		{"/chunked?status=500&size=4", Failed, false},
	} {
		r := sendWith(t, Config{MaxOutput: 8}, &Webhook{URL: server.URL + c.path})
		if r.Outcome != c.want || r.Permanent != c.permanent || !r.Truncated {
			t.Errorf("%s: %+v", c.path, r)
		}
		if broken := strings.Contains(r.Error, "broke off"); broken != (strings.Contains(c.path, "status=20")) {
			t.Errorf("%s: %q", c.path, r.Error)
		}
	}
}

// Beyond what is kept, a response has ten seconds to end.
func TestSlowRestOfAResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := pipeServer(t, func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			_, _ = io.WriteString(w, "more than is kept")
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		})
		d, rec := start(t, Config{Client: client, MaxOutput: 4})
		slow, short := attempt("slow", ""), attempt("short", "")
		slow.Webhook, short.Webhook = &Webhook{URL: "http://receiver"}, &Webhook{URL: "http://receiver"}
		slow.Timeout, short.Timeout = time.Minute, 3*time.Second
		d.Assign([]*Attempt{slow, short})
		time.Sleep(time.Hour)
		for _, r := range rec.all() {
			want, took := Succeeded, discardTime
			if r.ID == "short" {
				want, took = TimedOut, short.Timeout
			}
			if r.Outcome != want || r.Ended.Sub(r.Started) != took || string(r.Output) != "more" || !r.Truncated {
				t.Errorf("%s after %v: %+v", r.ID, r.Ended.Sub(r.Started), r)
			}
		}
	})
}

// forgetful serves HTTP and closes each connection as soon as the request after the
// first has come in, as a receiver does whose keep-alive timeout has just run out.
func forgetful(t *testing.T) (url string, requests *atomic.Int32) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	requests = new(atomic.Int32)
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				in := bufio.NewReader(conn)
				for first := true; ; first = false {
					req, err := http.ReadRequest(in)
					if err != nil {
						return
					}
					_, _ = io.Copy(io.Discard, req.Body)
					requests.Add(1)
					if !first {
						return
					}
					_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
				}
			}()
		}
	}()
	return "http://" + ln.Addr().String(), requests
}

func TestClosedConnection(t *testing.T) {
	const sent = 10
	for _, c := range []struct {
		name string
		hook Webhook
		once bool
	}{
		{"at least once", Webhook{}, false},
		{"at least once, with a key", Webhook{Headers: map[string]string{"Idempotency-Key": "k"}}, false},
		{"at most once", Webhook{}, true},
		{"at most once, GET", Webhook{Method: http.MethodGet}, true},
		{"at most once, with a key", Webhook{Headers: map[string]string{"Idempotency-Key": "k"}}, true},
	} {
		for _, client := range []*http.Client{nil, {}, {Transport: &http.Transport{}}} { // the last two are a host's
			url, requests := forgetful(t)
			results := make(chan Result, 1)
			d := New(Config{Client: client, Report: func(r Result) { results <- r }})
			for i := range sent {
				a := attempt(strconv.Itoa(i), "")
				hook := c.hook
				hook.URL = url
				a.Webhook, a.Payload, a.AtMostOnce = &hook, []byte("{}"), c.once
				d.Assign([]*Attempt{a})
				if r := <-results; r.Outcome != Succeeded {
					t.Errorf("%s: %+v", c.name, r)
				}
			}
			d.Close()
			if n := int(requests.Load()); c.once && n != sent {
				t.Errorf("%s: %d requests for %d attempts", c.name, n, sent)
			} else if !c.once && n == sent {
				t.Errorf("%s: no connection was closed under a request", c.name)
			}
			if client != nil {
				client.CloseIdleConnections()
			}
		}
	}
}

// A request that waits for a connection is signed when it has one.
func TestSignedWhenSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var verified atomic.Int32
		client := pipeServer(t, func(_ http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			if err := Verify(vectorSecret, r.Header, body, time.Now(), time.Second); err != nil {
				t.Error(err)
			} else {
				verified.Add(1)
			}
			time.Sleep(time.Minute)
		})
		client.Transport.(*http.Transport).MaxConnsPerHost = 1
		d, rec := start(t, Config{Client: client})
		for i := range 3 {
			a := attempt(strconv.Itoa(i), "")
			a.Webhook, a.Payload, a.Timeout = &Webhook{URL: "http://receiver", Secrets: []string{vectorSecret}}, []byte("{}"), time.Hour
			d.Assign([]*Attempt{a})
		}
		time.Sleep(time.Hour)
		if n := len(rec.all()); n != 3 || verified.Load() != 3 {
			t.Errorf("%d results, %d verified", n, verified.Load())
		}
	})
}

func TestRetryCodes(t *testing.T) {
	for status, retried := range map[int]bool{404: true, 409: true, 400: false, 503: true} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		r := sendWith(t, Config{}, &Webhook{URL: server.URL, RetryCodes: []int{404, 409, 423}})
		server.Close()
		if r.Outcome != Failed || r.Permanent == retried {
			t.Errorf("%d: %+v", status, r)
		}
	}
}

// silent is a connection that swallows everything once it is told to, as one does whose
// other end has vanished.
type silent struct {
	net.Conn
	gone *atomic.Bool
}

func (c silent) Write(b []byte) (int, error) {
	if c.gone.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// A connection of HTTP/2 that has died fails its requests within half a minute, and the
// next ones use another.
func TestDeadHTTP2Connection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conns := make(chan net.Conn, 10)
		var protocols http.Protocols
		protocols.SetUnencryptedHTTP2(true)
		server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), Protocols: &protocols}
		go func() { _ = server.Serve(&pipeListener{conns: conns, closed: make(chan struct{})}) }()
		gone := make([]atomic.Bool, 10)
		dialed := 0
		transport := newTransport(false)
		transport.Protocols = &protocols
		transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
			ours, theirs := net.Pipe()
			conns <- theirs
			dialed++
			return silent{ours, &gone[dialed-1]}, nil
		}
		d, rec := start(t, Config{Client: &http.Client{Transport: transport}})
		send := func(id string) Result {
			a := attempt(id, "")
			a.Webhook, a.Timeout = &Webhook{URL: "http://receiver"}, time.Hour
			d.Assign([]*Attempt{a})
			time.Sleep(time.Minute)
			all := rec.all()
			if len(all) == 0 || all[len(all)-1].ID != id {
				t.Fatalf("%s has not ended: %+v", id, all)
			}
			return all[len(all)-1]
		}
		if r := send("first"); r.Outcome != Succeeded {
			t.Errorf("%+v", r)
		}
		gone[0].Store(true)
		if r := send("second"); r.Outcome != Failed || r.Permanent {
			t.Errorf("%+v", r)
		}
		if r := send("third"); r.Outcome != Succeeded || dialed != 2 {
			t.Errorf("%d connections: %+v", dialed, r)
		}
		transport.CloseIdleConnections()
		_ = server.Close()
	})
}

// An https URL for a server without TLS gets an error that says so, with and without redirects.
func TestSchemeMismatch(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	for _, redirects := range []int{0, 1} {
		r := sendWith(t, Config{}, &Webhook{URL: "https://" + server.Listener.Addr().String(), FollowRedirects: redirects})
		if r.Outcome != Failed || !strings.Contains(r.Error, http.ErrSchemeMismatch.Error()) {
			t.Errorf("with %d redirects: %+v", redirects, r)
		}
	}
}

// Webhooks use the cookie jar of the program's client.
func TestClientCookies(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Set-Cookie", "visit=2")
		_, _ = io.WriteString(w, r.Header.Get("Cookie"))
	}))
	defer server.Close()
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	client := server.Client()
	client.Jar = jar
	for _, want := range []string{"", "visit=2"} {
		if r := sendWith(t, Config{Client: client}, &Webhook{URL: server.URL}); string(r.Output) != want {
			t.Errorf("the receiver got the cookie %q, want %q", r.Output, want)
		}
	}
}
