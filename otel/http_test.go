package chronosotel

import (
	"testing"

	"go.opentelemetry.io/otel/attribute"

	"github.com/chronos-go/chronos"
)

func TestRequestAttributes(t *testing.T) {
	for _, c := range []struct{ method, url, want string }{
		{"POST", "https://example.com/a", "POST example.com 443"},
		{"GET", "http://[::1]:8080", "GET ::1 8080"},
		{"PURGE", "http://example.com", "_OTHER example.com 80"},
	} {
		set := attribute.NewSet(requestAttributes(c.method, c.url)...)
		value := func(name string) string { v, _ := set.Value(attribute.Key(name)); return v.String() }
		if got := value("http.request.method") + " " + value("server.address") + " " + value("server.port"); got != c.want || value("url.full") != c.url {
			t.Errorf("%s %s: %s", c.method, c.url, got)
		}
	}
	for _, c := range []struct {
		attempt chronos.Attempt
		want    string
	}{
		{chronos.Attempt{Status: chronos.StatusSucceeded, HTTPStatus: 404}, ""},
		{chronos.Attempt{Status: chronos.StatusFailed, HTTPStatus: 404}, "404"},
		{chronos.Attempt{Status: chronos.StatusFailed, HTTPStatus: 200}, "_OTHER"}, // the response broke off
		{chronos.Attempt{Status: chronos.StatusFailed, Stack: "panic"}, "panic"},
		{chronos.Attempt{Status: chronos.StatusTimedOut, HTTPStatus: 200}, "timeout"},
		{chronos.Attempt{Status: chronos.StatusCanceled}, ""},
	} {
		if got := errorType(c.attempt); got != c.want {
			t.Errorf("%+v: %q, want %q", c.attempt, got, c.want)
		}
	}
}
