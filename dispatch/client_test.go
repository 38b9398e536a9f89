package dispatch

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/pipenet"
)

// hop is what one server of a chain of redirects saw.
type hop struct {
	method string
	header http.Header
	body   string
}

// recordHop serves the last hop.
func recordHop(seen *[]hop) http.HandlerFunc {
	return func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		*seen = append(*seen, hop{r.Method, r.Header, string(body)})
	}
}

func secretHook(url string) *Webhook {
	return &Webhook{URL: url, FollowRedirects: 3, SecretHeaders: map[string]string{"X-Api-Key": "k", "Cookie": "c=1"},
		Headers: map[string]string{"X-Tenant": "a"}, Bearer: "tok", Secrets: []string{vectorSecret}}
}

func TestRedirectsAreNotFollowedByDefault(t *testing.T) {
	server := httptest.NewServer(http.RedirectHandler("https://u:p@elsewhere/x?token=secret", http.StatusPermanentRedirect))
	defer server.Close()
	r := sendWith(t, Config{}, &Webhook{URL: server.URL})
	if r.Outcome != Failed || !r.Permanent || r.HTTPStatus != 308 || !strings.Contains(r.Error, "https://elsewhere, which is not followed") ||
		strings.Contains(r.Error, "secret") || strings.Contains(r.Error, "u:p") {
		t.Errorf("%+v", r)
	}
	// The host's client is not asked either.
	host := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { t.Error("asked"); return nil }}
	if r := sendWith(t, Config{Client: host}, &Webhook{URL: server.URL}); r.HTTPStatus != 308 {
		t.Errorf("%+v", r)
	}
}

func TestRedirectOnTheSameHost(t *testing.T) {
	var seen []hop
	mux := http.NewServeMux()
	mux.Handle("/a", http.RedirectHandler("/b", http.StatusTemporaryRedirect))
	mux.Handle("/b", http.RedirectHandler("/c", http.StatusPermanentRedirect))
	mux.Handle("/c", recordHop(&seen))
	server := httptest.NewServer(mux)
	defer server.Close()
	r := sendWith(t, Config{}, secretHook(server.URL+"/a"))
	if r.Outcome != Succeeded || len(seen) != 1 {
		t.Fatalf("%+v", r)
	}
	h := seen[0]
	if h.method != "POST" || h.body != `{"a":1}` || h.header.Get("X-Api-Key") != "k" || h.header.Get("Authorization") != "Bearer tok" ||
		h.header.Get("Webhook-Signature") == "" || h.header.Get("Referer") != "" {
		t.Errorf("%+v", h)
	}
	hook := secretHook(server.URL + "/a")
	hook.FollowRedirects = 1
	if r := sendWith(t, Config{}, hook); r.Outcome != Failed || r.HTTPStatus != 308 || !r.Permanent {
		t.Errorf("one too many: %+v", r)
	}
	hook.FollowRedirects, hook.SuccessCodes = 3, []int{307}
	if r := sendWith(t, Config{}, hook); r.Outcome != Succeeded || r.HTTPStatus != 307 {
		t.Errorf("a redirect that is the success: %+v", r)
	}
}

// Once the request has left the origin, no secret goes along, not even back.
func TestRedirectToAnotherHost(t *testing.T) {
	var seen []hop
	var home *httptest.Server
	away := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		recordHop(&seen)(w, r)
		http.Redirect(w, r, home.URL+"/back", http.StatusTemporaryRedirect)
	}))
	defer away.Close()
	mux := http.NewServeMux()
	mux.HandleFunc("/start", func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, away.URL+"/?q=1", http.StatusTemporaryRedirect)
	})
	mux.Handle("/back", recordHop(&seen))
	home = httptest.NewServer(mux)
	defer home.Close()
	r := sendWith(t, Config{}, secretHook(home.URL+"/start?token=x"))
	if r.Outcome != Succeeded || len(seen) != 2 {
		t.Fatalf("%+v, %d hops", r, len(seen))
	}
	for i, h := range seen {
		for _, name := range []string{"X-Api-Key", "Cookie", "Authorization", "Webhook-Signature", "Referer"} {
			if h.header.Get(name) != "" {
				t.Errorf("hop %d got %s", i, name)
			}
		}
		if h.header.Get("X-Tenant") != "a" || h.header.Get("Webhook-Id") != "exec1" || h.body != `{"a":1}` {
			t.Errorf("hop %d: %+v", i, h)
		}
	}
}

func TestRedirectThatLosesThePayload(t *testing.T) {
	var seen []hop
	for _, code := range []int{301, 302, 303} {
		mux := http.NewServeMux()
		mux.Handle("/a", http.RedirectHandler("/b", code))
		mux.Handle("/b", recordHop(&seen))
		server := httptest.NewServer(mux)
		r := sendWith(t, Config{}, secretHook(server.URL+"/a"))
		if r.Outcome != Failed || !r.Permanent || r.HTTPStatus != code || len(seen) != 0 || !strings.Contains(r.Error, "drop the method") {
			t.Errorf("%d, POST: %+v", code, r)
		}
		hook := secretHook(server.URL + "/a")
		hook.Method = "GET"
		if r := sendWith(t, Config{}, hook); r.Outcome != Succeeded || len(seen) != 1 {
			t.Errorf("%d, GET: %+v", code, r)
		}
		seen = nil
		server.Close()
	}
}

func TestRedirectFromHTTPSToHTTP(t *testing.T) {
	var seen []hop
	plain := httptest.NewServer(recordHop(&seen))
	defer plain.Close()
	secure := httptest.NewTLSServer(http.RedirectHandler(plain.URL, http.StatusTemporaryRedirect))
	defer secure.Close()
	r := sendWith(t, Config{Client: secure.Client()}, secretHook(secure.URL))
	if r.Outcome != Failed || !r.Permanent || len(seen) != 0 || !strings.Contains(r.Error, "from https to http") {
		t.Errorf("%+v", r)
	}
}

func TestTransportLimits(t *testing.T) {
	tr := newTransport(true)
	if tr.TLSClientConfig.MinVersion != tls.VersionTLS12 || tr.TLSClientConfig.InsecureSkipVerify || tr.MaxResponseHeaderBytes == 0 ||
		tr.MaxIdleConns == 0 || tr.MaxIdleConnsPerHost == 0 || tr.MaxConnsPerHost == 0 || tr.IdleConnTimeout == 0 || tr.TLSHandshakeTimeout == 0 {
		t.Errorf("%+v", tr)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Big", strings.Repeat("x", 80<<10))
	}))
	defer server.Close()
	if r := sendWith(t, Config{}, &Webhook{URL: server.URL}); r.Outcome != Failed || !strings.Contains(r.Error, "header") {
		t.Errorf("big header: %+v", r)
	}
	tlsServer := httptest.NewTLSServer(http.NotFoundHandler())
	defer tlsServer.Close()
	if r := sendWith(t, Config{}, &Webhook{URL: tlsServer.URL}); r.Outcome != Failed || r.Permanent || !strings.Contains(r.Error, "certificate") {
		t.Errorf("unknown certificate: %+v", r)
	}
}

// slowDials is a program's transport for HTTP/2, and a receiver that refuses each request. After a number of
// quick dials, each takes an hour. net/http goes on with a dial although its request has ended.
type slowDials struct {
	client        *http.Client
	dialing, open atomic.Int32
}

func newSlowDials(t *testing.T, quick int32) *slowDials {
	transport := &http.Transport{Protocols: new(http.Protocols)}
	s := &slowDials{client: &http.Client{Transport: transport}}
	var network pipenet.Network
	ln := network.Listen("receiver")
	t.Cleanup(func() { network.Drop("receiver") })
	t.Cleanup(transport.CloseIdleConnections)
	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			s.open.Add(1)
			go func() {
				defer s.open.Add(-1)
				resetStreams(conn, refusedStream, new(atomic.Int32))
			}()
		}
	}()
	var dials atomic.Int32
	transport.Protocols.SetUnencryptedHTTP2(true)
	transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		s.dialing.Add(1)
		defer s.dialing.Add(-1)
		if dials.Add(1) > quick {
			select {
			case <-time.After(time.Hour):
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		return network.Dialer("sender")(ctx, "receiver")
	}
	return s
}

// timeOut returns a Dispatcher whose attempts, one for each value, have all timed out during a dial.
func (s *slowDials) timeOut(t *testing.T, atMostOnce ...bool) *Dispatcher {
	results := make(chan Result, 1)
	d := New(Config{Client: s.client, Report: func(r Result) { results <- r }})
	t.Cleanup(d.Close)
	for i, once := range atMostOnce {
		a := attempt(strconv.Itoa(i), "")
		a.Webhook = &Webhook{URL: "http://receiver"}
		a.AtMostOnce = once
		a.Timeout = 10 * time.Second
		d.Assign([]*Attempt{a})
		if r := <-results; r.Outcome != TimedOut || int(s.dialing.Load()) <= i {
			t.Fatalf("%d dials: %+v", s.dialing.Load(), r)
		}
	}
	return d
}

// The second request of an attempt and one with AtMostOnce each use a copy of the program's transport, which
// the program cannot reach.
func TestCopiesLeaveNoConnection(t *testing.T) {
	for name, end := range map[string]func(*Dispatcher){
		"the dials end": func(*Dispatcher) { time.Sleep(time.Hour) },
		"Close":         (*Dispatcher).Close,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSlowDials(t, 1)
				d := s.timeOut(t, false, true)
				s.client.CloseIdleConnections()
				end(d)
				synctest.Wait()
				if s.dialing.Load() != 0 || s.open.Load() != 0 {
					t.Errorf("%d dials and %d connections are left", s.dialing.Load(), s.open.Load())
				}
			})
		})
	}
}

func TestCloseLeavesTheTransportOfTheProgramAlone(t *testing.T) {
	for _, atMostOnce := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := newSlowDials(t, 0)
			if atMostOnce { // a wrapped transport cannot be copied, so it serves these attempts, too
				s.client.Transport = wrapped{transportOf(s.client)}
			}
			s.timeOut(t, atMostOnce).Close()
			synctest.Wait()
			if s.dialing.Load() != 1 {
				t.Errorf("at most once %v: %d dials go on", atMostOnce, s.dialing.Load())
			}
		})
	}
}

func TestCloseClosesTheConnectionsOfItsOwnClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, receiver := net.Pipe()
		defer receiver.Close()
		var closed atomic.Bool
		go func() {
			requests := bufio.NewReader(receiver)
			_, _ = http.ReadRequest(requests)
			_, _ = io.WriteString(receiver, "HTTP/1.1 204 No Content\r\n\r\n")
			_, _ = io.Copy(io.Discard, requests)
			closed.Store(true)
		}()
		results := make(chan Result, 1)
		d := New(Config{Report: func(r Result) { results <- r }})
		d.ownTransport.DialContext = func(context.Context, string, string) (net.Conn, error) { return conn, nil }
		a := attempt("test", "")
		a.Webhook = &Webhook{URL: "http://receiver"}
		d.Assign([]*Attempt{a})
		r := <-results
		synctest.Wait()
		wasKept := !closed.Load()
		d.Close()
		synctest.Wait()
		if r.Outcome != Succeeded || !wasKept || !closed.Load() {
			t.Errorf("kept before Close: %v, closed after it: %v; %+v", wasKept, closed.Load(), r)
		}
	})
}

func TestOnlyAtMostOnceGivesUpHTTP2(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.EnableHTTP2 = true
	server.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	server.StartTLS()
	defer server.Close()
	d := New(Config{Client: server.Client(), Report: func(Result) {}})
	defer d.Close()
	for want, client := range map[int]*http.Client{1: d.atMostOnceClient(), 2: d.resendClient()} {
		resp, err := client.Get(server.URL)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if resp.ProtoMajor != want {
			t.Errorf("%s, want HTTP/%d", resp.Proto, want)
		}
	}
}

// The short idle timeout of a copy does not apply to a connection that waits for an answer.
func TestCopyWaitsForASlowAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var network pipenet.Network
		var onlyHTTP2 http.Protocols
		onlyHTTP2.SetUnencryptedHTTP2(true)
		slow := func(http.ResponseWriter, *http.Request) { time.Sleep(time.Minute) }
		server := &http.Server{Protocols: &onlyHTTP2, Handler: http.HandlerFunc(slow)}
		ln := network.Listen("receiver")
		go func() { _ = server.Serve(ln) }()
		defer server.Close()
		dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
			return network.Dialer("sender")(ctx, "receiver")
		}
		resp, err := unpooledClient(&http.Client{Transport: &http.Transport{Protocols: &onlyHTTP2, DialContext: dial}}).Get("http://receiver")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if resp.ProtoMajor != 2 || resp.StatusCode != http.StatusOK {
			t.Errorf("%s %s", resp.Proto, resp.Status)
		}
	})
}
