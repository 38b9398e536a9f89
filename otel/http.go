package chronosotel

import (
	"net/http"
	"net/url"
	"strconv"

	"go.opentelemetry.io/otel/attribute"

	"github.com/chronos-go/chronos"
)

// requestAttributes returns the attributes that OpenTelemetry's conventions define for the request
// of a webhook.
func requestAttributes(method, target string) []attribute.KeyValue {
	var attrs []attribute.KeyValue
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodOptions:
		attrs = append(attrs, attribute.String("http.request.method", method))
	default: // a value that anybody can choose would make a series for each
		attrs = append(attrs, attribute.String("http.request.method", "_OTHER"), attribute.String("http.request.method_original", method))
	}
	if target == string(chronos.SecretKept) {
		return attrs
	}
	attrs = append(attrs, attribute.String("url.full", target))
	u, err := url.Parse(target)
	if err != nil {
		return attrs
	}
	port := map[string]int{"http": 80, "https": 443}[u.Scheme]
	if n, err := strconv.Atoi(u.Port()); err == nil {
		port = n
	}
	return append(attrs, attribute.String("server.address", u.Hostname()), attribute.Int("server.port", port))
}

// errorType returns a short name for why an attempt failed, "" if it did not fail: the status code
// of a webhook's response, or a word that the conventions define.
func errorType(a chronos.Attempt) string {
	switch {
	case a.Status == chronos.StatusTimedOut:
		return "timeout"
	case a.Status != chronos.StatusFailed:
		return ""
	case a.HTTPStatus >= 300:
		return strconv.Itoa(a.HTTPStatus)
	case a.Stack != "":
		return "panic"
	}
	return "_OTHER"
}
