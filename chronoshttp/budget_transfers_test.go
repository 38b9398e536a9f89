package chronoshttp

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
)

// An unreadAnswer is the ResponseWriter of a caller who reads nothing until read is called.
type unreadAnswer struct {
	*httptest.ResponseRecorder
	reading chan struct{}
}

func (w unreadAnswer) Write(p []byte) (int, error) {
	<-w.reading
	return w.ResponseRecorder.Write(p)
}

// read reports whether the answer is complete.
func (w unreadAnswer) read() bool {
	close(w.reading)
	synctest.Wait()
	return strings.HasSuffix(w.Body.String(), "}")
}

func (r *rig) leaveUnread(method, path, body string) unreadAnswer {
	w := unreadAnswer{httptest.NewRecorder(), make(chan struct{})}
	req := httptest.NewRequest(method, path, strings.NewReader(body))
	req.Header.Set("Content-Type", "application/json")
	go r.h.ServeHTTP(timedWriter{w}, req)
	r.pass(100 * time.Millisecond)
	return w
}

var laterList = listOf(laterItem, 100)

func TestUnreadAnswersKeepNoTurn(t *testing.T) {
	withJob(t, func(t *testing.T, r *rig) {
		for _, content := range []string{laterList, "?"} {
			w := r.leaveUnread("POST", triggerPath+"-all", strings.Repeat(" ", megabyte)+content)
			turns, parked := r.usage()
			r.pass(time.Hour)
			equal(t, "the answer is complete", w.read(), true)
			equal(t, "turns", turns, 0)
			if content == laterList {
				equal(t, "parked bytes", parked, int64(w.Body.Len()))
			}
		}
	})
}

func TestUnreadAnswersGiveWayWhenMemoryIsShort(t *testing.T) {
	withJob(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "b", Payload: []byte(strings.Repeat("x", 50<<10))})
		defer r.park(parkingSize, 50<<10).release()
		prompt := r.leaveUnread("POST", triggerPath+"-all", laterList)
		r.wantUsage("while an answer cannot be parked", 1, parkingSize)
		equal(t, "a prompt caller has its answer", prompt.read(), true)

		stalled := r.leaveUnread("POST", triggerPath+"-all", listOf(laterItem, 130))
		page := r.leaveUnread("GET", base+"/jobs/b", "")
		r.pass(stall + patience)
		turns, parked := r.usage()
		equal(t, "turns", turns, 0)
		equal(t, "the answer to a GET counts", parked > parkingSize, true)
		r.get(base + "/jobs/b").want(http.StatusOK)
		r.wantUsage("after a further answer", 0, parkingSize)
		equal(t, "stalled callers have their answers", stalled.read() || page.read(), false)
	})
}

func TestWaitingListsAreCounted(t *testing.T) {
	withJob(t, func(t *testing.T, r *rig) {
		wait := func() *upload {
			u := r.upload(http1, "POST", triggerPath+"-all?wait=10s", strings.NewReader(laterList), len(laterList))
			r.pass(time.Second)
			return u
		}
		first := wait()
		r.wantUsage("in the wait", 0, 100*executionSize)
		defer r.park(parkingSize, 100*executionSize).release()
		second := wait()
		r.wantUsage("when nothing can be parked", 0, parkingSize+100*executionSize)
		wantStatus(t, "in the wait", 0, first)
		wantStatus(t, "without room to wait", http.StatusAccepted, second)
		r.pass(10 * time.Second)
		wantStatus(t, "after the wait", http.StatusAccepted, first, second)
	})
}
