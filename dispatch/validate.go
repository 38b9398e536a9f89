package dispatch

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Limits of a webhook's definition.
const (
	maxURL         = 4096 // bytes
	maxMethod      = 32
	maxHeaders     = 64
	maxHeaderName  = 128
	maxHeaderValue = 8 << 10
	maxHeaderBytes = 32 << 10 // all names and values
	maxCredential  = 4096
	maxSecrets     = 8
	maxCodes       = 100
	maxRedirects   = 10
	maxResponse    = 16 << 20
)

// Validate returns a *FieldError for the first field that is not valid, or nil. The order of
// the checks is fixed. It does not check the address that the URL leads to: a name may resolve
// to another one later, so that check happens at the connection.
func (w *Webhook) Validate() error {
	checks := []func() *FieldError{
		w.checkURL, w.checkMethod, w.checkHeaders, w.checkCredentials, w.checkSecrets,
		w.checkResponseRules,
	}
	for _, check := range checks {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

func invalid(field, format string, args ...any) *FieldError {
	return &FieldError{Field: field, Reason: fmt.Sprintf(format, args...)}
}

// checkURL requires an absolute http or https URL. It does not quote the URL, which may contain
// a password.
func (w *Webhook) checkURL() *FieldError {
	field := "URL"
	address := w.address()
	if w.SecretURL != "" {
		field = "SecretURL"
	}
	switch {
	case address == "":
		return invalid(field, "is required, unless SecretURL is set")
	case w.URL != "" && w.SecretURL != "":
		return invalid(field, "and URL exclude each other; set one")
	case len(address) > maxURL:
		return invalid(field, "has %d bytes; at most %d are allowed", len(address), maxURL)
	}
	for i := range len(address) {
		if c := address[i]; c <= ' ' || c == 0x7f {
			return invalid(field, "has a space or control character at byte %d", i)
		}
	}
	u, err := url.Parse(address)
	switch {
	case err != nil:
		return invalid(field, "is not a URL")
	case u.Scheme != "http" && u.Scheme != "https":
		return invalid(field, "must start with http:// or https://")
	case u.User != nil:
		return invalid(field, "must not hold a user or password; use BasicUser and BasicPassword")
	case u.Opaque != "" || u.Hostname() == "":
		return invalid(field, "has no host")
	}
	if port := u.Port(); port != "" || strings.HasSuffix(u.Host, ":") {
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return invalid(field, "has a port that is not between 1 and 65535")
		}
	}
	return nil
}

// checkMethod refuses what is not an HTTP method, and the methods CONNECT and TRACE.
func (w *Webhook) checkMethod() *FieldError {
	const field = "Method"
	if w.Method == "" {
		return nil
	}
	if len(w.Method) > maxMethod || !validToken(w.Method) {
		return invalid(field, "is not an HTTP method; POST is the usual one")
	}
	switch w.Method {
	case http.MethodConnect, http.MethodTrace:
		return invalid(field, "%s makes no webhook; POST is the usual one", w.Method)
	}
	return nil
}

// checkHeaders checks all headers, their number and their total size, and refuses duplicates.
func (w *Webhook) checkHeaders() *FieldError {
	if n := len(w.Headers) + len(w.SecretHeaders); n > maxHeaders {
		return invalid("Headers", "there are %d with SecretHeaders; at most %d are allowed", n, maxHeaders)
	}
	seen := make(map[string]bool) // canonical names
	total := 0
	for _, set := range []struct {
		field   string
		headers map[string]string
		secret  bool
	}{{"Headers", w.Headers, false}, {"SecretHeaders", w.SecretHeaders, true}} {
		for _, name := range slices.Sorted(maps.Keys(set.headers)) {
			field := set.field + "[" + capText(name, maxHeaderName) + "]"
			value := set.headers[name]
			if err := w.checkHeader(field, name, value, set.secret); err != nil {
				return err
			}
			canonical := http.CanonicalHeaderKey(name)
			if seen[canonical] {
				return invalid(field, "is set twice; names differ by more than upper and lower case")
			}
			seen[canonical] = true
			total += len(name) + len(value)
		}
	}
	if total > maxHeaderBytes {
		return invalid("Headers", "all names and values have %d bytes; at most %d are allowed", total, maxHeaderBytes)
	}
	if w.ContentType != "" && seen["Content-Type"] {
		return invalid("ContentType", "is set, and header Content-Type, too; set one of them")
	}
	if len(w.ContentType) > maxHeaderValue || !validHeaderValue(w.ContentType) {
		return invalid("ContentType", "is not a valid header value")
	}
	return nil
}

// checkHeader checks the name and the value of one header. secret reports whether it is in
// SecretHeaders.
func (w *Webhook) checkHeader(field, name, value string, secret bool) *FieldError {
	lower := strings.ToLower(name)
	switch {
	case len(name) > maxHeaderName || !validToken(name):
		return invalid(field, "is not a header name; letters, digits and - of at most %d bytes are", maxHeaderName)
	case len(value) > maxHeaderValue:
		return invalid(field, "has %d bytes; at most %d are allowed", len(value), maxHeaderValue)
	case !validHeaderValue(value):
		return invalid(field, "holds a line break or another character that is not allowed in a header, or a space at an end")
	case reservedHeader(lower):
		return invalid(field, "is set by Chronos or by HTTP itself and cannot be overridden")
	case !secret && sensitiveHeader(lower):
		return invalid(field, "carries a secret and belongs into SecretHeaders, where it is never shown")
	case lower == "authorization" && (w.hasBasicAuth() || w.Bearer != ""):
		return invalid(field, "excludes BasicUser and Bearer, which set the same header")
	}
	return nil
}

// reservedHeader reports whether a header, in lower case, belongs to HTTP itself or is set by
// Chronos.
func reservedHeader(lower string) bool {
	switch lower {
	case "host", "content-length", "transfer-encoding", "connection", "keep-alive", "proxy-connection",
		"te", "trailer", "upgrade", "expect", "http2-settings":
		return true
	}
	return strings.HasPrefix(lower, "webhook-") || strings.HasPrefix(lower, "chronos-")
}

// sensitiveHeader reports whether a header, in lower case, usually carries credentials.
func sensitiveHeader(lower string) bool {
	switch lower {
	case "authorization", "proxy-authorization", "cookie", "cookie2", "set-cookie",
		"api-key", "apikey", "x-api-key", "x-apikey", "x-auth-key", "x-functions-key":
		return true
	}
	for _, suffix := range []string{"-token", "-secret", "-password", "-authorization"} {
		if strings.HasSuffix(lower, suffix) {
			return true
		}
	}
	return false
}

// checkCredentials checks the user, the password and the token, and refuses two kinds of
// authentication.
func (w *Webhook) checkCredentials() *FieldError {
	switch {
	case w.hasBasicAuth() && w.Bearer != "":
		return invalid("Bearer", "excludes BasicUser and BasicPassword; set one of them")
	case strings.Contains(w.BasicUser, ":"):
		return invalid("BasicUser", "must not contain a colon")
	}
	for _, c := range []struct{ field, value string }{
		{"BasicUser", w.BasicUser}, {"BasicPassword", w.BasicPassword}, {"Bearer", w.Bearer},
	} {
		if len(c.value) > maxCredential {
			return invalid(c.field, "has %d bytes; at most %d are allowed", len(c.value), maxCredential)
		}
		if strings.ContainsFunc(c.value, func(r rune) bool { return r < ' ' || r == 0x7f }) {
			return invalid(c.field, "has a control character")
		}
	}
	if strings.ContainsFunc(w.Bearer, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return invalid("Bearer", "has a character that is not visible ASCII; give the token without the word Bearer")
	}
	return nil
}

// checkSecrets requires that each secret can sign. A public key, which is for the receiver, cannot.
func (w *Webhook) checkSecrets() *FieldError {
	if len(w.Secrets) > maxSecrets {
		return invalid("Secrets", "there are %d; at most %d are allowed", len(w.Secrets), maxSecrets)
	}
	for i, secret := range w.Secrets {
		k, err := decodeSecret(secret)
		if err != nil {
			return invalid(fmt.Sprintf("Secrets[%d]", i), "%v", err)
		}
		if k.shared == nil && k.private == nil {
			return invalid(fmt.Sprintf("Secrets[%d]", i), "is a public key, for the receiver; put the private key (whsk_) here")
		}
	}
	return nil
}

// checkResponseRules checks the fields that say which responses are a success, which allow a retry,
// and how much of them is read.
func (w *Webhook) checkResponseRules() *FieldError {
	if err := checkCodes("SuccessCodes", w.SuccessCodes); err != nil {
		return err
	}
	if err := checkCodes("RetryCodes", w.RetryCodes); err != nil {
		return err
	}
	for i, code := range w.RetryCodes {
		if w.success(code) {
			return invalid(fmt.Sprintf("RetryCodes[%d]", i), "%d is a success here", code)
		}
	}
	if w.MaxResponse < 0 || w.MaxResponse > maxResponse {
		return invalid("MaxResponse", "%d is not between 0 and %d", w.MaxResponse, maxResponse)
	}
	if w.FollowRedirects < 0 || w.FollowRedirects > maxRedirects {
		return invalid("FollowRedirects", "%d is not between 0 and %d", w.FollowRedirects, maxRedirects)
	}
	return nil
}

// checkCodes refuses numbers that are not HTTP status codes, and lists that are too long.
func checkCodes(field string, codes []int) *FieldError {
	if len(codes) > maxCodes {
		return invalid(field, "there are %d; at most %d are allowed", len(codes), maxCodes)
	}
	for i, code := range codes {
		if code < 100 || code > 599 {
			return invalid(fmt.Sprintf("%s[%d]", field, i), "%d is not between 100 and 599", code)
		}
	}
	return nil
}

// validToken reports whether s is a token of RFC 7230.
func validToken(s string) bool {
	for i := range len(s) {
		c := s[i]
		letter := (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9')
		if !letter && !strings.ContainsRune("!#$%&'*+-.^_`|~", rune(c)) {
			return false
		}
	}
	return s != ""
}

// validHeaderValue reports whether s can be sent as a header value unchanged: ASCII without
// control characters except tabs, and without spaces at the ends.
func validHeaderValue(s string) bool {
	for i := range len(s) {
		if c := s[i]; (c < ' ' && c != '\t') || c >= 0x7f {
			return false
		}
	}
	return s == strings.Trim(s, " \t")
}
