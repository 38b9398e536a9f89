package client

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testnginx"
)

const nginxConfig = `
upstream nodes { server %s max_fails=0; server %s max_fails=0; }
server {
	listen ADDR %s;
	location / { proxy_pass http://nodes; proxy_next_upstream error timeout %s; proxy_set_header X-Protocol $server_protocol; }
}`

// By default, nginx repeats PUT and DELETE, and leaves a POST to the client. With non_idempotent, it repeats all. The
// client then repeats nothing, which proves that nginx has.
func TestThroughNginx(t *testing.T) {
	for protocol, listen := range map[string]string{"HTTP/1.1": "", "HTTP/2.0": "http2"} {
		for name, repeats := range map[string]string{"default": "", "all": "non_idempotent"} {
			t.Run(protocol+"/"+name, func(t *testing.T) {
				s := must(chronos.New(chronos.Options{InMemory: true, Logger: rig.Quiet}))
				defer s.Close()
				b, _ := newBalancer(t)
				b.add("one", s)
				nodes := &upstream{t: t, api: b.next(), protocol: protocol}
				addr := testnginx.Start(t, fmt.Sprintf(nginxConfig, nodes.listen(), nodes.listen(), listen, repeats))

				transport := &http.Transport{Protocols: new(http.Protocols)}
				transport.Protocols.SetHTTP1(listen == "")
				transport.Protocols.SetUnencryptedHTTP2(listen != "")
				c := must(chronosclient.New(chronosclient.Config{URL: "http://" + addr, HTTPClient: &http.Client{Transport: transport}, NoRepeat: repeats != ""}))
				// The client learns the time here. Otherwise the first fault would meet a write that the node refuses.
				rig.WantError(t, errOf(c.Get(t.Context(), "none")), chronosclient.ErrNotFound)
				for name, test := range repeatedCalls {
					t.Run(name, func(t *testing.T) { test(proxied{t, t.Context(), s, c, name, nodes.failNextWrite}) })
				}

				must(s.Put(t.Context(), chronos.Job{ID: "first", Handler: "h"}))
				for _, size := range []int{1, 100_000} { // the first write of a client
					fresh := must(chronosclient.New(chronosclient.Config{URL: "http://" + addr, HTTPClient: &http.Client{Transport: transport}, NoRepeat: true}))
					must(fresh.Trigger(t.Context(), "first", request{Payload: make([]byte, size), At: time.Now().Add(time.Hour)}))
				}
				equal(t, "items of new clients", must(s.Get(t.Context(), "first")).State.Triggers, 2)
			})
		}
	}
}

// upstream serves one scheduler at several addresses.
type upstream struct {
	t        *testing.T
	api      http.Handler
	protocol string // between the client and nginx
	fault    atomic.Pointer[func(*http.Request)]
}

func (u *upstream) listen() string {
	server := httptest.NewServer(u)
	u.t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func (u *upstream) failNextWrite(served bool, meanwhile func()) {
	fault := func(r *http.Request) {
		if served {
			u.api.ServeHTTP(httptest.NewRecorder(), r)
		}
		meanwhile()
	}
	u.fault.Store(&fault)
}

func (u *upstream) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	equal(u.t, "protocol", r.Header.Get("X-Protocol"), u.protocol)
	if r.Method != http.MethodGet {
		if fault := u.fault.Swap(nil); fault != nil {
			(*fault)(r)
			panic(http.ErrAbortHandler) // closes the connection
		}
	}
	u.api.ServeHTTP(w, r)
}
