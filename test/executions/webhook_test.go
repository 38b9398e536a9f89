package executions

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// What a request carries, and its signature after Standard Webhooks.
func TestWebhookRequest(t *testing.T) {
	rig.WithReceiver(t, chronos.Options{}, func(n int, w http.ResponseWriter, _ *http.Request) {
		if n == 1 {
			w.WriteHeader(503)
			return
		}
		_, _ = w.Write([]byte("thank you"))
	}, func(r *rig.Node, rc *rig.Receiver) {
		r.MustPut(chronos.Job{
			Schedule: chronos.At(rig.At("00:01:00")), Payload: []byte(`{"a":1}`),
			Retry: chronos.Retry{MaxAttempts: 2, Initial: 10 * time.Second, NoJitter: true},
			Webhook: &chronos.Webhook{
				URL: "http://example.com/hook?x=1", Method: "PUT", Headers: map[string]string{"X-Tenant": "t"},
				SecretHeaders: map[string]chronos.Secret{"X-Api-Key": "hush"}, Bearer: "token",
				Secrets: []chronos.Secret{chronos.Secret(rig.WebhookKey), chronos.Secret(rig.WebhookKey2)},
			},
		})
		r.Start()
		r.AdvanceTo("00:02:00")
		r.WantLedger("00:01:00 succeeded #2")
		if got := rc.Starts(); got != "00:01:00 00:01:10" {
			t.Fatalf("requests at %s", got)
		}
		x := r.Ledger("job")[0]
		if string(x.Output) != "thank you" || x.Attempts[0].HTTPStatus != 503 || x.Attempts[1].HTTPStatus != 200 {
			t.Errorf("row %+v", x)
		}
		for i, req := range rc.Got {
			h := req.Header
			for name, want := range map[string]string{
				"Webhook-Id": x.ID, "Webhook-Timestamp": strconv.FormatInt(rc.At[i].Unix(), 10),
				"X-Tenant": "t", "X-Api-Key": "hush", "Authorization": "Bearer token", "Content-Type": "application/json",
				"Chronos-Job": "job", "Chronos-Attempt": strconv.Itoa(i + 1), "Chronos-Fencing-Token": fmt.Sprint(x.Attempts[i].FencingToken),
			} {
				if h.Get(name) != want {
					t.Errorf("request %d: %s is %q, want %q", i, name, h.Get(name), want)
				}
			}
			if due, err := time.Parse(time.RFC3339Nano, h.Get("Chronos-Due")); err != nil || !due.Equal(x.Due) {
				t.Errorf("request %d: Chronos-Due %q", i, h.Get("Chronos-Due"))
			}
			var want []string
			for _, key := range []string{rig.WebhookKey, rig.WebhookKey2} {
				raw, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(key, "whsec_"))
				mac := hmac.New(sha256.New, raw)
				fmt.Fprintf(mac, "%s.%s.%s", h.Get("Webhook-Id"), h.Get("Webhook-Timestamp"), rc.Body[i])
				want = append(want, "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
			}
			if got := h.Get("Webhook-Signature"); got != strings.Join(want, " ") {
				t.Errorf("request %d: signature %q", i, got)
			}
			if req.Method != "PUT" || rc.Body[i] != `{"a":1}` || req.URL.String() != "/hook?x=1" {
				t.Errorf("request %d: %s %s %q", i, req.Method, req.URL, rc.Body[i])
			}
		}
	})
}

// A request that must not arrive twice has a connection of its own: HTTP clients repeat some
// requests when a connection fails that they had used before.
func TestWebhookAtMostOnce(t *testing.T) {
	for delivery, own := range map[chronos.Delivery]bool{chronos.AtMostOnce: true, chronos.AtLeastOnce: false} {
		rig.WithReceiver(t, chronos.Options{}, rig.AnswerWith(200), func(r *rig.Node, rc *rig.Receiver) {
			r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute), Delivery: delivery, Webhook: &chronos.Webhook{URL: "http://example.com"}})
			r.Start()
			r.AdvanceTo("00:03:30")
			if len(rc.Got) != 3 {
				t.Fatalf("%s: %d requests", delivery, len(rc.Got))
			}
			for _, req := range rc.Got {
				if req.Close != own {
					t.Errorf("%s: the connection closes after the request: %v", delivery, req.Close)
				}
			}
		})
	}
}

// Which answers are success, which are repeated, which are final.
func TestWebhookAnswers(t *testing.T) {
	t.Parallel()
	header := func(code int, name, value string) func(int, http.ResponseWriter, *http.Request) {
		return func(n int, w http.ResponseWriter, _ *http.Request) {
			if n == 1 {
				w.Header().Set(name, value)
				w.WriteHeader(code)
			}
		}
	}
	for _, tc := range []struct {
		name   string
		answer func(int, http.ResponseWriter, *http.Request)
		hook   chronos.Webhook
		row    string
		starts string
		paused bool
	}{
		{"200", rig.AnswerWith(200), chronos.Webhook{}, "00:01:00 succeeded", "00:01:00", false},
		{"204", rig.AnswerWith(204), chronos.Webhook{}, "00:01:00 succeeded", "00:01:00", false},
		{"302 is not followed", header(302, "Location", "/x"), chronos.Webhook{}, "00:01:00 failed", "00:01:00", false},
		{"307 followed", header(307, "Location", "/x"), chronos.Webhook{FollowRedirects: 1}, "00:01:00 succeeded", "00:01:00 00:01:00", false},
		{"400", rig.AnswerWith(400), chronos.Webhook{}, "00:01:00 failed", "00:01:00", false},
		{"404", rig.AnswerWith(404), chronos.Webhook{}, "00:01:00 failed", "00:01:00", false},
		{"408", rig.AnswerWith(408, 200), chronos.Webhook{}, "00:01:00 succeeded #2", "00:01:00 00:01:10", false},
		{"425", rig.AnswerWith(425, 200), chronos.Webhook{}, "00:01:00 succeeded #2", "00:01:00 00:01:10", false},
		{"429", rig.AnswerWith(429, 200), chronos.Webhook{}, "00:01:00 succeeded #2", "00:01:00 00:01:10", false},
		{"500 for ever", rig.AnswerWith(500), chronos.Webhook{}, "00:01:00 failed #3", "00:01:00 00:01:10 00:01:30", false},
		{"retry after", header(503, "Retry-After", "33"), chronos.Webhook{}, "00:01:00 succeeded #2", "00:01:00 00:01:33", false},
		{"retry after a date", header(429, "Retry-After", "Sat, 01 Jan 2000 00:02:00 GMT"), chronos.Webhook{}, "00:01:00 succeeded #2", "00:01:00 00:02:00", false},
		{"retry codes", rig.AnswerWith(404, 200), chronos.Webhook{RetryCodes: []int{404}}, "00:01:00 succeeded #2", "00:01:00 00:01:10", false},
		{"404 with retry after", header(404, "Retry-After", "33"), chronos.Webhook{}, "00:01:00 succeeded #2", "00:01:00 00:01:33", false},
		{"success codes", rig.AnswerWith(404), chronos.Webhook{SuccessCodes: []int{404}}, "00:01:00 succeeded", "00:01:00", false},
		{"200 is no success code", rig.AnswerWith(200), chronos.Webhook{SuccessCodes: []int{201}}, "00:01:00 failed", "00:01:00", false},
		{"410", rig.AnswerWith(410), chronos.Webhook{}, "00:01:00 failed", "00:01:00", false},
		{"410 pauses", rig.AnswerWith(410), chronos.Webhook{PauseOnGone: true}, "00:01:00 failed", "00:01:00", true},
		{"network error", func(n int, w http.ResponseWriter, _ *http.Request) {
			if n == 1 {
				panic(http.ErrAbortHandler)
			}
		}, chronos.Webhook{}, "00:01:00 succeeded #2", "00:01:00 00:01:10", false},
		{"timeout", func(n int, w http.ResponseWriter, r *http.Request) {
			if n == 1 {
				<-r.Context().Done()
			}
		}, chronos.Webhook{}, "00:01:00 succeeded #2", "00:01:00 00:01:40", false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			rig.WithReceiver(t, chronos.Options{}, tc.answer, func(r *rig.Node, rc *rig.Receiver) {
				tc.hook.URL = "http://example.com/hook"
				r.MustPut(chronos.Job{
					Schedule: chronos.At(rig.At("00:01:00")), Webhook: &tc.hook, Timeout: 30 * time.Second,
					Retry: chronos.Retry{MaxAttempts: 3, Initial: 10 * time.Second, NoJitter: true},
				})
				r.Start()
				r.AdvanceTo("00:10:00")
				r.WantLedger(tc.row)
				if got := rc.Starts(); got != tc.starts {
					t.Errorf("requests at %s, want %s", got, tc.starts)
				}
				if got := r.MustGet("job").State.Paused; got != tc.paused {
					t.Errorf("paused: %v", got)
				}
			})
		})
	}
}

// A webhook without a timeout of its own ends after five minutes; an endless
// answer is cut.
func TestWebhookBounds(t *testing.T) {
	rig.WithReceiver(t, chronos.Options{MaxOutput: 100}, func(n int, w http.ResponseWriter, r *http.Request) {
		if n == 1 {
			<-r.Context().Done()
			return
		}
		_, _ = w.Write(bytes.Repeat([]byte("x"), 10_000))
	}, func(r *rig.Node, rc *rig.Receiver) {
		r.MustPut(chronos.Job{Webhook: &chronos.Webhook{URL: "http://example.com/"}})
		r.Start()
		x := r.MustTrigger("job", chronos.TriggerRequest{})
		x, err := r.Wait(r.Ctx, x.ID)
		r.Must(err)
		if x.Status != chronos.StatusTimedOut || !x.EndedAt.Equal(rig.At("00:05:00")) {
			t.Errorf("row %+v", x)
		}
		x, err = r.Wait(r.Ctx, r.MustTrigger("job", chronos.TriggerRequest{}).ID)
		r.Must(err)
		if x.Status != chronos.StatusSucceeded || len(x.Output) != 100 || !x.OutputTruncated {
			t.Errorf("row %+v", x)
		}
	})
}

// Secrets are written once and never come back, wherever one looks.
func TestSecretsNeverComeBack(t *testing.T) {
	var logged rig.SafeBuffer
	// Words that stand in secrets, and nowhere else.
	secrets := []string{"s3cr3t-header", "s3cr3t-password", "s3cr3t-bearer", strings.TrimPrefix(rig.WebhookKey, "whsec_"), strings.TrimPrefix(rig.WebhookKey2, "whsec_")}
	opts := chronos.Options{Logger: slog.New(slog.NewJSONHandler(&logged, &slog.HandlerOptions{Level: slog.LevelDebug}))}
	rig.WithReceiver(t, opts, func(n int, w http.ResponseWriter, req *http.Request) {
		w.WriteHeader(500)
		for name, values := range req.Header { // a receiver that echoes what it gets
			fmt.Fprintln(w, name, values)
		}
	}, func(r *rig.Node, rc *rig.Receiver) {
		var seen rig.SafeBuffer
		look := func(what string, v any, err error) {
			text, jsonErr := json.Marshal(v)
			if jsonErr != nil {
				t.Errorf("%s: %v", what, jsonErr)
			}
			fmt.Fprintf(&seen, "%s %s %+v %#v %v\n", what, text, v, v, err)
		}
		events := r.Events(r.Ctx)
		job := chronos.Job{
			ID: "job", Schedule: chronos.At(rig.At("00:01:00")), Retry: chronos.Retry{MaxAttempts: 2, NoJitter: true},
			Webhook: &chronos.Webhook{
				URL: "http://example.com/", SecretHeaders: map[string]chronos.Secret{"X-Key": "s3cr3t-header"},
				BasicUser: "user", BasicPassword: "s3cr3t-password", Secrets: []chronos.Secret{chronos.Secret(rig.WebhookKey), chronos.Secret(rig.WebhookKey2)},
			},
		}
		put, err := r.Put(r.Ctx, job)
		look("put", put, err)
		look("hook", put.Webhook, nil)
		if put.Webhook.BasicPassword != chronos.SecretKept || put.Webhook.SecretHeaders["X-Key"] != chronos.SecretKept || put.Webhook.Secrets[1] != chronos.SecretKept {
			t.Errorf("reads do not show that secrets are set: %+v", put.Webhook)
		}
		r.Start()
		r.AdvanceTo("00:02:00")
		if user, pass, _ := rc.Got[0].BasicAuth(); user != "user" || pass != "s3cr3t-password" || rc.Got[0].Header.Get("X-Key") != "s3cr3t-header" {
			t.Error("the secrets were not sent")
		}
		// What was read can be put back: the secrets are kept, one by one.
		put.Schedule, put.Version = chronos.At(rig.At("00:03:00")), 0
		put.Webhook.Bearer, put.Webhook.BasicUser, put.Webhook.BasicPassword = "s3cr3t-bearer", "", ""
		put, err = r.Put(r.Ctx, put)
		look("kept", put, err)
		r.AdvanceTo("00:04:00")
		last := rc.Got[len(rc.Got)-1].Header
		if last.Get("Authorization") != "Bearer s3cr3t-bearer" || last.Get("X-Key") != "s3cr3t-header" || len(strings.Fields(last.Get("Webhook-Signature"))) != 2 {
			t.Errorf("secrets were not kept: %v", last)
		}
		rolled, err := r.Rollback(r.Ctx, "job", 1)
		if err == nil {
			t.Error("a one-shot that has passed was rolled back to")
		}
		look("rollback", rolled, err)
		for _, bad := range []func(*chronos.Webhook){
			func(w *chronos.Webhook) { w.Bearer = "s3cr3t-bearer\n" },
			func(w *chronos.Webhook) { w.Secrets = []chronos.Secret{"whsec_s3cr3t-bearer"} },
			func(w *chronos.Webhook) { w.SecretHeaders = map[string]chronos.Secret{"X-Key": "s3cr3t-header\x00"} },
			func(w *chronos.Webhook) { w.URL = "http://user:s3cr3t-password@example.com" },
			func(w *chronos.Webhook) { w.SecretHeaders = map[string]chronos.Secret{"X-New": chronos.SecretKept} },
		} {
			hook := *put.Webhook
			bad(&hook)
			wrong := put
			wrong.Webhook, wrong.Version = &hook, 0
			_, err := r.Put(r.Ctx, wrong)
			rig.WantError(t, err, chronos.ErrInvalid)
			look("refused", nil, err)
		}
		for v, err := range r.Versions(r.Ctx, "job") {
			look("version", v, err)
		}
		for j, err := range r.Jobs(r.Ctx, nil) {
			look("job", j, err)
		}
		for x, err := range r.Executions(r.Ctx, chronos.Query{}) {
			look("execution", x, err)
		}
		look("status", r.Status(), nil)
		r.Stop()
		n := 0
		for ev := range events {
			look("event", ev, nil)
			if ev.Execution != nil {
				look("event", *ev.Execution, nil)
			}
			n++
		}
		if n < 10 || !strings.Contains(seen.String(), string(chronos.SecretKept)) {
			t.Errorf("%d events; nothing was looked at", n)
		}
		for _, secret := range secrets {
			for what, text := range map[string]string{"logs": logged.String(), "reads": seen.String()} {
				if i := strings.Index(text, secret); i >= 0 {
					t.Errorf("%q stands in the %s: …%s…", secret, what, text[max(0, i-200):min(len(text), i+50)])
				}
			}
			if b64 := base64.StdEncoding.EncodeToString([]byte("user:s3cr3t-password")); strings.Contains(seen.String(), b64) {
				t.Error("the basic credentials stand in the reads")
			}
		}
	})
}
