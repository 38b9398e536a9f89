//go:build frameworks

package browsertest

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/go-chi/chi/v5"
	chiware "github.com/go-chi/chi/v5/middleware"
	"github.com/gorilla/csrf"
	"github.com/justinas/nosurf"
	"github.com/labstack/echo/v4"
	echoware "github.com/labstack/echo/v4/middleware"
)

func underChi(middleware ...func(http.Handler) http.Handler) program {
	return func(h http.Handler) http.Handler {
		r := chi.NewRouter()
		r.Use(middleware...)
		r.Mount("/chronos", http.StripPrefix("/chronos", h))
		return r
	}
}

func underEcho(middleware ...echo.MiddlewareFunc) program {
	return func(h http.Handler) http.Handler {
		e := echo.New()
		e.Pre(middleware...)
		e.Any("/chronos*", echo.WrapHandler(http.StripPrefix("/chronos", h)))
		return e
	}
}

func underGin(h http.Handler) http.Handler {
	gin.SetMode(gin.TestMode)
	r := gin.New()
	r.RedirectFixedPath = true
	r.RemoveExtraSlash = true
	r.Any("/chronos/*path", gin.WrapH(http.StripPrefix("/chronos", h)))
	return r
}

var slashRedirect = echoware.TrailingSlashConfig{RedirectCode: http.StatusMovedPermanently}

// starterKit has the middleware of mikestefanello/pagoda, except for Recover, which would hide a panic.
func starterKit(skipCSRF echoware.Skipper) program {
	return underEcho(
		echoware.RemoveTrailingSlashWithConfig(slashRedirect), echoware.Secure(), echoware.Gzip(),
		echoware.TimeoutWithConfig(echoware.TimeoutConfig{Timeout: time.Minute}),
		echoware.CSRFWithConfig(echoware.CSRFConfig{Skipper: skipCSRF, TokenLookup: "form:csrf", CookieHTTPOnly: true}),
	)
}

// byToken makes echo's CSRF middleware ask for its token, which it does not if Sec-Fetch-Site says same-origin.
// Browsers send that header to localhost, but not to other hosts over plain HTTP.
func byToken(p program) program {
	return func(h http.Handler) http.Handler {
		router := p(h)
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r = r.Clone(r.Context())
			r.Header.Del("Sec-Fetch-Site")
			router.ServeHTTP(w, r)
		})
	}
}

func isChronos(c echo.Context) bool { return strings.HasPrefix(c.Request().URL.Path, "/chronos") }

func timeout(next http.Handler) http.Handler { return http.TimeoutHandler(next, time.Minute, "") }

func gorilla(next http.Handler) http.Handler {
	protected := csrf.Protect(make([]byte, 32), csrf.Secure(false))(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		protected.ServeHTTP(w, csrf.PlaintextHTTPRequest(r))
	})
}

// sendToken is how programs pass a CSRF token to their scripts.
func sendToken(token func(*http.Request) string) func(http.Handler) http.Handler {
	return func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("X-CSRF-Token", token(r))
			next.ServeHTTP(w, r)
		})
	}
}

// addPolicy adds a content security policy to that of the handler, as a proxy does.
func addPolicy(policy string) echo.MiddlewareFunc {
	return func(next echo.HandlerFunc) echo.HandlerFunc {
		return func(c echo.Context) error {
			c.Response().Before(func() { c.Response().Header().Add("Content-Security-Policy", policy) })
			return next(c)
		}
	}
}

func TestFrameworks(t *testing.T) {
	streams := func(d *desk) {
		d.has("#live", "live")
		d.pauseWorks()
	}
	polls := func(d *desk) {
		d.has("#live[title*=middleware]", "polling")
		d.pauseWorks()
	}
	keepsJob := func(d *desk) {
		d.settled()
		d.visit("new-job")
		d.enter("id", "report")
		d.fill("handler", "other")
		d.click("#save")
		d.complains("id", "is taken")
	}
	namesCSRF := func(d *desk) { d.pauseFails("exempt") }
	says := func(text string) func(*desk) { return func(d *desk) { d.has("body", text) } }

	for _, c := range []struct {
		name, path string
		program    program
		check      func(*desk)
	}{
		{"chi", "/chronos", underChi(chiware.CleanPath, chiware.URLFormat, chiware.Compress(5, "text/*", "application/*"), chiware.Timeout(time.Minute)), streams},
		{"chi StripSlashes", "/chronos/", underChi(chiware.StripSlashes), streams},
		{"chi RedirectSlashes", "/chronos/", underChi(chiware.RedirectSlashes), streams},
		{"chi NoCache", "/chronos/", underChi(chiware.NoCache), keepsJob},
		{"chi TimeoutHandler", "/chronos/", underChi(timeout, chiware.Compress(5)), polls},
		{"chi gorilla", "/chronos/", underChi(gorilla), namesCSRF},
		{"chi gorilla with token", "/chronos/", underChi(gorilla, sendToken(csrf.Token)), streams},
		{"chi nosurf", "/chronos/", underChi(nosurf.NewPure), namesCSRF},
		{"chi nosurf with token", "/chronos/", underChi(nosurf.NewPure, sendToken(nosurf.Token)), streams},
		{"chi without StripPrefix", "/chronos/", func(h http.Handler) http.Handler {
			r := chi.NewRouter()
			r.Mount("/chronos", h)
			return r
		}, says("http.StripPrefix")},

		{"echo Gzip and CSRF", "/chronos/", byToken(underEcho(echoware.Gzip(), echoware.CSRF(), echoware.ContextTimeout(time.Minute))), streams},
		{"echo RemoveTrailingSlash", "/chronos/", underEcho(echoware.RemoveTrailingSlash()), streams},
		{"echo RemoveTrailingSlash without one", "/chronos", underEcho(echoware.RemoveTrailingSlash()), streams},
		{"echo AddTrailingSlash", "/chronos/", underEcho(echoware.AddTrailingSlash()), says("exempt")},
		{"echo AddTrailingSlash with Skipper", "/chronos", underEcho(echoware.AddTrailingSlashWithConfig(echoware.TrailingSlashConfig{Skipper: isChronos})), streams},
		{"echo AddTrailingSlash by redirect", "/chronos", underEcho(echoware.AddTrailingSlashWithConfig(slashRedirect)), says("exempt")},
		{"echo Timeout", "/chronos/", underEcho(echoware.TimeoutWithConfig(echoware.TimeoutConfig{Timeout: time.Minute})), polls},
		{"echo Secure", "/chronos/", underEcho(echoware.SecureWithConfig(echoware.SecureConfig{ContentSecurityPolicy: "default-src 'none'"})), streams},
		{"echo second policy", "/chronos", underEcho(addPolicy("default-src 'self'")), streams},
		{"echo second policy with nonce", "/chronos/", underEcho(addPolicy("script-src 'nonce-abcd'")), says("Content-Security-Policy")},
		{"echo starter kit", "/chronos/", byToken(starterKit(nil)), namesCSRF},
		{"echo starter kit with Skipper", "/chronos/", byToken(starterKit(isChronos)), polls},
		{"echo starter kit with Sec-Fetch-Site", "/chronos/", starterKit(nil), polls},

		{"gin", "/chronos", underGin, streams},
		{"gin RedirectSlashes", "/chronos/", func(h http.Handler) http.Handler {
			r := underGin(h).(*gin.Engine)
			r.Any("/chronos", gin.WrapH(http.StripPrefix("/chronos", h)))
			return chiware.RedirectSlashes(r)
		}, streams},
		{"gin TimeoutHandler", "/chronos/", func(h http.Handler) http.Handler { return timeout(underGin(h)) }, polls},
	} {
		t.Run(c.name, func(t *testing.T) { c.check(browse(t, c.program, c.path)) })
	}
}
