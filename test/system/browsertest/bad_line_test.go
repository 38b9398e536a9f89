package browsertest

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
)

// A badLine is a browser, a scheduler, and between them a network that a test can disturb.
type badLine struct {
	*browser
	s       *single
	base    string
	fault   atomic.Pointer[fault]
	refuses atomic.Pointer[func(chronoshttp.Access) bool]
}

// A fault handles the requests whose method and address contain a text.
type fault struct {
	text  string
	serve func(w http.ResponseWriter, r *http.Request, next http.Handler)
}

func newBadLine(t *testing.T, handlers map[string]chronos.Handler) *badLine {
	l := &badLine{browser: newBrowser(t), s: newSingle(t, chronos.Options{}, handlers)}
	h, err := chronoshttp.New(chronoshttp.Config{Scheduler: l.s.Scheduler, Logger: quiet, AllowPayloads: true, Authorize: func(_ *http.Request, a chronoshttp.Access) (string, error) {
		if refuses := l.refuses.Load(); refuses != nil && (*refuses)(a) {
			return "", io.EOF
		}
		return "ann", nil
	}})
	l.s.must(err)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f := l.fault.Load()
		if f == nil || !strings.Contains(r.Method+" "+r.RequestURI, f.text) {
			h.ServeHTTP(w, r)
			return
		}
		body, _ := io.ReadAll(r.Body) // or the server does not notice that the browser has hung up
		r.Body = io.NopCloser(bytes.NewReader(body))
		f.serve(w, r, h)
	}))
	t.Cleanup(func() {
		l.mend()
		h.Close()
		server.CloseClientConnections()
		server.Close()
	})
	l.base = server.URL + "/"
	return l
}

func (l *badLine) mend() { l.fault.Store(nil) }

// hold keeps requests from the server. arrived waits for the first, and release lets all pass.
func (l *badLine) hold(text string) (arrived, release func()) {
	first, released := make(chan struct{}), make(chan struct{})
	note := sync.OnceFunc(func() { close(first) })
	l.fault.Store(&fault{text, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		note()
		select {
		case <-released:
			next.ServeHTTP(w, r)
		case <-r.Context().Done():
		}
	}})
	return func() { <-first }, func() { l.mend(); close(released) }
}

// cut lets requests take effect, and ends their answers halfway: the connection breaks, or it hangs.
func (l *badLine) cut(text string, hangs bool) {
	l.fault.Store(&fault{text, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		next.ServeHTTP(httptest.NewRecorder(), r)
		_, _ = io.WriteString(w, "{")
		w.(http.Flusher).Flush()
		if hangs {
			<-r.Context().Done()
		}
		panic(http.ErrAbortHandler)
	}})
}

// delay holds back the answers to requests for a while.
func (l *badLine) delay(text string, d time.Duration) {
	l.fault.Store(&fault{text, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		r.Header.Del("Chronos-Deadline") // with shortened limits, a busy machine would miss it
		answer := httptest.NewRecorder()
		next.ServeHTTP(answer, r)
		time.Sleep(d)
		w.WriteHeader(answer.Code)
		_, _ = answer.Body.WriteTo(w)
	}})
}

// loseAnswer presses a button, waits until the page admits that it knows nothing, and mends the line.
func (l *badLine) loseAnswer(request, button string) {
	l.t.Helper()
	l.cut(request, false)
	l.click(button)
	l.has(".wrong", "may have taken effect")
	l.mend()
}

// shorten changes the time limits of the open page, so that a test need not wait for them.
func (l *badLine) shorten(limits string) {
	l.t.Helper()
	l.run(chromedp.Evaluate[chromedp.Void]("import('./assets/contact.js').then((m) => { Object.assign(m.limits, "+limits+"); })", chromedp.EvalAwaitPromise))
}

// says waits for a message with a tone, and then removes all messages.
func (l *badLine) says(tone, text string) {
	l.t.Helper()
	l.has(".toast."+tone, text)
	eval[bool](l.browser, "document.getElementById('toasts').replaceChildren(), true")
}

func (l *badLine) job(id string) chronos.Job {
	l.t.Helper()
	j, err := l.s.Get(l.t.Context(), id)
	l.s.must(err)
	return j
}

func (l *badLine) wantPaused(id string, want bool) {
	l.t.Helper()
	if got := l.job(id).State.Paused; got != want {
		l.t.Errorf("%s is paused: %v, want %v", id, got, want)
	}
}
