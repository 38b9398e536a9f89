package browsertest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
)

// TestPasswordInAddress opens the dashboard as http://user:password@host/.
func TestPasswordInAddress(t *testing.T) {
	b := newBrowser(t)
	s, err := chronos.New(chronos.Options{InMemory: true, Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if _, err := s.Put(t.Context(), chronos.Job{ID: "report", Handler: "h"}); err != nil {
		t.Fatal(err)
	}
	server := serve(t, s, func(r *http.Request, _ chronoshttp.Access) (string, error) {
		if user, password, _ := r.BasicAuth(); user != "ann" || password != "secret" {
			return "", chronoshttp.ErrUnauthenticated
		}
		return "ann", nil
	})
	b.open(strings.Replace(server.URL, "://", "://ann:secret@", 1)+"/ops/chronos/", "jobs")
	b.has("#list", "report")
	b.has("#who", "ann")
	b.has("#live", "live") // the stream of events, too
	b.button("Pause report")
	b.confirm()
	b.has("#list", "paused")
}

// TestManyJobs has 10,000 jobs, the last of which fails.
func TestManyJobs(t *testing.T) {
	b := newBrowser(t)
	s, err := chronos.New(chronos.Options{InMemory: true, Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if err := s.Handle("broken", func(context.Context, chronos.Execution) error { return errors.New("no route to host") }); err != nil {
		t.Fatal(err)
	}
	go func() { _ = s.Run(context.Background()) }()
	daily := chronos.Every(24 * time.Hour).Anchor(time.Now().Add(-time.Hour)) // not due during the test
	jobs := make([]chronos.Job, 1000)
	for n := 0; n < 10_000; n += len(jobs) {
		for i := range jobs {
			jobs[i] = chronos.Job{ID: fmt.Sprintf("job/%05d", n+i), Schedule: daily, Handler: "broken"}
		}
		if _, err := s.PutAll(t.Context(), jobs); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.Trigger(t.Context(), "job/09999", chronos.TriggerRequest{}); err != nil {
		t.Fatal(err)
	}
	base := serve(t, s, func(*http.Request, chronoshttp.Access) (string, error) { return "", nil }).URL + "/ops/chronos/"
	began := time.Now()
	b.open(base, "jobs")
	b.has("button[data-view=failing]", "Failing 1")
	b.has("#folded", "Show 10,000 jobs")
	b.click("[data-key='unfold broken']")
	b.has("#found", "100 of 10,000 jobs")
	b.wait("document.querySelector('#list tbody tr').innerText.includes('job/09999')")
	b.has("#list tbody tr", "no route to host")
	t.Logf("the list took %v", time.Since(began))
	b.click("button[data-key=more]")
	b.wait("document.querySelectorAll('#list tbody tr').length === 200")
	began = time.Now()
	b.set("#search", "job/05")
	b.has("#found", "100 of 1,000 jobs")
	t.Logf("a search took %v", time.Since(began))
}
