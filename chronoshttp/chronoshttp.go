package chronoshttp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
)

// Defaults of a Config.
const (
	defaultMaxBody    = 1 << 20
	defaultMaxStreams = 100
	defaultHeartbeat  = 15 * time.Second
	defaultChallenge  = `Bearer realm="chronos"`
)

// Config has the options of a Handler.
type Config struct {
	// Scheduler is the scheduler to serve. Required. The handler does not close it.
	Scheduler *chronos.Scheduler
	// Authorize decides about every request, including the pages of the dashboard. Default:
	// every request is refused.
	//
	// It returns the name of the caller, at most 256 bytes, which is stored as the actor of
	// versions, pauses and triggers. If it returns ErrUnauthenticated, the response is 401, and
	// after any other error 403. The text of the error is logged, not sent.
	//
	// If it returns no name, the pause of a group gets the actor "anonymous". So a pause through the
	// API never counts as your program's own.
	//
	// One request can call Authorize thousands of times: a list calls it for each job (see Access), and
	// leaves out the refused jobs. So it should be fast and change nothing. Do costly work, such as
	// looking up the caller or checking a signature, once in a middleware.
	//
	// While a stream of events is open, it is called again every Heartbeat. The dashboard calls it
	// for each Action to learn what it may offer (Access.Probe).
	Authorize func(r *http.Request, a Access) (actor string, err error)
	// Challenge is sent as WWW-Authenticate with every 401. With `Basic realm="chronos"`,
	// browsers ask for a password. Default `Bearer realm="chronos"`, with which they do not.
	Challenge string
	// AllowedOrigins lists the origins whose pages may call the API (CORS), each as
	// "scheme://host" or "scheme://host:port". Default: none.
	//
	// Their requests need an Authorization header: a response to a request with cookies is not
	// shown to them. A POST also needs Content-Type: application/json, X-Requested-With or
	// Idempotency-Key, so that the browser asks this handler first.
	AllowedOrigins []string
	// TrustedOrigins lists the origins under which a proxy serves the dashboard, if it changes
	// the Host header. Their writes are accepted although the browser marks them as cross-site.
	// Default: none.
	TrustedOrigins []string
	// NoDashboard serves only the API.
	NoDashboard bool
	// AllowBackup lets callers whom Authorize allows ActionBackup download a backup. A backup contains the secrets of
	// webhooks, which no other call shows. Default: nobody can.
	AllowBackup bool
	// AllowPayloads lets callers whom Authorize allows ActionPayload read the payloads of triggers and of
	// groups' schedules. Default: nobody can.
	AllowPayloads bool
	// AllowRecover lets callers whom Authorize allows ActionRecover continue a cluster that has lost its majority
	// (Scheduler.Recover). Set it before you need it: a survivor that is restarted may lose its state. Default:
	// nobody can.
	AllowRecover bool
	// AllowRemoveMember lets callers whom Authorize allows ActionRemoveMember remove a node from the cluster.
	// Default: nobody can.
	AllowRemoveMember bool
	// AllowErase lets callers whom Authorize allows ActionErase erase a group (Scheduler.Erase) or a job. Default:
	// nobody can.
	AllowErase bool
	// MaxBody is the maximum size of a request's body. Default 1 MiB, and 6 MiB for triggers, which takes the largest
	// payload in any encoding. A value that you set applies to triggers, too; 2 MiB suffice for chronosclient.
	MaxBody int64
	// MaxStreams is how many streams of events may be open at once. Further ones get 503.
	// Default 100.
	MaxStreams int
	// Heartbeat is how often a stream of events sends a sign of life, so that proxies keep it
	// open. Default 15 s, at least 1 s.
	Heartbeat time.Duration
	// Logger receives refusals, errors that are not the caller's fault and, at the level Debug,
	// how many jobs a request has left out. Default slog.Default().
	Logger *slog.Logger
}

// Handler is an http.Handler that serves the API and the dashboard. To mount it under a prefix,
// use http.StripPrefix.
type Handler struct {
	config  Config
	limits  limits
	log     *slog.Logger
	guard   *http.CrossOriginProtection
	origins map[string]bool // that CORS lets in
	assets  map[string]asset
	streams chan struct{} // a place for each stream

	maxTriggerBody int64
	budget         budget

	warnedOfFlush sync.Once

	closed context.Context
	end    context.CancelFunc
}

// New returns the handler for the API and the dashboard. Config says who may use them.
func New(c Config) (*Handler, error) {
	maxTriggerBody := cmp.Or(c.MaxBody, defaultMaxTriggerBody) // before MaxBody gets its default
	if err := c.checkAndFill(); err != nil {
		return nil, err
	}
	h := &Handler{
		config: c, limits: defaultLimits, log: c.Logger, guard: http.NewCrossOriginProtection(),
		origins: map[string]bool{}, streams: make(chan struct{}, c.MaxStreams),
		maxTriggerBody: maxTriggerBody,
	}
	for _, origin := range c.AllowedOrigins {
		h.origins[origin] = true
		if err := h.guard.AddTrustedOrigin(origin); err != nil {
			return nil, configError("AllowedOrigins", err.Error())
		}
	}
	for _, origin := range c.TrustedOrigins {
		if err := h.guard.AddTrustedOrigin(origin); err != nil {
			return nil, configError("TrustedOrigins", err.Error())
		}
	}
	if !c.NoDashboard {
		h.assets = loadAssets()
	}
	h.closed, h.end = context.WithCancel(context.Background())
	return h, nil
}

// checkAndFill refuses invalid fields, and sets defaults for those that are not set.
func (c *Config) checkAndFill() error {
	switch {
	case c.Scheduler == nil:
		return configError("Scheduler", "is required: pass what chronos.New gave")
	case c.MaxBody < 0:
		return configError("MaxBody", "is negative")
	case c.MaxStreams < 0:
		return configError("MaxStreams", "is negative")
	case c.Heartbeat != 0 && c.Heartbeat < time.Second:
		return configError("Heartbeat", fmt.Sprintf("%v is below 1s", c.Heartbeat))
	}
	c.MaxBody = cmp.Or(c.MaxBody, defaultMaxBody)
	c.MaxStreams = cmp.Or(c.MaxStreams, defaultMaxStreams)
	c.Heartbeat = cmp.Or(c.Heartbeat, defaultHeartbeat)
	c.Logger = cmp.Or(c.Logger, slog.Default())
	return nil
}

// configError is an error about a field of Config.
func configError(field, reason string) error {
	return &chronos.FieldError{Field: "Config." + field, Reason: reason}
}

// Close ends the streams of events, and answers the requests that wait for an execution. http.Server.Shutdown would
// wait for them, so pass Close to http.Server.RegisterOnShutdown. Other requests continue.
func (h *Handler) Close() { h.end() }

// ServeHTTP serves a request: a call of the API, or a file of the dashboard. It refuses cross-site request forgery.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	secure(w.Header())
	if h.allowOrigin(w, r) {
		return
	}
	if err := h.guard.Check(r); err != nil {
		h.sendProblem(w, r, problem{Status: http.StatusForbidden, Code: codeCrossOrigin,
			Detail: "a page of another origin sent this; if a proxy serves the dashboard under another host, name it in Config.TrustedOrigins"})
		return
	}
	if h.origins[r.Header.Get("Origin")] && !needsPreflight(r) {
		h.sendProblem(w, r, problem{Status: http.StatusForbidden, Code: codeCrossOrigin,
			Detail: "a page of another origin has to send Content-Type: application/json, X-Requested-With or Idempotency-Key with a POST"})
		return
	}
	call, refused := findRoute(r)
	if refused != nil {
		if refused.Status == http.StatusNotFound && h.serveDashboard(w, r) {
			return
		}
		h.sendProblem(w, r, *refused)
		return
	}
	h.runRoute(w, withConditions(r), call)
}

// runRoute carries out a call of the API, if the caller is allowed to make it.
func (h *Handler) runRoute(w http.ResponseWriter, r *http.Request, call call) {
	rt := call.route
	w.Header().Set("Cache-Control", "no-store")
	call.h = h
	call.w = w
	call.r = r
	access := Access{Action: rt.action, Job: call.jobID(), Execution: call.execution()}
	actor, refused := h.authorize(r, access)
	if refused != nil {
		h.sendProblem(w, r, *refused)
		return
	}
	call.bounds = bridge.Bounds{NoOutputs: true, Failures: h.limits.failures}
	call.actor = actor
	ctx := chronos.WithActor(r.Context(), actor)
	ctx = chronos.WithNote(ctx, call.param(paramNote.name))
	call.ctx = bridge.WithScope(ctx, func(s *bridge.Scope) { s.Bounds, s.ByHand = &call.bounds, call.isByHand() })
	r.Body = http.MaxBytesReader(w, r.Body, call.maxBody())
	call.claim = &claim{budget: &h.budget}
	defer call.claim.release() // also after a panic
	err := rt.checkParams(&call)
	if err == nil {
		err = call.checkFilters()
	}
	if err == nil {
		err = call.keepLevelIfAsked()
	}
	if err == nil {
		err = call.syncIfAsked()
	}
	if err == nil && rt.body == nil { // or else readBody checks it
		err = call.refuseIfLate()
	}
	if err == nil {
		err = rt.run(&call)
	}
	call.forgetBody()
	if err != nil {
		h.fail(countedWriter{w, call.claim}, r, call.withEarlierEffect(cmp.Or(call.failure, err)))
	} else if call.leftOut > 0 {
		h.log.Debug("chronoshttp: left out jobs that Authorize refused", "path", bridge.Shorten(r.URL.Path), "count", call.leftOut, "error", forLog(call.firstRefusal))
	}
}

// fail answers with an error.
func (h *Handler) fail(w http.ResponseWriter, r *http.Request, err error) {
	if r.Context().Err() != nil && errors.Is(err, context.Canceled) {
		return // nobody listens any more
	}
	p := problemOf(err)
	switch {
	case p.isRoutine:
		h.log.Debug("chronoshttp: asked the caller to repeat a request", "method", r.Method, "path", bridge.Shorten(r.URL.Path), "error", forLog(err))
	case p.Status >= http.StatusInternalServerError && p.Code != codeNoStreaming: // that one is logged once
		h.log.Warn("chronoshttp: request failed", "method", r.Method, "path", bridge.Shorten(r.URL.Path), "error", forLog(err),
			"advice", "if this repeats, run chronos status against this node")
	}
	h.sendProblem(w, r, p)
}

// forLog shortens an error that quotes much of a request. Any other keeps its type, for the program's log handler.
func forLog(err error) error {
	if short := bridge.Shorten(err.Error()); short != err.Error() {
		return errors.New(short)
	}
	return err
}
