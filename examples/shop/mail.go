package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

// mailer calls the HTTP API of a mail server, which sends a mail once for each idempotency key.
type mailer struct {
	url, token string
	client     *http.Client
}

func newMailer(url, token string, transport http.RoundTripper) *mailer {
	return &mailer{url, token, &http.Client{
		Transport: transport,
		// A redirect would turn the POST into a GET, which can succeed without sending the mail.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// mailTransport keeps a connection for each attempt that may run at once.
func mailTransport() http.RoundTripper {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.MaxIdleConnsPerHost, t.ResponseHeaderTimeout = t.MaxIdleConns, 10*time.Second
	return t
}

type message struct {
	To      string `json:"to"`
	Subject string `json:"subject"`
	Text    string `json:"text"`
}

// passingRefusals are the 4xx statuses that deserve a retry: the token is being replaced, a request with the
// same key is in flight, or the server is busy.
var passingRefusals = []int{http.StatusUnauthorized, http.StatusRequestTimeout, http.StatusConflict, http.StatusTooManyRequests}

// send sends a mail, unless the server has already sent a mail with this key. Do not use the ID of the
// execution as the key: an item that the outbox repeats after a restore gets a new ID. The errors leave out the
// server's text, which may quote the address.
func (m *mailer) send(ctx context.Context, key string, mail message) error {
	body, err := json.Marshal(mail)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, m.url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Idempotency-Key", key)
	req.Header.Set("Authorization", "Bearer "+m.token)
	resp, err := m.client.Do(req)
	if err != nil {
		// Errors stay in the history, so drop the *url.Error: it quotes the URL, which may contain a secret.
		return fmt.Errorf("mail server: %w", errors.Unwrap(err))
	}
	defer resp.Body.Close()
	_, _ = io.CopyN(io.Discard, resp.Body, 64<<10) // so that the connection serves the next mail
	code := resp.StatusCode
	switch {
	case code < 300:
		return nil
	case code < 400, code >= 500, slices.Contains(passingRefusals, code):
		return fmt.Errorf("mail server: status %d", code)
	default:
		return chronos.Permanent(fmt.Errorf("mail server refuses the mail: status %d", code))
	}
}
