package main

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// searches has each command that selects runs.
var searches = []string{"runs", "redrive --all", "retry --all", "cancel --all", "dismiss --all"}

func TestSelectionByPayload(t *testing.T) {
	withCustomers(t, func(s customers) {
		const ann = " --payload-part ANN@example.com"
		s.says(exitDone, "runs"+ann, "mail c/ann failed", "report c/ann pending", "!bob", "!drops", "!Warning")
		s.says(exitDone, "runs --json"+ann, `"group":"c/ann"`, "!bob", "!payloads_hidden")
		s.says(exitBad, "redrive --all --wait"+ann, "1 run is redriven", "1 of 1 did not succeed", "!drops")
		s.says(exitDone, "dismiss --all"+ann, "1 run is dismissed")
		s.says(exitDone, "cancel report --all --group c/bob"+ann, "no unfinished run")
		s.says(exitDone, "cancel --all"+ann, "1 run is canceled")
		s.says(exitDone, "why --all-jobs --group c/bob", "1 failed run", "1 booked")
		s.says(exitDone, "changes", "a text in the payload", "!example.com")

		s.r.MustPut(chronos.Job{ID: "idle", Parallel: 2, Retry: hourly})
		for _, to := range []string{"ann@example.com", "bob@example.com"} {
			s.r.MustTrigger("idle", chronos.TriggerRequest{Payload: []byte(to)})
		}
		time.Sleep(time.Minute)
		s.says(exitDone, "retry --all"+ann, "1 run is due now")
	})
}

func TestPayloadSearchIsNeverDropped(t *testing.T) {
	withCustomers(t, func(s customers) {
		disabled := terminalOf(s.t, s.r.Scheduler)
		for _, line := range searches {
			s.says(exitUsage, line+" mail --payload-part=", "--payload-part is empty")
			disabled.says(exitFailed, line+" mail --payload-part ann@", "AllowPayloads")
		}
		s.says(exitUsage, "redrive mail --payload-part ann@", "needs --all")
		s.says(exitDone, "why --all-jobs --group c/ann", "1 failed run")
	})
}

func TestEmptyPayloadSearchSaysWhy(t *testing.T) {
	withCustomers(t, func(s customers) {
		limited := s.refusing(func(a chronoshttp.Access) bool {
			return a.Action == chronoshttp.ActionPayload && (a.Job == "mail" || a.Job == "report")
		})
		for _, line := range searches {
			s.says(exitDone, line+" --payload-part zoe@", "matches --payload-part", "drops the payload of a success", "--group or --key", "does not tell whether the work was done", "--error-part", "!zoe", "!Warning")
			s.says(exitDone, line+" --key none", "!payload")
		}
		for _, line := range []string{"runs", "redrive --all", "cancel --all", "dismiss --all", "redrive --all --dry-run"} {
			limited.says(exitDone, line+" --payload-part ann@", "may not read their payloads", "!c/ann")
			limited.says(exitDone, line+" --payload-part ann@ --json", `"payloads_hidden":true`, "drops the payload")
		}
	})
}

func TestErrorsLackTheSearchedText(t *testing.T) {
	w := newTerminal(t)
	moved := roundTripper(func(r *http.Request) (*http.Response, error) {
		location := http.Header{"Location": {"https://host/login?next=" + r.URL.RequestURI()}}
		return &http.Response{StatusCode: http.StatusFound, Header: location, Body: http.NoBody}, nil
	})
	down := roundTripper(func(*http.Request) (*http.Response, error) { return nil, errors.New("connection refused") })
	for want, transport := range map[string]http.RoundTripper{"another address: https://host/login": moved, "connection refused": down} {
		w.transport = transport
		for _, line := range searches {
			w.says(exitFailed, line+" --payload-part zoe", want, "!zoe")
		}
	}
}

// The search is the only use that --dir makes of payloads.
func TestPayloadSearchInADirectory(t *testing.T) {
	dir := t.TempDir()
	s, err := rig.New(t, chronos.Options{Dir: dir, Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	_, putErr := s.Put(t.Context(), chronos.Job{ID: "mail", Handler: "mail"})
	_, scheduleErr := s.Schedule(t.Context(), "mail", "ann", chronos.Cron("@yearly"), []byte("private"))
	_, triggerErr := s.TriggerAll(t.Context(), "mail", []chronos.TriggerRequest{{Key: "to-ann", Payload: []byte("ann@")}, {Key: "to-bob", Payload: []byte("bob@")}})
	if err := errors.Join(putErr, scheduleErr, triggerErr, s.Close()); err != nil {
		t.Fatal(err)
	}
	w := newTerminal(t)
	wantText(t, w.want(exitDone, "cancel", "--all", "--dry-run", "--payload-part", "ann@", "--dir", dir), "1 run is selected", "to-ann")
	wantText(t, w.want(exitDone, "end-group", "--all-jobs", "--group", "ann", "--dry-run", "--dir", dir), "schedule:")
	wantText(t, w.want(exitDone, "schedules", "mail", "--json", "--dir", dir), `"payload_hidden":true`)
}

// The items of one TriggerAll share their job and their due time.
func TestCommandsForOneItemOfMany(t *testing.T) {
	inBank(t, chronos.Job{Parallel: 5, Retry: chronos.Retry{MaxAttempts: 2, Initial: time.Hour, NoJitter: true}}, func(t *testing.T, b *bank) {
		_, err := b.r.TriggerAll(t.Context(), "book", make([]chronos.TriggerRequest, 5))
		b.r.Must(err)
		time.Sleep(time.Minute)
		items := b.r.Ledger("book")
		wantMatched := func(name string, n int) {
			t.Helper()
			time.Sleep(time.Second)
			b.says(exitDone, name+" book --all --dry-run --json", fmt.Sprintf(`"matched":%d,`, n))
		}
		b.says(exitDone, "why "+items[0].ID, "chronos retry "+items[0].ID, "!--all")
		b.says(exitDone, "retry "+items[0].ID)
		wantMatched("retry", 4)
		b.says(exitDone, "cancel "+items[1].ID)
		wantMatched("cancel", 3)
		time.Sleep(time.Hour)
		b.says(exitDone, "dismiss "+items[2].ID)
		wantMatched("dismiss", 3)
		b.says(exitDone, "redrive "+items[3].ID)
		wantMatched("redrive", 2)
	})
}

// Advice during the wait for selected runs must not reach the others.
func TestAdviceKeepsToTheSelection(t *testing.T) {
	withCustomers(t, func(s customers) {
		s.r.MustPut(chronos.Job{ID: "mail", Retry: chronos.Retry{MaxAttempts: 2, Initial: time.Minute, NoJitter: true}})
		s.says(exitBad, "redrive mail --all --wait --payload-part ann@", "chronos retry mail:", "!retry mail --all")
	})
}
