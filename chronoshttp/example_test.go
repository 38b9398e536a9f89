package chronoshttp_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
)

type user struct {
	Name     string
	Operator bool
}

// userOf stands for however a program knows who asks.
func userOf(r *http.Request) (user, bool) {
	name := r.Header.Get("X-User")
	return user{name, name == "olga"}, name != ""
}

func mount(s *chronos.Scheduler, mux *http.ServeMux, server *http.Server) error {
	h, err := chronoshttp.New(chronoshttp.Config{
		Scheduler: s,
		Authorize: func(r *http.Request, a chronoshttp.Access) (string, error) {
			user, ok := userOf(r) // however your program knows
			switch {
			case !ok:
				return "", chronoshttp.ErrUnauthenticated // 401
			case a.Action == chronoshttp.ActionRead || user.Operator:
				return user.Name, nil // kept as the actor of versions, pauses and triggers
			}
			return "", errors.New("operators only") // 403
		},
		Challenge: `Basic realm="chronos"`, // with basic authentication: else browsers do not ask for the password
	})
	if err != nil {
		return err
	}
	mux.Handle("/chronos/", http.StripPrefix("/chronos", h))
	server.RegisterOnShutdown(h.Close) // or streams of events would hold up Shutdown
	return nil
}

// Everybody who is known may look, operators may do everything.
func ExampleNew() {
	quiet := slog.New(slog.DiscardHandler)
	s, err := chronos.New(chronos.Options{InMemory: true, Logger: quiet})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	mux, server := http.NewServeMux(), &http.Server{}
	slog.SetDefault(quiet)
	if err := mount(s, mux, server); err != nil {
		panic(err)
	}

	for _, name := range []string{"", "vera", "olga"} {
		for _, call := range []string{"GET /chronos/api/v1/jobs", "DELETE /chronos/api/v1/jobs/report"} {
			var method, path string
			fmt.Sscan(call, &method, &path)
			r := httptest.NewRequest(method, path, nil)
			r.Header.Set("X-User", name)
			w := httptest.NewRecorder()
			mux.ServeHTTP(w, r)
			fmt.Printf("%q %s %d\n", name, method, w.Code)
		}
	}
	// Output:
	// "" GET 401
	// "" DELETE 401
	// "vera" GET 200
	// "vera" DELETE 403
	// "olga" GET 200
	// "olga" DELETE 404
}

// A team may do everything with its own jobs, and sees only those. Its jobs call no webhooks, share slots only with
// each other, and have no labels that the jobs of others may follow. They may use the handlers "mail", which this node
// has, and "pdf", which only other nodes have.
func ExampleAccess() {
	quiet := slog.New(slog.DiscardHandler)
	s, err := chronos.New(chronos.Options{InMemory: true, Logger: quiet})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	s.Func("hr/payroll", chronos.Cron("0 9 1 * *"), func(context.Context) error { return nil })
	if err := s.Handle("mail", func(context.Context, chronos.Execution) error { return nil }); err != nil {
		panic(err)
	}

	authorize := func(r *http.Request, a chronoshttp.Access) (string, error) {
		team := r.Header.Get("X-Team") // however your program knows
		if d := a.Definition; d != nil && d.Handler == "pdf" && a.Job == "pdf" {
			return team, nil
		}
		if a.Job != "" && !strings.HasPrefix(a.Job, team+"/") {
			return "", errors.New("not a job of this team") // also for AllJobs
		}
		if d := a.Definition; d != nil {
			for key, value := range d.Labels {
				if key != "team" || value != team { // so also those that begin with "chronos."
					return "", errors.New("a label of others")
				}
			}
			if key := d.Concurrency.Key; d.Webhook != nil || key != "" && !strings.HasPrefix(key, team+"/") {
				return "", errors.New("a webhook, or a key of others")
			}
		}
		return team, nil
	}
	h, err := chronoshttp.New(chronoshttp.Config{Scheduler: s, Authorize: authorize, Logger: quiet})
	if err != nil {
		panic(err)
	}

	for _, definition := range []string{
		`{"handler": "mail"}`,
		`{"handler": "pdf", "labels": {"team": "billing"}}`,
		`{"handler": "pdf", "labels": {"team": "hr"}}`,
		`{"handler": "mail", "labels": {"chronos.owner": "program"}}`,
		`{"handler": "hr/payroll"}`,
		`{"handler": "mail", "follow": {"job": "hr/payroll"}}`,
		`{"handler": "mail", "concurrency": {"key": "database"}}`,
		`{"webhook": {"url": "https://example.com/"}}`,
	} {
		r := httptest.NewRequest("PUT", "/api/v1/jobs/billing/remind", strings.NewReader(`{"definition": `+definition+`}`))
		r.Header.Set("X-Team", "billing")
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		fmt.Println(w.Code, definition)
	}
	// Output:
	// 200 {"handler": "mail"}
	// 200 {"handler": "pdf", "labels": {"team": "billing"}}
	// 403 {"handler": "pdf", "labels": {"team": "hr"}}
	// 403 {"handler": "mail", "labels": {"chronos.owner": "program"}}
	// 403 {"handler": "hr/payroll"}
	// 403 {"handler": "mail", "follow": {"job": "hr/payroll"}}
	// 403 {"handler": "mail", "concurrency": {"key": "database"}}
	// 403 {"webhook": {"url": "https://example.com/"}}
}
