package dispatch

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// webhookTimeout ends a webhook whose attempt has no timeout. Otherwise a receiver that
	// never answers would hold a slot indefinitely.
	webhookTimeout = 5 * time.Minute

	userAgent   = "Chronos (+https://github.com/chronos-go/chronos)"
	contentType = "application/json"

	headerIdempotency = "Idempotency-Key"

	maxOwnHeaders = 11 // how many headers Chronos sets at most
)

// Webhook is an HTTP request in place of a handler. Call Validate before you store one: a
// webhook that Validate refuses is not safe to send.
type Webhook struct {
	URL       string // absolute, http or https
	SecretURL string `json:"-"` // in place of URL; never shown
	Method    string // default POST

	Headers       map[string]string
	SecretHeaders map[string]string `json:"-"` // like Headers, but never shown

	BasicUser     string
	BasicPassword string `json:"-"`
	Bearer        string `json:"-"` // token; excludes basic authentication

	// Secrets sign the request as the Standard Webhooks specification defines. With several,
	// the request has a signature by each, so that you can rotate them. Each secret is one of
	// these:
	//
	//   - "whsec_" and base64, or base64 alone, of 24 to 64 bytes. The receiver checks the
	//     signature with the same secret.
	//   - "whsk_" and the base64 of an Ed25519 private key. The receiver checks it with the
	//     public key.
	Secrets []string `json:"-"`

	SuccessCodes    []int  // default: 2xx
	RetryCodes      []int  // retried in addition to 408, 425, 429 and 5xx
	MaxResponse     int    // bytes of the response kept as output; default and maximum Config.MaxOutput
	FollowRedirects int    // how many redirects to follow; 0: none
	PauseOnGone     bool   // a response of 410 (Gone) requests that the job is paused
	ContentType     string // default application/json, if there is a payload
}

// Format prints only the method, and the scheme and host of the URL, whatever the verb.
func (w Webhook) Format(f fmt.State, _ rune) {
	fmt.Fprintf(f, "Webhook(%s %s)", w.method(), w.shown(w.URL))
}

// LogValue returns the same text as Format, for logs.
func (w Webhook) LogValue() slog.Value { return slog.StringValue(fmt.Sprint(w)) }

// Target returns the method and the URL. It leaves out user, query and fragment, because they
// may contain secrets. In place of a SecretURL it returns "[secret]".
func (w *Webhook) Target() (method, url string) {
	if w.SecretURL != "" {
		return w.method(), hiddenURL
	}
	origin, path := splitURL(w.URL)
	return w.method(), origin + path
}

// address returns the URL to which the request goes.
func (w *Webhook) address() string { return cmp.Or(w.SecretURL, w.URL) }

// shown returns what errors and logs show of the webhook's URL, or of one to which that redirects.
func (w *Webhook) shown(url string) string {
	if w.SecretURL != "" {
		return hiddenURL
	}
	return cleanURL(url)
}

func (w *Webhook) method() string {
	if w.Method == "" {
		return http.MethodPost
	}
	return w.Method
}

// hasBasicAuth reports whether the webhook uses basic authentication.
func (w *Webhook) hasBasicAuth() bool { return w.BasicUser != "" || w.BasicPassword != "" }

// request makes the HTTP request of an attempt, with all headers and the signature for the time
// now. The webhook's own headers replace the defaults, and those of Config.Around replace both.
func (w *Webhook) request(ctx context.Context, a *Attempt, now time.Time) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, w.method(), w.address(), bytes.NewReader(a.Payload))
	if err != nil {
		return nil, errors.New("the webhook's URL or method is not valid")
	}
	h := make(http.Header, maxOwnHeaders+len(w.Headers)+len(w.SecretHeaders))
	req.Header = h
	own := newOwnHeaders(h) // writes to h, with fewer allocations than h.Set
	own.set("User-Agent", userAgent)
	if len(a.Payload) > 0 {
		own.set("Content-Type", contentType)
	}
	for name, value := range w.Headers {
		h.Set(name, value)
	}
	for name, value := range w.SecretHeaders {
		h.Set(name, value)
	}
	w.addFromAround(h, a.header)
	if w.ContentType != "" {
		own.set("Content-Type", w.ContentType)
	}
	switch {
	case w.hasBasicAuth():
		req.SetBasicAuth(w.BasicUser, w.BasicPassword)
	case w.Bearer != "":
		own.set("Authorization", "Bearer "+w.Bearer)
	}
	own.set("Chronos-Job", headerValue(a.Job))
	own.set("Chronos-Attempt", strconv.Itoa(a.Number))
	own.set("Chronos-Due", a.Due.UTC().Format(time.RFC3339Nano))
	own.set("Chronos-Fencing-Token", strconv.FormatUint(a.Token, 10))
	if _, ok := h[headerIdempotency]; !ok && !a.AtMostOnce {
		h[headerIdempotency] = []string{} // is not sent; net/http then asks to repeat a request whose connection was closed (resend.go)
	}
	return req, w.sign(own, a, now)
}

// ownHeaders sets headers whose names are canonical already. Their values share one allocation.
type ownHeaders struct {
	header http.Header
	values []string
}

func newOwnHeaders(h http.Header) *ownHeaders {
	return &ownHeaders{h, make([]string, 0, maxOwnHeaders)}
}

func (o *ownHeaders) set(name, value string) {
	o.values = append(o.values, value)
	o.header[name] = slices.Clip(o.values[len(o.values)-1:])
}

// addFromAround copies to h the headers that the middleware in Config.Around has added, such as a
// trace ID. It skips invalid and reserved headers, so that they cannot make the request fail.
func (w *Webhook) addFromAround(h, added http.Header) {
	const field, secret = "", true // the error is not shown, and credentials are allowed
	for name, values := range added {
		var valid []string
		for _, value := range values {
			if w.checkHeader(field, name, value, secret) == nil {
				valid = append(valid, value)
			}
		}
		if len(valid) > 0 {
			h[http.CanonicalHeaderKey(name)] = valid
		}
	}
}

// sign sets the headers that the Standard Webhooks specification defines: ID, timestamp, and a
// signature for each secret. Without secrets there is no signature.
func (w *Webhook) sign(h *ownHeaders, a *Attempt, now time.Time) error {
	id := headerValue(a.ID)
	if len(w.Secrets) > 0 {
		id = signableID(a.ID)
	}
	h.set(headerID, id)
	h.set(headerTimestamp, strconv.FormatInt(now.Unix(), 10))
	signatures := make([]string, 0, len(w.Secrets))
	for _, secret := range w.Secrets {
		s, err := Sign(secret, id, now, a.Payload)
		if err != nil {
			return err
		}
		signatures = append(signatures, s)
	}
	if len(signatures) > 0 {
		h.set(headerSignature, strings.Join(signatures, " "))
	}
	return nil
}

// headerValue returns s if it is valid in a header. Otherwise it escapes s as in a URL.
func headerValue(s string) string {
	if validHeaderValue(s) {
		return s
	}
	return url.PathEscape(s)
}
