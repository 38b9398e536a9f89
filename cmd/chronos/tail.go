package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/base/sleep"
)

// event is an event of the stream.
type event apijson.Event

// tailCommand shows what happens, as it happens.
func (c *command) tailCommand() *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "tail [JOB]", Short: "Show runs as they start and end",
		Long: "Show runs of one job, or of all, as they start and end. Ctrl-C ends it.\n\nIf the connection is lost, it connects again, and shows what has happened\nmeanwhile. If the scheduler has not kept those events, it says so.",
		Example: `  chronos tail
  chronos tail nightly-report --all
  chronos tail --json | jq -r 'select(.kind == "execution.ended") | .job'`,
		Args: mayHave("the ID of a job"), ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			a, err := c.connectToServer()
			if err != nil {
				return err
			}
			defer a.close()
			path := "/events"
			if len(args) == 1 {
				path += "?" + url.Values{"job": args}.Encode()
			}
			return c.tail(cmd.Context(), a, path, all)
		},
	}
	cmd.Flags().BoolVarP(&all, "all", "a", false, "also show when runs are planned, and changes of jobs")
	return cmd
}

// tail prints the server's events until ctx ends. If the connection is lost, it reconnects with
// backoff and continues after the last event. It fails if the first connection fails, the server
// refuses, or the output cannot be written.
func (c *command) tail(ctx context.Context, a *api, path string, showMinor bool) error {
	everConnected := false
	lastID := ""
	backoff := sleep.Backoff{First: time.Second, Max: 30 * time.Second}
	for {
		header := http.Header{}
		if lastID != "" {
			header.Set("Last-Event-ID", lastID)
		}
		resp, err := a.send(ctx, http.MethodGet, path, nil, header)
		if err == nil {
			if lastID != "" {
				c.warn("connected again")
			} else if everConnected {
				c.warn("connected again; events may be missing")
			}
			everConnected = true
			backoff.Reset()
			lastID, err = c.readEvents(resp.Body, lastID, showMinor)
			resp.Body.Close()
		}
		var refused *apiError
		switch {
		case ctx.Err() != nil:
			return nil //nolint:nilerr // Ctrl-C is how it ends
		case !everConnected, errors.As(err, &refused) && refused.Status < 500:
			return err
		case errors.As(err, new(writeError)):
			return err
		}
		pause := backoff.Next()
		c.warn("the connection was lost; trying again in %s", shortDuration(pause))
		if sleep.For(ctx, pause) != nil {
			return nil //nolint:nilerr // Ctrl-C is how it ends
		}
	}
}

// writeError is an error of the output, after which no further event can be shown.
type writeError struct{ error }

func (e writeError) Unwrap() error { return e.error }

// readEvents prints the server-sent events of a stream until it ends; showMinor includes routine
// ones. It returns the ID of the last event that it handled, or else lastID, so that the caller can
// reconnect from there.
func (c *command) readEvents(stream io.Reader, lastID string, showMinor bool) (string, error) {
	lines := bufio.NewReader(stream)
	name := ""
	id := lastID
	for {
		line, err := lines.ReadString('\n')
		if err != nil {
			return lastID, err
		}
		field, value, _ := strings.Cut(strings.TrimRight(line, "\r\n"), ": ")
		switch field {
		case "id":
			id = value
		case "event":
			name = value
		case "data":
			if err := c.showEvent(name, []byte(value), showMinor); err != nil {
				return lastID, writeError{err}
			}
			lastID = id
		}
	}
}

// showEvent prints one server-sent event, as JSON or as a line with time, job and description. It
// skips heartbeats and status reports. Routine events get a line only with showMinor.
func (c *command) showEvent(name string, data []byte, showMinor bool) error {
	switch name {
	case "beat", "status":
		return nil
	case "reset": // the server cannot continue from the last event
		c.warn("events are missing here")
		return nil
	}
	if c.json {
		_, err := c.out.Write(append(escapeJSON(data), '\n'))
		return err
	}
	var e event
	if err := json.Unmarshal(data, &e); err != nil {
		return err
	}
	text, color, minor := e.describe()
	if minor && !showMinor {
		return nil
	}
	if x := e.Execution; e.Kind == "execution.assigned" && x != nil && x.ReadyAt.After(e.At) {
		e.At = x.ReadyAt // show the start time, because a run is assigned shortly before it
	}
	if x := e.Execution; x != nil && x.Group != "" {
		e.Job += fmt.Sprintf(" %q", x.Group)
	}
	_, err := fmt.Fprintf(c.out, "%s  %s  %s\n", c.paint(faint, e.At.In(c.zone).Format("15:04:05")), escapeUnprintable(e.Job), c.paint(color, escapeUnprintable(text)))
	return err
}

// describe returns the text and the color with which "chronos tail" prints an event. minor is true
// for routine events, which only --all shows.
func (e event) describe() (text string, color tone, minor bool) {
	x := (*run)(e.Execution)
	if x == nil { // the event is about the job itself, not about a run
		return strings.TrimPrefix(string(e.Kind), "job."), yellow, e.Kind == "job.put"
	}
	switch e.Kind {
	case "execution.assigned":
		text = "starts on " + x.Node
		if x.Attempt > 1 {
			text += fmt.Sprintf(", attempt %d", x.Attempt)
		}
		return text, plain, false
	case "execution.retrying":
		if wasCutOff(x.lastAttempt()) {
			return fmt.Sprintf("attempt %d was interrupted, and is repeated", x.Attempt), yellow, false
		}
		if x.Sleeping {
			return sleepText(*x), plain, false
		}
		if x.lastAttempt().Reason == "postponed" {
			return fmt.Sprintf("attempt %d asked to run again %s", x.Attempt, fromNow(x.ReadyAt)), plain, false
		}
		return fmt.Sprintf("attempt %d failed, repeated %s: %s", x.Attempt, fromNow(x.ReadyAt), firstLine(x.Error)), yellow, false
	case "execution.ended":
		return strings.TrimPrefix(outcomeText(*x), x.Job+" "), toneOf(x.Status), false
	}
	return strings.TrimPrefix(string(e.Kind), "execution.") + ", " + dueText(cmp.Or(x.At, x.Due)), faint, true
}
