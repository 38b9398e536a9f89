package main

import (
	"context"
	"database/sql"
	"net/http"
	"time"

	"github.com/chronos-go/chronos"
)

// shop has what requests and jobs share. Each feature has a file with its requests and its handlers.
//
// Two rules make every job safe to repeat, to delay, and to restore from a backup. First, a payload has only
// IDs, and the handler asks the database whether the work is still wanted. Second, each effect is recorded
// under those IDs, so that it happens once: in the status of an order, or as the idempotency key of a mail.
type shop struct {
	db   *sql.DB
	mail *mailer

	day        time.Duration // of the drip
	digestAt   string        // a cron expression
	relayEvery time.Duration

	scheduler    *chronos.Scheduler // nil in the web tier
	orders       *chronos.TypedJob[orderRef]
	digest       *chronos.TypedJob[customerRef]
	newsletter   *chronos.TypedJob[newsletterRef]
	triggerIndex func(context.Context, productRef) error
}

// The jobs that other code enqueues.
const (
	jobSignup     = "signup"
	jobDrip       = "drip"
	jobStopDrip   = "stop-drip"
	jobBookDigest = "book-digest"
	jobFulfill    = "fulfill"
	jobSettle     = "settle"
	jobConfirm    = "confirm"
	jobAnnounce   = "announce"
	jobIndex      = "index"
	jobErase      = "erase"
)

func (p *shop) route(mux *http.ServeMux) {
	mux.Handle("POST /customers", endpoint(p.postCustomer))
	mux.Handle("POST /customers/{id}/activate", endpoint(p.postActivate))
	mux.Handle("POST /customers/{id}/orders", endpoint(p.postOrder))
	mux.Handle("POST /orders/{id}/paid", endpoint(p.postPaid))
	mux.Handle("DELETE /customers/{id}/digest", endpoint(p.deleteDigest))
	mux.Handle("DELETE /customers/{id}", endpoint(p.deleteCustomer))
	mux.Handle("PUT /tenants/{tenant}/products/{name}", endpoint(p.putProduct))
	mux.Handle("POST /tenants/{tenant}/announcements", endpoint(p.postAnnouncement))
	mux.Handle("GET /search", endpoint(p.getSearch))
}

// defineJobs defines all jobs of the shop. Workers and tests call it at every start.
func (p *shop) defineJobs(s *chronos.Scheduler) {
	p.scheduler = s

	// By default, nothing is retried. This outlasts an outage of an hour and a half; after that, a person redrives.
	retry := chronos.Retry{MaxAttempts: 30, Max: 10 * time.Minute}
	job := func(id string) chronos.Job {
		return chronos.Job{ID: id, Parallel: 16, Retry: retry, Timeout: time.Minute}
	}

	chronos.Define(s, job(jobSignup), p.signup)
	chronos.Define(s, job(jobDrip), p.drip)
	chronos.Define(s, job(jobStopDrip), p.stopDrip)
	chronos.Define(s, job(jobErase), p.erase)

	p.digest = chronos.Define(s, chronos.Job{
		ID: "digest", Timeout: time.Minute, Priority: -10,
		// All customers of a zone are due at once, which would overload the mail server.
		Concurrency: chronos.Concurrency{Key: "digests", Limit: 32},
		// Nobody wants the morning's digest at night: it starts within six hours, and is tried for six more.
		StartDeadline: 6 * time.Hour,
		Retry:         chronos.Retry{MaxAttempts: 100, Max: 10 * time.Minute, MaxElapsed: 6 * time.Hour},
	}, p.sendDigest)
	chronos.Define(s, job(jobBookDigest), p.bookDigest) // also for a start without a backup; see the README

	fulfill, confirm := job(jobFulfill), job(jobConfirm)
	fulfill.PauseGroupOnFailure, confirm.PauseGroupOnFailure = true, true // a customer's later orders wait for the repair
	p.orders = chronos.Define(s, fulfill, p.fulfill)
	chronos.Define(s, confirm, p.confirm)
	chronos.Define(s, job(jobSettle), p.settle)

	chronos.Define(s, job(jobAnnounce), p.announce)
	newsletter := job("newsletter")
	// Tenants take turns at the 8 slots, and none gets more than half of them.
	newsletter.Concurrency = chronos.Concurrency{Key: "newsletters", Limit: 8, PerGroup: 4}
	p.newsletter = chronos.Define(s, newsletter, p.sendNewsletter)

	p.indexWith(chronos.Define(s, job(jobIndex), p.index))
	chronos.Define(s, chronos.Job{ID: "index-stale", Schedule: chronos.Every(time.Hour), RunAtStart: true, Retry: retry}, p.indexStale)

	// These two jobs need no Retry, because they are soon due again. If they keep failing, SucceedWithin raises an
	// alert.
	chronos.Define(s, chronos.Job{
		ID: "outbox", Schedule: chronos.Every(p.relayEvery), SucceedWithin: 60 * p.relayEvery,
		Priority: 10, Timeout: time.Minute,
	}, p.relay)
	chronos.Define(s, chronos.Job{ID: "outbox-prune", Schedule: chronos.Every(time.Hour), SucceedWithin: 24 * time.Hour}, p.pruneOutbox)
}
