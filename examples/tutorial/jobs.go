package main

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"github.com/chronos-go/chronos"
)

// Mail is a payload. Chronos stores its exported fields as JSON.
type Mail struct{ To, Text string }

// sendMail stands in for your mail provider. The first two attempts for Bob fail.
func sendMail(_ context.Context, x chronos.Execution, m Mail) error {
	slog.Info("sending", "to", m.To, "text", m.Text, "attempt", x.Attempt)
	if m.To == "bob" && x.Attempt < 3 {
		return errors.New("the mailbox is busy")
	}
	return nil
}

func answer(w http.ResponseWriter, err error) {
	if err != nil {
		slog.Error("request failed", "error", err)
		http.Error(w, "try again later", http.StatusServiceUnavailable)
	}
}

func setUp(s *chronos.Scheduler, mux *http.ServeMux) {
	mail := chronos.Define(s, chronos.Job{ID: "mail", Parallel: 10, Retry: chronos.Retry{MaxAttempts: 20}, Timeout: time.Minute}, sendMail)
	mux.HandleFunc("POST /signup/{user}", func(w http.ResponseWriter, r *http.Request) {
		_, err := mail.Trigger(r.Context(), Mail{r.PathValue("user"), "Welcome"}, chronos.TriggerRequest{})
		answer(w, err)
	})
	remind := chronos.Define(s, chronos.Job{ID: "remind", Parallel: 10, Retry: chronos.Retry{MaxAttempts: 20}}, sendMail)
	mux.HandleFunc("POST /cart/{user}", func(w http.ResponseWriter, r *http.Request) {
		user, later := r.PathValue("user"), time.Now().Add(30*time.Second)
		_, err := remind.Trigger(r.Context(), Mail{user, "Your cart waits"}, chronos.TriggerRequest{Group: "user/" + user, At: later, Replace: true})
		answer(w, err)
	})
	mux.HandleFunc("POST /checkout/{user}", func(w http.ResponseWriter, r *http.Request) {
		_, err := remind.Cancel(r.Context(), "user/"+r.PathValue("user"))
		answer(w, err)
	})
	s.Func("report", chronos.Cron("* * * * *"), func(ctx context.Context) error {
		_, err := mail.Trigger(ctx, Mail{"boss", "All is well"}, chronos.TriggerRequest{})
		return err
	})
}
