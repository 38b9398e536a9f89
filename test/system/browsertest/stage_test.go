package browsertest

import (
	"bytes"
	"context"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

// A stage lets a real browser read services that live in virtual time. Their clock stands still while the browser looks,
// because they then wait for a channel from outside their bubble.
type stage struct {
	base  string
	calls chan func(*troubles.Service, http.Handler)
}

func newStage(t *testing.T) *stage {
	st := &stage{calls: make(chan func(*troubles.Service, http.Handler))}
	server := httptest.NewUnstartedServer(st)
	server.Config.BaseContext = func(net.Listener) context.Context { return t.Context() } // or Close waits for a request that no service answers
	server.Start()
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	st.base = server.URL + "/"
	return st
}

func (st *stage) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/api/v1/events" { // a stream would keep the service to itself
		w.Header().Set("Content-Type", "text/event-stream")
		_, _ = w.Write([]byte("event: beat\ndata: {}\n\n"))
		w.(http.Flusher).Flush()
		<-r.Context().Done()
		return
	}
	body, _ := io.ReadAll(r.Body) // the handler refuses a cut one
	answer := httptest.NewRecorder()
	done := make(chan struct{})
	call := func(_ *troubles.Service, h http.Handler) {
		defer close(done)
		copied := httptest.NewRequest(r.Method, r.RequestURI, bytes.NewReader(body))
		copied.Header["Content-Type"] = r.Header["Content-Type"]
		h.ServeHTTP(answer, copied)
	}
	select {
	case st.calls <- call:
		<-done
		maps.Copy(w.Header(), answer.Header())
		w.WriteHeader(answer.Code)
		_, _ = answer.Body.WriteTo(w)
	case <-r.Context().Done():
	}
}

// start puts a new service on the stage until the test ends. It returns a function that runs a step in its virtual time.
func (st *stage) start(t *testing.T) (play func(step func(*troubles.Service))) {
	ended := make(chan struct{})
	over := t.Context().Done()
	t.Cleanup(func() { <-ended })
	go func() {
		defer close(ended)
		options := chronos.Options{Node: "node-1", Release: "v1"}
		troubles.Play(t, options, func(s *troubles.Service) {
			anybody := func(*http.Request, chronoshttp.Access) (string, error) { return "ann", nil }
			h, err := chronoshttp.New(chronoshttp.Config{Scheduler: s.Scheduler, Logger: quiet, Authorize: anybody})
			s.Must(err)
			for {
				select {
				case call := <-st.calls:
					call(s, h)
				case <-over:
					return
				}
			}
		})
	}()
	return func(step func(*troubles.Service)) {
		done := make(chan struct{})
		st.calls <- func(s *troubles.Service, _ http.Handler) {
			step(s)
			close(done)
		}
		select {
		case <-done:
		case <-ended:
			t.FailNow()
		}
	}
}
