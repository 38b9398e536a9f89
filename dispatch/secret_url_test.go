package dispatch

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// Whatever a receiver does, errors show no path or query. Nothing shows any part of a secret URL.
func TestURLsStayOutOfResults(t *testing.T) {
	const token, query = "T0123/B4567890abcdef", "sig=s3cr3t%2Bs1gnature"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		switch r.Header.Get("X-Do") {
		case "echo":
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprintf(w, "no %s at %s; token %s, signature %s", r.RequestURI, r.Host, r.URL.Path[strings.LastIndex(r.URL.Path, "/")+1:], r.FormValue("sig"))
		case "redirect":
			http.Redirect(w, r, r.URL.Path+"/?"+r.URL.RawQuery, http.StatusFound)
		case "garble": // net/http quotes such an answer
			conn, _, _ := http.NewResponseController(w).Hijack()
			fmt.Fprintf(conn, "%s\r\n\r\n", r.RequestURI)
			_ = conn.Close()
		default:
			panic(http.ErrAbortHandler)
		}
	}))
	defer server.Close()
	address := server.URL + "/" + token + "?" + query
	for _, do := range []string{"echo", "redirect", "garble", "die"} {
		headers := map[string]string{"X-Do": do}
		plain, secret := &Webhook{URL: address, Headers: headers}, &Webhook{SecretURL: address, Headers: headers}
		r := sendWith(t, Config{}, plain)
		texts := r.Error + fmt.Sprint(plain)
		if r.Outcome != Failed || do == "die" && !strings.Contains(r.Error, server.URL) {
			t.Errorf("%s: %+v", do, r)
		}
		r = sendWith(t, Config{}, secret)
		_, target := secret.Target()
		ofSecret := r.Error + string(r.Output) + fmt.Sprint(secret) + target
		if r.Outcome != Failed || do == "echo" && r.HTTPStatus != http.StatusNotFound || strings.Contains(ofSecret, "127.0.0.1") {
			t.Errorf("%s: %+v", do, r)
		}
		for _, part := range []string{"T0123", "B4567890", "s3cr3t"} {
			if strings.Contains(texts+ofSecret, part) {
				t.Errorf("%s shows %s: %s\n%s", do, part, texts, ofSecret)
			}
		}
	}
}
