package chronoshttp

import (
	"mime"
	"net/http"
	"strings"
)

// policy is the content security policy of everything that is served: the pages
// load what this handler has and nothing else, and no text becomes a script.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// secure sets the headers that every answer has.
func secure(h http.Header) {
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "DENY")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Permissions-Policy", "camera=(), geolocation=(), microphone=()")
}

// needsPreflight reports whether a page of another origin can send this request only after a CORS
// preflight. A plain POST, as of a form, needs none, yet carries the user's credentials. Other
// methods and same-origin requests always pass.
func needsPreflight(r *http.Request) bool {
	if r.Method != http.MethodPost || r.Header.Get("Sec-Fetch-Site") == "same-origin" {
		return true
	}
	for _, name := range []string{"X-Requested-With", "Idempotency-Key", "If-Match", "If-None-Match"} {
		if r.Header.Get(name) != "" {
			return true
		}
	}
	if scheme, _, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		return true // browsers send Basic by themselves, and this only if a script says so
	}
	media, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	return err == nil && media == "application/json"
}

// allowOrigin lets the pages of some other origins call the API (Config.AllowedOrigins, CORS). If
// the request is only a browser's question whether that is allowed, it answers, and returns true.
func (h *Handler) allowOrigin(w http.ResponseWriter, r *http.Request) bool {
	if len(h.origins) == 0 || !strings.HasPrefix(r.URL.Path, base) {
		return false
	}
	header := w.Header()
	header.Add("Vary", "Origin")
	origin := r.Header.Get("Origin")
	if !h.origins[origin] {
		return false
	}
	header.Set("Access-Control-Allow-Origin", origin)
	header.Set("Access-Control-Expose-Headers", "Chronos-Position, Chronos-Time, ETag, Retry-After")
	header.Set("Cross-Origin-Resource-Policy", "cross-origin")
	if r.Method != http.MethodOptions || r.Header.Get("Access-Control-Request-Method") == "" {
		return false
	}
	header.Set("Access-Control-Allow-Methods", "GET, PUT, POST, DELETE")
	header.Set("Access-Control-Allow-Headers", "Authorization, Chronos-By-Hand, Chronos-Deadline, Chronos-Keep-Level, Chronos-Position, Chronos-Repeating-For, Chronos-Request-Id, Content-Type, If-Match, If-None-Match, Idempotency-Key, Last-Event-ID, X-Requested-With")
	header.Set("Access-Control-Max-Age", "600")
	w.WriteHeader(http.StatusNoContent)
	return true
}
