// Alerts shows how a team learns of its failed jobs. One job follows all jobs with the team's label,
// and sends what has failed to Slack, Microsoft Teams and Alertmanager. The first failure is reported
// at once. What fails in the two seconds after it comes in one message, not in a flood. Another job
// sends a heartbeat to a service that raises the alarm if it stays away: a process that is down
// reports nothing.
//
// The services are in this program, on the loopback interface. It prints what they receive, and ends
// by itself after a few seconds. Copy messages.go, and from this file services, jobs and alert.
//
//	go run ./examples/alerts
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/chronos-go/chronos"
)

// invoices is how many jobs the team has. All of them fail.
const invoices = 20

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	err := show(ctx, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// show runs invoice jobs that fail, and prints the alerts that reach a local stand-in for the
// alerting services. It returns when each service has received all failures, and a heartbeat has
// arrived.
func show(ctx context.Context, out io.Writer) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	received := make(chan message, 100)
	receiver, url, err := receive(received)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, receiver.Close()) }()

	s, err := chronos.New(chronos.Options{InMemory: true}) // give a Dir in your program
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	err = s.Handle("send-invoice", func(context.Context, chronos.Execution) error {
		return errors.New("the mail server refuses connections")
	})
	if err != nil {
		return err
	}
	if err := s.Handle("alerts", func(ctx context.Context, x chronos.Execution) error { return alert(ctx, s, x) }); err != nil {
		return err
	}
	if _, err := s.PutAll(ctx, jobs(url)); err != nil {
		return err
	}

	runCtx, stop := context.WithCancel(ctx)
	defer stop()
	running := make(chan error, 1)
	go func() { running <- s.Run(runCtx) }()
	for reported := map[string]int{}; !complete(reported); {
		select {
		case m := <-received:
			reported[m.path] += max(1, strings.Count(m.body, "invoice-")) // the failures that it names, or one heartbeat
			fmt.Fprintf(out, "%s %s\n", m.path, m.body)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	stop()
	return <-running
}

// services returns the URL path and message format of each alerting service, by the ID of its webhook
// job. In your program, read the URLs from the environment: those of Slack and Teams are secrets.
func services() map[string]service {
	return map[string]service{
		"alert-slack":        {"/slack", slack},
		"alert-teams":        {"/teams", teams},
		"alert-alertmanager": {"/api/v2/alerts", alertmanager},
	}
}

// service is a receiver of alerts.
type service struct {
	path string
	body func(failures) any
}

// complete reports whether each service knows of all failures, and the heartbeat was heard.
func complete(reported map[string]int) bool {
	for _, to := range services() {
		if reported[to.path] < invoices {
			return false
		}
	}
	return reported["/heartbeat"] > 0
}

// jobs returns invoice jobs that fail at once, the job "alerts" that runs after such failures, a
// webhook job for each service that is alerted, and a heartbeat.
func jobs(url string) []chronos.Job {
	team := map[string]string{"team": "billing"}
	out := []chronos.Job{{
		ID: "alerts", Handler: "alerts", Retry: chronos.Retry{MaxAttempts: 10},
		Follow: chronos.Follow{Labels: team, On: chronos.FollowFailure}, // only jobs with this label are reported
		// At most one message in this time. Choose minutes in your program.
		Concurrency: chronos.Concurrency{Key: "alerts", Rate: 1, Per: 2 * time.Second},
	}, {
		// A monitor raises an alarm when these calls stop. Choose minutes in your program.
		ID: "heartbeat", Schedule: chronos.Every(time.Second), Misfire: chronos.MisfireSkip,
		Webhook: &chronos.Webhook{SecretURL: chronos.Secret(url + "/heartbeat")},
	}}
	for id, to := range services() {
		out = append(out, chronos.Job{
			ID:      id,
			Webhook: &chronos.Webhook{SecretURL: chronos.Secret(url + to.path)}, // reads, logs and errors do not show it
			Retry:   chronos.Retry{MaxAttempts: 10},                             // by default, a message is lost if the service fails once
		})
	}
	now := time.Now()
	for i := range invoices {
		out = append(out, chronos.Job{
			ID: fmt.Sprintf("invoice-%02d", i+1), Handler: "send-invoice", Schedule: chronos.At(now), Labels: team,
		})
	}
	return out
}

// alert is the handler that runs after other jobs have failed. It triggers one webhook job for each
// alerting service, so that each delivery is retried separately. The idempotency key keeps a retry of
// this handler from sending a message twice.
func alert(ctx context.Context, s *chronos.Scheduler, x chronos.Execution) error {
	f, err := readFailures(ctx)
	if err != nil {
		return err
	}
	for id, to := range services() {
		body, err := json.Marshal(to.body(f))
		if err != nil {
			return err
		}
		if _, err := s.Trigger(ctx, id, chronos.TriggerRequest{Key: x.ID, Payload: body}); err != nil {
			return err
		}
	}
	return nil
}

// message is what a service has received.
type message struct{ path, body string }

// receive serves on a free port of the loopback interface.
func receive(to chan<- message) (*http.Server, string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, "", err
	}
	srv := &http.Server{ReadHeaderTimeout: 10 * time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 1<<20))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		to <- message{r.URL.Path, string(body)}
	})}
	go func() { _ = srv.Serve(l) }() // until it is closed
	return srv, "http://" + l.Addr().String(), nil
}
