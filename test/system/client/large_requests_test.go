package client

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/chronoshttp"
	"github.com/chronos-go/chronos/internal/pipenet"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// heldBody is a body that ends only after a signal.
type heldBody struct {
	io.ReadCloser
	ends <-chan struct{}
}

func (b heldBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF {
		<-b.ends
	}
	return n, err
}

func TestCrowdOfLargeItemsGetsThroughHTTP2(t *testing.T) {
	const items = 24
	for _, noRepeat := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := must(rig.New(t, chronos.Options{InMemory: true, Logger: slog.New(slog.DiscardHandler)}))
			defer s.Close()
			equal(t, "Handle", s.Handle("work", func(context.Context, chronos.Execution) error { return nil }), nil)
			must(s.Put(t.Context(), chronos.Job{ID: "import", Handler: "work"}))
			h := must(chronoshttp.New(chronoshttp.Config{
				Scheduler: s, Authorize: func(*http.Request, chronoshttp.Access) (string, error) { return "client", nil },
			}))
			// No body ends before the first answer, which is therefore a refusal.
			refused, noteRefusal := context.WithCancel(t.Context())
			defer noteRefusal()
			protocols := new(http.Protocols)
			protocols.SetUnencryptedHTTP2(true)
			server := &http.Server{Protocols: protocols, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				r.Body = heldBody{r.Body, refused.Done()}
				h.ServeHTTP(w, r)
				noteRefusal()
			})}
			var network pipenet.Network
			go server.Serve(network.Listen("server:80"))
			defer server.Close()
			transport := &http.Transport{Protocols: protocols, DialContext: func(ctx context.Context, _, to string) (net.Conn, error) {
				return network.Dialer("client")(ctx, to)
			}}
			defer transport.CloseIdleConnections()
			c := must(chronosclient.New(chronosclient.Config{URL: "http://server", HTTPClient: &http.Client{Transport: transport}, NoRepeat: noRepeat}))

			request := chronosclient.TriggerRequest{Payload: bytes.Repeat([]byte("x"), 1_000_000), At: time.Now().Add(time.Hour)}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var senders sync.WaitGroup
			for range items {
				senders.Go(func() {
					if _, err := c.Trigger(ctx, "import", request); err != nil {
						t.Error(err)
					}
				})
			}
			senders.Wait()
			equal(t, "stored items", must(s.Get(t.Context(), "import")).State.Triggers, items)
		})
	}
}
