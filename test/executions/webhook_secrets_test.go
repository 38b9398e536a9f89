package executions

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A secret URL is called, also after an edit that keeps it and after a rollback, and is never shown.
func TestSecretURL(t *testing.T) {
	t.Parallel()
	const address = "http://hidden-host.example/services/hidden-path?key=hidden-query"
	var seen rig.SafeBuffer
	opts := chronos.Options{
		Logger: slog.New(slog.NewTextHandler(&seen, &slog.HandlerOptions{Level: slog.LevelDebug})),
		Around: []chronos.Around{func(ctx context.Context, c chronos.Call) (context.Context, func(chronos.Attempt)) {
			if c.URL != string(chronos.SecretKept) {
				t.Errorf("Around gets %q", c.URL)
			}
			return ctx, nil
		}},
	}
	echo := func(n int, w http.ResponseWriter, r *http.Request) {
		if n == 1 {
			panic(http.ErrAbortHandler)
		}
		fmt.Fprint(w, r.Host, r.RequestURI)
	}
	rig.WithReceiver(t, opts, echo, func(r *rig.Node, rc *rig.Receiver) {
		for _, bad := range []chronos.Webhook{
			{SecretURL: chronos.SecretKept}, {SecretURL: "hidden-host.example/x"}, {SecretURL: address + "\xff"}, {SecretURL: address, URL: "http://example.com"},
		} {
			_, err := r.Put(r.Ctx, chronos.Job{ID: "job", Webhook: &bad})
			rig.WantField(t, err, "Job.Webhook.SecretURL")
			fmt.Fprintln(&seen, err)
		}
		r.Start()
		run := func() {
			x := r.MustTrigger("job", chronos.TriggerRequest{})
			time.Sleep(time.Second)
			x = r.MustExecution(x.ID)
			fmt.Fprintf(&seen, "%+v %s %+v\n", x, x.Output, r.MustGet("job").Webhook)
		}
		first := r.MustPut(chronos.Job{Webhook: &chronos.Webhook{SecretURL: address}})
		run()
		kept := r.MustGet("job")
		kept.Timeout = time.Minute
		r.MustPut(kept)
		run()
		if same := r.MustPut(chronos.Job{Timeout: time.Minute, Webhook: &chronos.Webhook{SecretURL: address}}); same.Version != 2 {
			t.Errorf("the same URL makes version %d", same.Version)
		}
		plain := r.MustPut(chronos.Job{Webhook: &chronos.Webhook{URL: "http://example.com"}})
		if got := fmt.Sprint(plain.Diff(first)); got != "[webhook.secret_url: not set -> [secret] webhook.url: http://example.com -> not set]" {
			t.Errorf("the difference is %s", got)
		}
		_, err := r.Rollback(r.Ctx, "job", 1)
		r.Must(err)
		run()
		for _, req := range rc.Got {
			if got := "http://" + req.Host + req.RequestURI; got != address {
				t.Errorf("a request to %s", got)
			}
		}
		if len(rc.Got) != 3 || !strings.Contains(seen.String(), "POST [secret]") || strings.Contains(seen.String(), "hidden-") {
			t.Errorf("%d requests; users see\n%s", len(rc.Got), seen.String())
		}
	})
}

// The ID of an execution for every node has the node's name, and a signed ID must have no dot.
func TestSignedWebhookOnNodeWithDots(t *testing.T) {
	t.Parallel()
	rig.WithReceiver(t, chronos.Options{Node: "web-1.example.com"}, rig.AnswerWith(http.StatusOK), func(r *rig.Node, rc *rig.Receiver) {
		r.MustPut(chronos.Job{
			Schedule: chronos.Every(time.Minute), Placement: chronos.Placement{EveryNode: true},
			Webhook: &chronos.Webhook{URL: "http://receiver", Secrets: []chronos.Secret{chronos.Secret(rig.WebhookKey)}},
		})
		r.Start()
		r.AdvanceTo("00:01:01")
		if len(rc.Got) != 1 {
			t.Fatalf("%d requests: %v", len(rc.Got), r.LedgerText("job"))
		}
		header := rc.Got[0].Header
		if err := dispatch.Verify(rig.WebhookKey, header, nil, time.Now(), 0); err != nil || !strings.HasSuffix(header.Get("Webhook-Id"), "@web-1%2Eexample%2Ecom") {
			t.Errorf("%v: %v", err, header)
		}
	})
}
