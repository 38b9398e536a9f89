package chronoshttp

import (
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

// showJob converts a job to the form that the API returns.
func (c *call) showJob(j chronos.Job) apijson.Job {
	s := j.State
	return apijson.Job{
		ID: j.ID, Version: j.Version, Note: j.Note, InWords: c.inWords(j.Schedule, j.ID), Definition: showDefinition(j),
		State: apijson.State{
			Kind: s.Kind, CreatedAt: s.CreatedAt, UpdatedAt: s.UpdatedAt, Actor: s.Actor, Generation: s.Generation,
			Paused: s.Paused, PausedBy: s.PausedBy, PauseNote: s.PauseNote, PausedAt: s.PausedAt,
			PausedUntil: s.PausedUntil, HoldsAll: s.HoldsAll, SkipDue: s.SkipDue, PausedGroups: s.PausedGroups, Schedules: s.Schedules,
			NextDue: s.NextDue, LastDue: s.LastDue, Exhausted: s.Exhausted, Retiring: s.Retiring, Runs: s.Runs,
			Unfinished: s.Unfinished, Buffered: s.Buffered, Triggers: s.Triggers, NextTrigger: s.NextTrigger, Failures: s.Failures,
			LastStatus: s.LastStatus, LastEnd: s.LastEnd, LastSuccess: s.LastSuccess,
			SucceedBy: s.SucceedBy, Overdue: s.Overdue,
		},
	}
}

// inWords describes the stored schedule of a job, or with store.SeriesID that of a group.
func (c *call) inWords(s chronos.Schedule, id string) string {
	return bridge.Of(c.sched()).DescribeSchedule(s.String(), id)
}

// showDefinition converts what a program declares of a job to the form that the API returns.
func showDefinition(j chronos.Job) apijson.Definition {
	d := apijson.Definition{
		Schedule: j.Schedule.String(), Handler: j.Handler, Labels: j.Labels, Description: j.Description,
		Overlap: j.Overlap, TriggerOverlap: j.TriggerOverlap, Parallel: j.Parallel, BufferMax: j.BufferMax, Misfire: j.Misfire, CatchUpMax: j.CatchUpMax,
		CatchUpWindow: apijson.Duration(j.CatchUpWindow), StartDeadline: apijson.Duration(j.StartDeadline),
		Expires: apijson.Duration(j.Expires), Delivery: j.Delivery,
		Timeout: apijson.Duration(j.Timeout), Priority: j.Priority, MaxRuns: j.MaxRuns, RemoveAfter: j.RemoveAfter,
		PauseOnFailure: j.PauseOnFailure, PauseAfter: j.PauseAfterFailures, RunOnFullDisk: j.RunOnFullDisk,
		RunAtStart:    j.RunAtStart,
		SucceedWithin: apijson.Duration(j.SucceedWithin), PauseGroup: j.PauseGroupOnFailure,
	}
	d.Payload, d.PayloadBase64 = asText(j.Payload)
	if w := j.Webhook; w != nil {
		d.Webhook = &apijson.Webhook{
			URL: w.URL, SecretURL: w.SecretURL, Method: w.Method, Headers: w.Headers, SecretHeaders: w.SecretHeaders, BasicUser: w.BasicUser,
			BasicPassword: w.BasicPassword, Bearer: w.Bearer, Secrets: w.Secrets, SuccessCodes: w.SuccessCodes, RetryCodes: w.RetryCodes,
			MaxResponse: w.MaxResponse, FollowRedirects: w.FollowRedirects, PauseOnGone: w.PauseOnGone, ContentType: w.ContentType,
		}
	}
	if r := j.Retry; r != (chronos.Retry{}) {
		d.Retry = &apijson.Retry{
			MaxAttempts: r.MaxAttempts, Initial: apijson.Duration(r.Initial), Multiplier: r.Multiplier,
			Max: apijson.Duration(r.Max), MaxElapsed: apijson.Duration(r.MaxElapsed), NoJitter: r.NoJitter, MaxLost: r.MaxLost,
		}
	}
	if p := j.Placement; len(p.Labels) > 0 || p.EveryNode || p.Sticky {
		d.Placement = &apijson.Placement{Labels: p.Labels, EveryNode: p.EveryNode, Sticky: p.Sticky}
	}
	if f := j.Follow; f.Job != "" || len(f.Labels) > 0 {
		d.Follow = (*apijson.Follow)(&f)
	}
	if c := j.Concurrency; c != (chronos.Concurrency{}) {
		d.Concurrency = &apijson.Concurrency{
			Key: c.Key, Limit: c.Limit, Rate: c.Rate, Per: apijson.Duration(c.Per), PerGroup: c.PerGroup,
			RatePerGroup: c.RatePerGroup,
		}
	}
	if b := j.Batch; b != (chronos.Batch{}) {
		d.Batch = &apijson.Batch{Size: b.Size, Wait: apijson.Duration(b.Wait), ByGroup: b.ByGroup}
	}
	if r := j.Retention; r != (chronos.Retention{}) {
		d.Retention = &apijson.Retention{Age: apijson.Duration(r.Age), Count: r.Count, Versions: r.Versions}
	}
	return d
}

// toJob converts a definition from a request to a job.
func toJob(d apijson.Definition, id string) (chronos.Job, error) {
	j := chronos.Job{
		ID: id, Handler: d.Handler, Labels: d.Labels, Description: d.Description,
		Overlap: d.Overlap, TriggerOverlap: d.TriggerOverlap, Parallel: d.Parallel, BufferMax: d.BufferMax, Misfire: d.Misfire, CatchUpMax: d.CatchUpMax,
		CatchUpWindow: time.Duration(d.CatchUpWindow), StartDeadline: time.Duration(d.StartDeadline), Expires: time.Duration(d.Expires), Delivery: d.Delivery,
		Timeout: time.Duration(d.Timeout), Priority: d.Priority, MaxRuns: d.MaxRuns, RemoveAfter: d.RemoveAfter, PauseOnFailure: d.PauseOnFailure, PauseAfterFailures: d.PauseAfter, RunOnFullDisk: d.RunOnFullDisk, RunAtStart: d.RunAtStart,
		SucceedWithin: time.Duration(d.SucceedWithin), PauseGroupOnFailure: d.PauseGroup,
	}
	var err error
	if d.Schedule != "" {
		if j.Schedule, err = chronos.ParseSchedule(d.Schedule); err != nil {
			return j, err
		}
	}
	if j.Payload, err = payloadFrom("definition.payload", d.Payload, d.PayloadJSON, d.PayloadBase64); err != nil {
		return j, err
	}
	if w := d.Webhook; w != nil {
		j.Webhook = &chronos.Webhook{
			URL: w.URL, SecretURL: w.SecretURL, Method: w.Method, Headers: w.Headers, SecretHeaders: w.SecretHeaders, BasicUser: w.BasicUser,
			BasicPassword: w.BasicPassword, Bearer: w.Bearer, Secrets: w.Secrets, SuccessCodes: w.SuccessCodes, RetryCodes: w.RetryCodes,
			MaxResponse: w.MaxResponse, FollowRedirects: w.FollowRedirects, PauseOnGone: w.PauseOnGone, ContentType: w.ContentType,
		}
	}
	if r := d.Retry; r != nil {
		j.Retry = chronos.Retry{MaxAttempts: r.MaxAttempts, Initial: time.Duration(r.Initial), Multiplier: r.Multiplier,
			Max: time.Duration(r.Max), MaxElapsed: time.Duration(r.MaxElapsed), NoJitter: r.NoJitter, MaxLost: r.MaxLost}
	}
	if p := d.Placement; p != nil {
		j.Placement = chronos.Placement{Labels: p.Labels, EveryNode: p.EveryNode, Sticky: p.Sticky}
	}
	if f := d.Follow; f != nil {
		j.Follow = chronos.Follow(*f)
	}
	if c := d.Concurrency; c != nil {
		j.Concurrency = chronos.Concurrency{Key: c.Key, Limit: c.Limit, Rate: c.Rate, Per: time.Duration(c.Per), PerGroup: c.PerGroup, RatePerGroup: c.RatePerGroup}
	}
	if b := d.Batch; b != nil {
		j.Batch = chronos.Batch{Size: b.Size, Wait: time.Duration(b.Wait), ByGroup: b.ByGroup}
	}
	if r := d.Retention; r != nil {
		j.Retention = chronos.Retention{Age: time.Duration(r.Age), Count: r.Count, Versions: r.Versions}
	}
	return j, nil
}
