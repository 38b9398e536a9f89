package chronos

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

var (
	overlapNames = map[store.Overlap]Overlap{
		store.Overlap_OVERLAP_SKIP: OverlapSkip, store.Overlap_OVERLAP_BUFFER_ONE: OverlapBufferOne,
		store.Overlap_OVERLAP_BUFFER_ALL: OverlapBufferAll, store.Overlap_OVERLAP_CANCEL_OTHER: OverlapCancelOther,
		store.Overlap_OVERLAP_TERMINATE_OTHER: OverlapTerminateOther, store.Overlap_OVERLAP_ALLOW_ALL: OverlapAllowAll,
		store.Overlap_OVERLAP_QUEUE: OverlapQueue,
	}
	misfireNames = map[store.Misfire]Misfire{
		store.Misfire_MISFIRE_LATEST: MisfireLatest, store.Misfire_MISFIRE_EARLIEST: MisfireEarliest,
		store.Misfire_MISFIRE_ALL: MisfireAll, store.Misfire_MISFIRE_SKIP: MisfireSkip,
	}
	deliveryNames = map[store.Delivery]Delivery{
		store.Delivery_DELIVERY_AT_LEAST_ONCE: AtLeastOnce, store.Delivery_DELIVERY_AT_MOST_ONCE: AtMostOnce,
	}
)

// storedValue returns the stored value of a policy's name. The empty name selects the default.
func storedValue[C ~int32, N ~string](names map[C]N, name N) (C, bool) {
	if name == "" {
		return 0, true
	}
	for c, n := range names {
		if n == name {
			return c, true
		}
	}
	return 0, false
}

// definition converts a valid job to the form in which it is stored. It fills in every default, so
// that two ways to write the same job give equal definitions. Where the job has SecretKept, the
// secret comes from old, the stored definition.
func (j *Job) definition(old *store.Definition) *store.Definition {
	overlap, _ := storedValue(overlapNames, j.Overlap)
	misfire, _ := storedValue(misfireNames, j.Misfire)
	delivery, _ := storedValue(deliveryNames, j.Delivery)
	timing := j.Schedule.timing()
	def := &store.Definition{
		Schedule: timing.Schedule, FixedDelay: timing.FixedDelay, Until: timing.Until,
		Handler: j.Handler, Payload: j.Payload, Description: j.Description,
		Labels: labelRecords(j.Labels), Overlap: overlap, Misfire: misfire, Delivery: delivery,
		CatchUpWindow: int64(j.CatchUpWindow), StartDeadline: int64(j.StartDeadline), Expires: int64(j.Expires), Timeout: int64(j.Timeout),
		Priority: int32(j.Priority), MaxRuns: int64(j.MaxRuns), RemoveAfter: j.RemoveAfter,
		PauseOnFailure: j.PauseOnFailure, SucceedWithin: int64(j.SucceedWithin), KeepAge: int64(j.Retention.Age), KeepCount: int64(j.Retention.Count), KeepVersions: int64(j.Retention.Versions),
		Retry:      j.Retry.record(),
		NodeLabels: labelRecords(j.Placement.Labels), EveryNode: j.Placement.EveryNode, Sticky: j.Placement.Sticky,
		RunOnFullDisk: j.RunOnFullDisk, RunAtStart: j.RunAtStart, Follow: j.Follow.record(),
		PauseAfterFailures: int32(j.PauseAfterFailures), PauseGroupOnFailure: j.PauseGroupOnFailure, Parallel: int64(j.Parallel),
	}
	def.Batch = j.Batch.record()
	def.PerGroup = int64(j.Concurrency.PerGroup)
	def.RatePerGroup = int64(j.Concurrency.RatePerGroup)
	if j.Concurrency.Key != "" {
		def.ConcurrencyKey = j.Concurrency.Key
		def.ConcurrencyLimit = int64(cmp.Or(j.Concurrency.Limit, 1))
	}
	if j.Concurrency.Rate != 0 {
		def.ConcurrencyLimit = int64(j.Concurrency.Limit) // with a rate, the default is no limit
		def.RateLimit = int64(j.Concurrency.Rate)
	}
	if j.Concurrency.Rate != 0 || j.Concurrency.RatePerGroup != 0 {
		def.RatePeriod = int64(cmp.Or(j.Concurrency.Per, time.Minute))
	}
	if j.TriggerOverlap != "" {
		def.HasTriggerOverlap = true
		def.TriggerOverlap, _ = storedValue(overlapNames, j.TriggerOverlap)
	}
	if j.Overlap == OverlapSkip && def.Schedule == "" && !def.HasTriggerOverlap {
		store.ChooseSkip(def)
	}
	if overlap == store.Overlap_OVERLAP_BUFFER_ALL || j.TriggerOverlap == OverlapBufferAll {
		def.BufferMax = int64(cmp.Or(j.BufferMax, bufferMax))
	}
	if misfire == store.Misfire_MISFIRE_ALL {
		def.CatchUpMax = int64(cmp.Or(j.CatchUpMax, catchUpDefault))
		def.QueueLateRuns = j.Overlap == ""
	}
	if j.Webhook != nil {
		def.Webhook = j.Webhook.record(old.GetWebhook())
	}
	if len(def.Payload) == 0 {
		def.Payload = nil
	}
	return def
}

// definitionReplacing returns the definition of a valid job that replaces a stored one. It fails if
// the job has SecretKept for a secret that is not stored.
func (j *Job) definitionReplacing(old *store.Definition) (*store.Definition, error) {
	def := j.definition(old)
	if j.Webhook == nil {
		return def, nil
	}
	return def, j.Webhook.checkKeptSecrets(def.Webhook, old.GetWebhook())
}

// usualAttempts is Retry.MaxAttempts for a job that asks for retries, and gives no number.
const usualAttempts = 20

// record converts the policy to its stored form, with all defaults filled in.
func (r Retry) record() *store.Retry {
	attempts := 1
	if hasDelay := r.Initial != 0 || r.Multiplier != 0 || r.Max != 0; hasDelay {
		attempts = usualAttempts
	}
	return &store.Retry{
		MaxAttempts: int32(cmp.Or(r.MaxAttempts, attempts)), Initial: int64(cmp.Or(r.Initial, time.Second)),
		Multiplier: cmp.Or(r.Multiplier, 2), Max: int64(cmp.Or(r.Max, max(r.Initial, time.Hour))),
		MaxElapsed: int64(r.MaxElapsed), NoJitter: r.NoJitter, MaxLost: int32(r.MaxLost),
	}
}

// labelRecords converts labels to their stored form, sorted by key so that equal labels are
// equal records.
func labelRecords(labels map[string]string) []*store.Label {
	if len(labels) == 0 { // as with most jobs
		return nil
	}
	out := make([]*store.Label, 0, len(labels))
	for _, k := range slices.Sorted(maps.Keys(labels)) {
		out = append(out, &store.Label{Key: k, Value: labels[k]})
	}
	return out
}

func labelsFrom(labels []*store.Label) map[string]string {
	if len(labels) == 0 {
		return nil
	}
	out := make(map[string]string, len(labels))
	for _, l := range labels {
		out[l.Key] = l.Value
	}
	return out
}

// scheduleFrom converts the stored schedule of a job or a group, which id names. The result is empty if the text cannot
// be parsed, which the planner reports (NodeStatus.Trouble).
func (s *Scheduler) scheduleFrom(id, text string) Schedule {
	var sched schedule.Builder
	if specs, err := s.schedules.Specs(text); err == nil && text != "" {
		sched = schedule.NewBuilder(nil, specs...)
	}
	return Schedule{sched.OfJob(id)}
}

// timing converts a schedule for the store. The state machine needs a fixed delay, and parses no schedules.
func (s Schedule) timing() *store.Timing {
	t := &store.Timing{Schedule: s.String()}
	if specs := s.builder.Specs(); len(specs) == 1 && specs[0].Kind == schedule.KindAfter {
		spec := specs[0]
		t.FixedDelay = int64(spec.Period)
		if !spec.Until.IsZero() {
			t.Until = spec.Until.UnixNano()
		}
	}
	return t
}

// jobFrom converts a stored definition to a Job, without its secrets.
func (s *Scheduler) jobFrom(id string, def *store.Definition) Job {
	text := def.Schedule
	if raftfsm.Retired(def) {
		text = ""
	}
	j := Job{
		ID: id, Schedule: s.scheduleFrom(id, text), Handler: def.Handler, Payload: def.Payload, Description: def.Description,
		Labels: labelsFrom(def.Labels), Overlap: overlapNames[def.Overlap], BufferMax: int(def.BufferMax),
		Misfire: misfireNames[def.Misfire], CatchUpMax: int(def.CatchUpMax), CatchUpWindow: time.Duration(def.CatchUpWindow),
		StartDeadline: time.Duration(def.StartDeadline), Expires: time.Duration(def.Expires), Delivery: deliveryNames[def.Delivery],
		Timeout: time.Duration(def.Timeout), Priority: int(def.Priority), MaxRuns: int(def.MaxRuns),
		RemoveAfter: def.RemoveAfter, PauseOnFailure: def.PauseOnFailure, SucceedWithin: time.Duration(def.SucceedWithin),
		Retention:          Retention{Age: time.Duration(def.KeepAge), Count: int(def.KeepCount), Versions: int(def.KeepVersions)},
		Placement:          Placement{Labels: labelsFrom(def.NodeLabels), EveryNode: def.EveryNode, Sticky: def.Sticky},
		Concurrency:        Concurrency{Key: def.ConcurrencyKey, Limit: int(def.ConcurrencyLimit), Rate: int(def.RateLimit), Per: time.Duration(def.RatePeriod), PerGroup: int(def.PerGroup), RatePerGroup: int(def.RatePerGroup)},
		RunOnFullDisk:      def.RunOnFullDisk,
		RunAtStart:         def.RunAtStart,
		Batch:              batchFrom(def.Batch),
		Follow:             followFrom(def.Follow),
		PauseAfterFailures: int(def.PauseAfterFailures), PauseGroupOnFailure: def.PauseGroupOnFailure, Parallel: int(def.Parallel),
	}
	if r := def.Retry; r != nil {
		j.Retry = Retry{
			MaxAttempts: int(r.MaxAttempts), Initial: time.Duration(r.Initial), Multiplier: r.Multiplier,
			Max: time.Duration(r.Max), MaxElapsed: time.Duration(r.MaxElapsed), NoJitter: r.NoJitter, MaxLost: int(r.MaxLost),
		}
	}
	if def.QueueLateRuns {
		j.Overlap = "" // a Put would take OverlapSkip for a choice
	}
	if def.HasTriggerOverlap {
		j.TriggerOverlap = overlapNames[def.TriggerOverlap]
	}
	if def.Webhook != nil {
		j.Webhook = webhookFrom(def.Webhook)
	}
	return j
}

var endingNames = map[store.Ending]Ending{
	store.Ending_ENDING_SUCCESS: FollowSuccess, store.Ending_ENDING_FAILURE: FollowFailure, store.Ending_ENDING_ANY: FollowAny,
}

// record converts a Follow to its stored form, nil if the job follows nothing.
func (f Follow) record() *store.Follow {
	if f.isZero() {
		return nil
	}
	ending, _ := storedValue(endingNames, f.On)
	return &store.Follow{Job: f.Job, Labels: labelRecords(f.Labels), Ending: ending, Each: f.Each}
}

func followFrom(f *store.Follow) Follow {
	if f == nil {
		return Follow{}
	}
	return Follow{Job: f.Job, Labels: labelsFrom(f.Labels), On: endingNames[f.Ending], Each: f.Each}
}

// jobWithState converts a stored job, with its version and state.
func (s *Scheduler) jobWithState(id string, rec *store.Job, st *store.Schedule) Job {
	j := s.jobFrom(id, rec.Definition)
	j.Version = rec.Version
	j.Note = rec.Note
	j.State = stateFrom(rec, st, s.now())
	j.State.Kind = raftfsm.KindOf(rec)
	return j
}

// stateFrom returns what the scheduler knows about a job at the time now, apart from its
// definition.
func stateFrom(rec *store.Job, st *store.Schedule, now time.Time) JobState {
	out := JobState{
		CreatedAt: timeFrom(rec.CreatedAt), UpdatedAt: timeFrom(rec.UpdatedAt), Actor: rec.Actor, Generation: rec.Generation,
	}
	if st == nil {
		return out
	}
	out.Paused = st.Paused
	out.PausedBy = st.PauseActor
	out.PauseNote = st.PauseNote
	out.PausedAt = timeFrom(st.PausedAt)
	out.Schedules = int(st.GroupSchedules)
	out.PausedUntil = timeFrom(st.PauseUntil)
	out.HoldsAll = st.PauseHoldsAll
	out.SkipDue = timeFrom(st.SkipDue)
	out.NextDue = timeFrom(st.NextDue)
	out.LastDue = timeFrom(st.LastDue)
	out.Exhausted = st.Exhausted
	out.Runs = int(st.Runs)
	out.Unfinished = int(st.Active + st.ActiveGrouped)
	out.Buffered = len(st.Buffer) + int(st.Queued)
	out.Triggers = int(st.WaitingTriggers)
	out.NextTrigger = timeFrom(st.NextTrigger)
	out.PausedGroups = int(st.PausedGroups)
	out.Failures = int(st.Failures)
	out.LastStatus = statusNames[st.LastStatus]
	out.LastEnd = timeFrom(st.LastEnd)
	out.LastSuccess = timeFrom(st.LastSuccess)
	out.SucceedBy = timeFrom(raftfsm.SucceedBy(rec.Definition, st))
	out.Overdue = !out.SucceedBy.IsZero() && now.After(out.SucceedBy)
	out.Retiring = raftfsm.Retired(rec.Definition)
	return out
}
