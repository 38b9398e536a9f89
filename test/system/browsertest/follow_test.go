package browsertest

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
)

// TestFollow opens the pages of a job that follows others, and of its execution.
func TestFollow(t *testing.T) {
	b := newBrowser(t)
	s, err := chronos.New(chronos.Options{InMemory: true, Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for name, result := range map[string]error{"broken": errors.New("connection refused"), "alert": nil} {
		if err := s.Handle(name, func(context.Context, chronos.Execution) error { return result }); err != nil {
			t.Fatal(err)
		}
	}
	go func() { _ = s.Run(context.Background()) }()
	team := map[string]string{"team": "shop"}
	_, err = s.PutAll(t.Context(), []chronos.Job{
		{ID: "feed", Handler: "broken", Labels: team},
		{ID: "alert", Handler: "alert", Follow: chronos.Follow{Labels: team, On: chronos.FollowFailure}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Trigger(t.Context(), "feed", chronos.TriggerRequest{}); err != nil {
		t.Fatal(err)
	}
	var alert chronos.Execution
	for end := time.Now().Add(10 * time.Second); alert.ID == ""; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the job that follows got no execution within ten seconds")
		}
		for x, err := range s.Executions(t.Context(), chronos.Query{Job: "alert"}) {
			if err != nil {
				t.Fatal(err)
			}
			alert = x
		}
	}
	base := serve(t, s, func(*http.Request, chronoshttp.Access) (string, error) { return "", nil }).URL + "/ops/chronos/"
	b.open(base, "jobs/alert")
	b.has("main", "after other jobs")
	b.has("main", "team=shop")
	b.has("main", "after failures")
	for _, width := range []int64{320, 1200} {
		b.look(width, 800, "light")
		b.open(base, "executions/"+url.PathEscape(alert.ID))
		b.has("main", "Follows")
		b.has("main", "connection refused")
		b.rightLooks("execution that follows", int(width))
	}
	b.click("a[href^='#/executions/feed']")
	b.has("main", "feed")
	b.lacks("main", "Follows")
}
