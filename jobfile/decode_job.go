package jobfile

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/schedule"
)

// readTopLevel reads the outermost object of a job file, {"jobs": [...]}, and adds each job. For a
// JSON file the list arrives empty, because the parser has already passed its items to addJob to
// save memory.
func (d *decoder) readTopLevel(v Value) (err error) {
	hasJobList := false
	top := located{d, "", v}
	if v.Kind != Object {
		top.problem(`the file is %s; it has to be an object with a list of jobs: {"jobs": [...]}`, v.Kind)
		return nil
	}
	top.readFields(fields{"jobs": func(p located) {
		hasJobList = true
		if p.value.Kind == Null { // the file may be cut off, and would remove all jobs
			p.problem("is null; no jobs at all are written as []")
		} else if p.expectKind(List) {
			err = d.expectJobs(len(p.value.Items), p.value)
			for i := 0; i < len(p.value.Items) && err == nil; i++ {
				err = d.addJob(p.value.Items[i])
			}
		}
	}})
	if !hasJobList && len(d.problems) == 0 {
		top.problem(`the file has no list "jobs"; no jobs at all are written as {"jobs": []}`)
	}
	return err
}

// expectJobs makes room for the n items of a list of jobs, unless they need too much memory.
func (d *decoder) expectJobs(n int, list Value) error {
	d.memory.kept += int64(n) * int64(jobBytes)
	if err := d.memory.check(list); err != nil {
		return err
	}
	if n > 0 {
		d.jobs = make([]chronos.Job, 0, n)
		d.lineOfJob = make(map[string]int, n)
	}
	return nil
}

// addJob decodes one item of the list "jobs" and appends it to d.jobs. It records a problem if an
// earlier job has the same ID. An error means that reading has to stop.
func (d *decoder) addJob(v Value) error {
	if len(d.problems) >= MaxProblems {
		return nil
	}
	item := located{d, fmt.Sprintf("jobs[%d]", len(d.jobs)), v}
	job := d.decodeJob(item)
	if line, taken := d.lineOfJob[job.ID]; taken && job.ID != "" {
		item.problem("has the same ID as the job on line %d; IDs are unique", line)
	}
	d.lineOfJob[job.ID] = v.Line
	d.jobs = append(d.jobs, job)
	d.currentJobID = "" // decodeJob has set it, so that problems name the job
	return d.memory.check(v)
}

// decodeJob reads the fields of one job.
func (d *decoder) decodeJob(p located) chronos.Job {
	d.job = chronos.Job{}
	d.payload = payload{}
	// Read the ID first, so that the problems of all fields can name the job.
	if id, ok := p.value.field("id"); ok && id.Kind != Null {
		d.currentJobID = id.Text
	} else if p.value.Kind == Object {
		p.problem("has no id; every job has one of its own")
	}
	p.readFields(d.jobFields)
	if handler, ok := p.value.field("handler"); ok && handler.Kind == Null && d.job.Webhook == nil {
		located{d, join(p.path, "handler"), handler}.problem("is null; a job needs a handler or a webhook")
	}
	if d.payload.fieldsGiven > 1 {
		p.problem("has more than one of payload, payload_json and payload_base64; choose one")
	}
	d.job.Payload = d.payload.bytes
	d.memory.keep(cap(d.job.Payload))
	d.memory.discard(cap(d.job.Payload))
	return d.job
}

// jobFields returns the functions that read the fields of a job into j and content.
func jobFields(j *chronos.Job, content *payload) fields {
	return fields{
		"id": text(&j.ID), "schedule": cachedSchedule(&j.Schedule), "handler": text(&j.Handler), "webhook": webhook(&j.Webhook),
		"payload": content.text, "payload_json": content.json, "payload_base64": content.base64,
		"labels": mapOf(&j.Labels, text[string]), "description": text(&j.Description), "note": text(&j.Note),
		"overlap": oneOf(&j.Overlap, chronos.OverlapSkip, chronos.OverlapBufferOne, chronos.OverlapBufferAll,
			chronos.OverlapCancelOther, chronos.OverlapTerminateOther, chronos.OverlapAllowAll, chronos.OverlapQueue),
		"trigger_overlap": oneOf(&j.TriggerOverlap, chronos.OverlapSkip, chronos.OverlapBufferOne, chronos.OverlapBufferAll,
			chronos.OverlapCancelOther, chronos.OverlapTerminateOther, chronos.OverlapAllowAll, chronos.OverlapQueue),
		"parallel":     integer(&j.Parallel),
		"batch":        batch(&j.Batch),
		"buffer_max":   integer(&j.BufferMax),
		"misfire":      oneOf(&j.Misfire, chronos.MisfireLatest, chronos.MisfireEarliest, chronos.MisfireAll, chronos.MisfireSkip),
		"catch_up_max": integer(&j.CatchUpMax), "catch_up_window": duration(&j.CatchUpWindow), "start_deadline": duration(&j.StartDeadline), "expires": duration(&j.Expires),
		"retry": retry(&j.Retry), "delivery": oneOf(&j.Delivery, chronos.AtLeastOnce, chronos.AtMostOnce), "timeout": duration(&j.Timeout),
		"placement": placement(&j.Placement), "follow": follow(&j.Follow), "concurrency": concurrency(&j.Concurrency), "priority": integer(&j.Priority),
		"max_runs": integer(&j.MaxRuns), "remove_after": boolean(&j.RemoveAfter), "pause_on_failure": boolean(&j.PauseOnFailure),
		"pause_after_failures":   integer(&j.PauseAfterFailures),
		"pause_group_on_failure": boolean(&j.PauseGroupOnFailure),
		"run_at_start":           boolean(&j.RunAtStart),
		"run_on_full_disk":       boolean(&j.RunOnFullDisk),
		"succeed_within":         duration(&j.SucceedWithin), "retention": retention(&j.Retention),
	}
}

// cachedSchedule returns a function that reads a schedule into to. It parses the same text only once,
// because many jobs share one.
func cachedSchedule(to *chronos.Schedule) func(located) {
	return func(p located) {
		switch {
		case p.value.isExplicitNull():
			return
		case p.value.isEmpty(): // an unset variable would silently stop the job
			p.problem("is empty; leave it out of a job that only runs when it is triggered")
			return
		case !p.expectKind(String):
			return
		}
		s, known := p.decoder.schedules[p.value.Text]
		if !known {
			s = p.newSchedule()
		}
		*to = s
	}
}

// newSchedule checks a text that no earlier job has, and returns its schedule. That is not compiled,
// which would take more memory than its job. A text that only new jobs cannot have passes: whether
// the job is new shows when it is put.
func (p located) newSchedule() chronos.Schedule {
	d := p.decoder
	text := p.value.Text
	specs, err := schedule.Parse(text)
	if err == nil {
		_, err = d.compiler.Compile(specs...)
	}
	d.memory.discard(max(len(specs), 1) * compileGarbage)
	if err != nil {
		p.problem("%s", reasonOf(cmp.Or(chronos.Cron(text).Err(), err)))
		return chronos.Schedule{}
	}
	d.memory.keep(scheduleBytes + 2*len(specs)*ruleBytes - ruleBytes + 2*len(text)) // a list of rules may have room for as many again
	d.schedules[text] = chronos.Cron(text)
	return d.schedules[text]
}

// reasonOf returns the text of an error, without the field that a *chronos.FieldError names.
func reasonOf(err error) string {
	if bad := (*chronos.FieldError)(nil); errors.As(err, &bad) {
		return bad.Reason
	}
	return err.Error()
}

// payload collects the payload of a job, which can be written in three ways. fieldsGiven counts how
// many of them have a value.
type payload struct {
	bytes       []byte
	fieldsGiven int
}

// set takes the bytes of one field. A field without a value gives way to the others.
func (content *payload) set(b []byte, from Value) {
	switch {
	case from.Kind != Null && len(b) > 0:
		content.fieldsGiven++
		content.bytes = b
	case content.fieldsGiven == 0 && (content.bytes == nil || len(b) == 0): // an empty text wins over a null in payload_json
		content.bytes = b
	}
}

func (content *payload) text(field located) {
	if field.value.Kind != Null {
		content.set([]byte(field.asText()), field.value)
	}
}

// json reads the field payload_json: any JSON value, whose compact text becomes the payload.
func (content *payload) json(field located) {
	if path, ok := duplicateName(field.value); ok {
		field.problem("has %s%s twice; leave one of them out", field.path, path)
		return
	}
	var b bytes.Buffer
	field.value.appendJSON(&b)
	content.set(b.Bytes(), field.value)
}

// duplicateName returns the path from v to a name that occurs twice in an object, at any depth.
func duplicateName(v Value) (string, bool) {
	seen := make(map[string]bool, len(v.Fields))
	for _, f := range v.Fields {
		if seen[f.Name] {
			return "." + f.Name, true
		}
		seen[f.Name] = true
		if found, ok := duplicateName(f.Value); ok {
			return "." + f.Name + found, true
		}
	}
	for i, item := range v.Items {
		if found, ok := duplicateName(item); ok {
			return fmt.Sprintf("[%d]%s", i, found), true
		}
	}
	return "", false
}

// base64 reads the field payload_base64, and decodes it into the payload.
func (content *payload) base64(field located) {
	if field.value.Kind == Null || !field.expectKind(String) {
		return
	}
	b, err := base64.StdEncoding.DecodeString(field.value.Text)
	if err != nil {
		field.problem("is not base64 (the standard alphabet, with padding)")
	}
	content.set(b, field.value)
}

// retry returns a function that reads the fields of a retry policy into to.
func retry(to *chronos.Retry) func(located) {
	return object(fields{
		"max_attempts": integer(&to.MaxAttempts), "initial": duration(&to.Initial), "multiplier": number(&to.Multiplier),
		"max": duration(&to.Max), "max_elapsed": duration(&to.MaxElapsed), "no_jitter": boolean(&to.NoJitter),
		"max_lost": integer(&to.MaxLost),
	})
}

func placement(to *chronos.Placement) func(located) {
	return object(fields{"labels": mapOf(&to.Labels, text[string]), "every_node": boolean(&to.EveryNode), "sticky": boolean(&to.Sticky)})
}

func follow(to *chronos.Follow) func(located) {
	return object(fields{
		"job": text(&to.Job), "labels": mapOf(&to.Labels, text[string]), "each": boolean(&to.Each),
		"on": oneOf(&to.On, chronos.FollowSuccess, chronos.FollowFailure, chronos.FollowAny),
	})
}

func concurrency(to *chronos.Concurrency) func(located) {
	return object(fields{
		"key": text(&to.Key), "limit": integer(&to.Limit), "rate": integer(&to.Rate), "per": duration(&to.Per),
		"per_group": integer(&to.PerGroup), "rate_per_group": integer(&to.RatePerGroup),
	})
}

func batch(to *chronos.Batch) func(located) {
	return object(fields{"size": integer(&to.Size), "wait": duration(&to.Wait), "by_group": boolean(&to.ByGroup)})
}

func retention(to *chronos.Retention) func(located) {
	return object(fields{"age": duration(&to.Age), "count": integer(&to.Count), "versions": integer(&to.Versions)})
}

// webhook returns a function that reads the fields of a webhook into to.
func webhook(to **chronos.Webhook) func(located) {
	w := &chronos.Webhook{}
	known := fields{
		"url": text(&w.URL), "secret_url": optionalSecret(&w.SecretURL), "method": text(&w.Method), "headers": mapOf(&w.Headers, text[string]),
		"secret_headers": refuseBlank(mapOf(&w.SecretHeaders, secret)), "basic_user": text(&w.BasicUser), "basic_password": optionalSecret(&w.BasicPassword),
		"bearer": optionalSecret(&w.Bearer), "secrets": refuseBlank(list(&w.Secrets, secret)), "success_codes": list(&w.SuccessCodes, integer), "retry_codes": list(&w.RetryCodes, integer),
		"max_response": integer(&w.MaxResponse), "follow_redirects": integer(&w.FollowRedirects),
		"pause_on_gone": boolean(&w.PauseOnGone), "content_type": text(&w.ContentType),
	}
	return optional(func(p located) {
		p.readFields(known)
		p.decoder.memory.keep(webhookBytes)
		read := *w
		*to = &read
		*w = chronos.Webhook{}
	})
}
