package chronos

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

// Limits of a job's fields. The documentation of Job states them.
const (
	maxID            = 128
	maxHandler       = 128
	maxPayload       = 256 << 10
	maxLabels        = 32
	maxLabelKey      = 64
	maxLabelValue    = 256
	maxSelector      = 4 << 10 // bytes of the text of a LabelQuery
	maxSelectorTerms = 64
	maxDescription   = 1 << 10
	maxNote          = 1 << 10
	maxActor         = 256
	maxKey           = 256 // of an idempotency key
	maxAttempts      = 10_000
	maxPriority      = 100
	bufferMax        = 1_000
	maxSlots         = 1_000_000
	maxRate          = 1_000_000_000
	maxKeyName       = 128 // of a concurrency key
	catchUpDefault   = 100
	catchUpMost      = 10_000
	maxDuration      = 100 * 365 * 24 * time.Hour // so that adding it to a time never overflows
)

// checkJob makes the checks of a job that need no state. An error names the field.
func (s *Scheduler) checkJob(j *Job) error {
	for _, check := range []func() error{
		func() error { return checkID("Job.ID", j.ID) },
		j.checkTarget,
		func() error { return s.checkScheduleCompiles(j) },
		j.checkTexts,
		func() error { return checkLabels("Job.Labels", j.ownLabels()) },
		j.checkPlacement,
		j.checkFollow,
		j.checkConcurrency,
		j.checkBatch,
		j.checkPolicies,
		j.checkNumbers,
		j.Retry.check,
		j.checkOwnWebhook,
	} {
		if err := check(); err != nil {
			return err
		}
	}
	s.warnOfAlarmLabel(j)
	return nil
}

// checkAgainstStored makes the checks of a job that depend on the stored one that it replaces.
func (s *Scheduler) checkAgainstStored(j *Job, owner string, old planner.StoredJob) error {
	if err := s.checkScheduleDialect(j, old); err != nil {
		return err
	}
	if j.keepsSecrets() {
		if err := j.checkWebhook(old.Job.GetDefinition()); err != nil {
			return err
		}
	}
	return s.checkDueTimeLeft(j, owner, old)
}

// checkInList makes all checks of one job in a list. Most jobs pass whatever is stored, so it reads the
// stored job only for the others.
func (s *Scheduler) checkInList(j *Job, owner string, listed func(id string) *Job) error {
	if err := s.checkJob(j); err != nil {
		return err
	}
	if warnings, wrong := j.Schedule.builder.Review(); j.keepsSecrets() || wrong != nil || len(warnings) > 0 || s.scheduleHasEnded(j) {
		old, err := s.readJob(j.ID)
		if err != nil {
			return err
		}
		if err := s.checkAgainstStored(j, owner, old); err != nil {
			return err
		}
	}
	return s.checkFollowCycle(j, listed)
}

// checkScheduleCompiles refuses a malformed schedule. One that many jobs share is compiled only once.
func (s *Scheduler) checkScheduleCompiles(job *Job) error {
	if job.Schedule.builder.Err() == nil && !job.Schedule.IsZero() && s.schedules.Knows(job.Schedule.String(), job.ID, job.Schedule.builder.Specs()) {
		return nil
	}
	return scheduleError(job.Schedule.builder.HashKey(job.ID).CheckAsStored()) // checkScheduleDialect refuses more
}

// checkScheduleDialect looks for schedules that were copied from another scheduler and mean something
// else here. It refuses one if that is certain, and warns once if it is possible. It accepts a
// schedule that is already stored for the job.
func (s *Scheduler) checkScheduleDialect(j *Job, old planner.StoredJob) error {
	warnings, wrong := j.Schedule.builder.Review()
	if wrong == nil && len(warnings) == 0 {
		return nil
	}
	text := j.Schedule.String()
	if old.Job.GetDefinition().GetSchedule() == text {
		return nil
	}
	if wrong != nil {
		return scheduleError(wrong)
	}
	if s.schedules.FirstWarning(text) {
		for _, reason := range warnings {
			s.log.Warn("chronos: schedule may not say what was meant", "job", j.ID, "schedule", text, "reason", reason,
				"advice", "check its due times with chronos next, and correct the schedule if needed")
		}
	}
	return nil
}

// checkDueTimeLeft refuses a schedule whose due times have all passed. There are four exceptions: the
// stored job has that schedule already, Until ends it, the job has RemoveAfter, or a missed due time may still run.
func (s *Scheduler) checkDueTimeLeft(job *Job, owner string, old planner.StoredJob) error {
	if !s.scheduleHasEnded(job) {
		return nil
	}
	def := job.definition(old.Job.GetDefinition())
	if old.Job != nil && proto.Equal(old.Job.Definition, def) {
		return nil
	}
	if owner != "" { // it decides whether the job returns as the same
		def.Labels = withOwner(def.Labels, owner)
	}
	_, err := s.dueAfterPut(job, def, old, s.now()) // a dry run: it fails unless one of the exceptions applies
	return err
}

// scheduleHasEnded reports whether a job has a schedule that gives no due time after now.
func (s *Scheduler) scheduleHasEnded(job *Job) bool {
	text := job.Schedule.String()
	if text == "" {
		return false
	}
	sched, err := s.schedules.Get(text, job.ID)
	if err != nil {
		return true // dueAfterPut reports the error
	}
	_, ahead := sched.Next(s.now())
	return !ahead
}

// checkFollowCycle refuses j if its chain of Follow.Job IDs leads back to j. The depth limit stops other
// cycles, and those longer than store.DepthMax, when they run. listed finds the jobs of the same call,
// which replace stored ones.
func (s *Scheduler) checkFollowCycle(j *Job, listed func(id string) *Job) error {
	chain := []string{j.ID}
	for next := j.Follow.Job; next != "" && len(chain) <= store.DepthMax; {
		chain = append(chain, next)
		if next == j.ID {
			return invalid("Job.Follow.Job", "makes the jobs follow each other in a circle: %s", strings.Join(chain, " follows "))
		}
		if other := listed(next); other != nil {
			next = other.Follow.Job
			continue
		}
		old, err := s.readJob(next)
		if err != nil {
			return err
		}
		next = old.Job.GetDefinition().GetFollow().GetJob()
	}
	return nil
}

// checkTarget requires exactly one of Handler and Webhook.
func (j *Job) checkTarget() error {
	switch {
	case j.Handler == "" && j.Webhook == nil:
		return invalid("Job.Handler", "is required unless Webhook is set")
	case j.Handler != "" && j.Webhook != nil:
		return invalid("Job.Handler", "and Webhook exclude each other; set one")
	}
	return checkText("Job.Handler", j.Handler, maxHandler)
}

func (j *Job) checkTexts() error {
	if len(j.Payload) > maxPayload {
		return invalid("Job.Payload", "has %d bytes; at most %d are allowed: store it elsewhere and pass a reference", len(j.Payload), maxPayload)
	}
	if err := checkText("Job.Description", j.Description, maxDescription); err != nil {
		return err
	}
	return checkText("Job.Note", j.Note, maxNote)
}

// checkPlacement refuses fields that EveryNode excludes, and invalid labels.
func (j *Job) checkPlacement() error {
	if j.Placement.EveryNode {
		const each = "excludes %s: each node has executions of its own"
		switch specs := j.Schedule.builder.Specs(); {
		case j.Placement.Sticky:
			return invalid("Job.Placement.EveryNode", "excludes Sticky: there is nothing to choose")
		case j.MaxRuns != 0:
			return invalid("Job.Placement.EveryNode", each, "MaxRuns")
		case len(specs) == 1 && specs[0].Kind == schedule.KindAfter:
			return invalid("Job.Placement.EveryNode", each, "a Schedule of After")
		}
	}
	return checkLabels("Job.Placement.Labels", j.Placement.Labels)
}

func (j *Job) checkConcurrency() error {
	c := j.Concurrency
	switch {
	case c.Key == "" && c.Limit != 0:
		return invalid("Job.Concurrency.Key", "is required with a Limit")
	case c.Key == "" && c.Rate != 0:
		return invalid("Job.Concurrency.Key", "is required with a Rate")
	case c.Rate < 0 || c.Rate > maxRate:
		return invalid("Job.Concurrency.Rate", "%d is not between 0 and %d", c.Rate, maxRate)
	case c.RatePerGroup < 0 || c.RatePerGroup > maxRate:
		return invalid("Job.Concurrency.RatePerGroup", "%d is not between 0 and %d", c.RatePerGroup, maxRate)
	case c.Rate == 0 && c.RatePerGroup == 0 && c.Per != 0:
		return invalid("Job.Concurrency.Rate", "is required with Per, unless RatePerGroup is set")
	case c.Per != 0 && (c.Per < time.Second || c.Per > maxDuration):
		return invalid("Job.Concurrency.Per", "%v is not between 1s and %v", c.Per, maxDuration)
	case c.Rate != 0 && j.RunOnFullDisk:
		return invalid("Job.Concurrency.Rate", "excludes RunOnFullDisk: attempts cannot be counted while the disk is full")
	case c.RatePerGroup != 0 && j.RunOnFullDisk:
		return invalid("Job.Concurrency.RatePerGroup", "excludes RunOnFullDisk: attempts cannot be counted while the disk is full")
	case j.Parallel < 0 || j.Parallel > maxSlots:
		return invalid("Job.Parallel", "%d is not between 0 and %d", j.Parallel, maxSlots)
	case c.PerGroup < 0 || c.PerGroup > maxSlots:
		return invalid("Job.Concurrency.PerGroup", "%d is not between 0 and %d", c.PerGroup, maxSlots)
	case c.Limit < 0 || c.Limit > maxSlots:
		return invalid("Job.Concurrency.Limit", "%d is not between 0 and %d", c.Limit, maxSlots)
	}
	return checkText("Job.Concurrency.Key", c.Key, maxKeyName)
}

// checkPolicies refuses policies that do not exist.
func (j *Job) checkPolicies() error {
	if _, ok := storedValue(overlapNames, j.Overlap); !ok {
		return invalid("Job.Overlap", "%q is not an overlap policy; use one of the Overlap constants", j.Overlap)
	}
	if _, ok := storedValue(overlapNames, j.TriggerOverlap); !ok {
		return invalid("Job.TriggerOverlap", "%q is not an overlap policy; use one of the Overlap constants", j.TriggerOverlap)
	}
	if _, ok := storedValue(misfireNames, j.Misfire); !ok {
		return invalid("Job.Misfire", "%q is not a misfire policy; use one of the Misfire constants", j.Misfire)
	}
	if _, ok := storedValue(deliveryNames, j.Delivery); !ok {
		return invalid("Job.Delivery", "%q is not a delivery; use AtLeastOnce or AtMostOnce", j.Delivery)
	}
	if j.PauseOnFailure && j.PauseAfterFailures != 0 {
		return invalid("Job.PauseAfterFailures", "excludes PauseOnFailure, which means 1; set one of them")
	}
	return nil
}

// checkNumbers refuses numbers and durations that are out of range.
func (j *Job) checkNumbers() error {
	for _, n := range []struct {
		field    string
		v        int
		min, max int
	}{
		{"Job.BufferMax", j.BufferMax, 0, bufferMax},
		{"Job.CatchUpMax", j.CatchUpMax, 0, catchUpMost},
		{"Job.Priority", j.Priority, -maxPriority, maxPriority},
		{"Job.MaxRuns", j.MaxRuns, 0, math.MaxInt},
		{"Job.Retention.Count", j.Retention.Count, -1, math.MaxInt},
		{"Job.Retention.Versions", j.Retention.Versions, -1, math.MaxInt},
		{"Job.PauseAfterFailures", j.PauseAfterFailures, 0, maxAttempts},
	} {
		if n.v < n.min || n.v > n.max {
			return invalid(n.field, "%d is not between %d and %d", n.v, n.min, n.max)
		}
	}
	for _, d := range []struct {
		field string
		v     time.Duration
	}{
		{"Job.CatchUpWindow", j.CatchUpWindow}, {"Job.StartDeadline", j.StartDeadline}, {"Job.Timeout", j.Timeout},
		{"Job.SucceedWithin", j.SucceedWithin}, {"Job.Expires", j.Expires},
		{"Job.Retry.Initial", j.Retry.Initial}, {"Job.Retry.Max", j.Retry.Max}, {"Job.Retry.MaxElapsed", j.Retry.MaxElapsed},
	} {
		if err := checkDuration(d.field, d.v); err != nil {
			return err
		}
	}
	if j.Expires > 0 && j.Expires < time.Millisecond {
		return invalid("Job.Expires", "%v is below 1ms, so nothing would run; give the number a unit, as in 5 * time.Minute", j.Expires)
	}
	return nil
}

// checkDuration refuses a duration that is out of range.
func checkDuration(field string, d time.Duration) error {
	if d < 0 {
		return invalid(field, "%v is negative", d)
	}
	if d > maxDuration {
		return invalid(field, "%v is above %v", d, maxDuration)
	}
	return nil
}

// check refuses limits and delays that are out of range.
func (r Retry) check() error {
	if r.MaxAttempts < 0 || r.MaxAttempts > maxAttempts {
		return invalid("Job.Retry.MaxAttempts", "%d is not between 0 and %d", r.MaxAttempts, maxAttempts)
	}
	if r.MaxLost < 0 || r.MaxLost > maxAttempts {
		return invalid("Job.Retry.MaxLost", "%d is not between 0 and %d", r.MaxLost, maxAttempts)
	}
	if r.Multiplier != 0 && (r.Multiplier < 1 || r.Multiplier > 1000 || math.IsNaN(r.Multiplier)) {
		return invalid("Job.Retry.Multiplier", "%v is not between 1 and 1000", r.Multiplier)
	}
	if r.Max != 0 && r.Max < cmp.Or(r.Initial, time.Second) {
		return invalid("Job.Retry.Max", "%v is below the first delay of %v", r.Max, cmp.Or(r.Initial, time.Second))
	}
	return nil
}

// checkFollow refuses a Follow that selects no job, or in two ways.
func (j *Job) checkFollow() error {
	f := j.Follow
	if _, ok := storedValue(endingNames, f.On); !ok {
		return invalid("Job.Follow.On", "%q is not an ending; use FollowSuccess, FollowFailure or FollowAny", f.On)
	}
	switch {
	case f.isZero() && (f.On != "" || f.Each):
		return invalid("Job.Follow.Job", "or Labels is required with On and Each")
	case f.isZero():
		return nil
	case f.Job != "" && len(f.Labels) > 0:
		return invalid("Job.Follow.Job", "and Labels exclude each other; set one")
	case f.Job == j.ID:
		return invalid("Job.Follow.Job", "is the job itself")
	case j.Placement.EveryNode:
		return invalid("Job.Follow", "excludes Placement.EveryNode; call Trigger in the handler of a job that follows")
	case f.Job != "":
		return checkID("Job.Follow.Job", f.Job)
	}
	if f.Each && Selector(f.Labels).matches(j.Labels) {
		return invalid("Job.Follow.Each", "excludes Labels that the job has itself: jobs that follow each other would run more and more often")
	}
	return checkLabels("Job.Follow.Labels", f.Labels)
}

// checkID refuses an ID that is empty, too long, or has characters that are not allowed.
func checkID(field, id string) error { return checkIDWith(field, id, suggestionFor) }

// checkPosition is checkID for the place from which a list continues. Another ID would be no advice there.
func checkPosition(field, id string) error {
	return checkIDWith(field, id, func(string) string { return "" })
}

func checkIDWith(field, id string, suggestion func(id string) string) error {
	if id == "" {
		return invalid(field, "is required")
	}
	if len(id) > maxID {
		return invalid(field, "has %d bytes; at most %d are allowed", len(id), maxID)
	}
	for i, c := range id {
		if isLetterOrDigit(c) || (i > 0 && strings.ContainsRune(idPunctuation, c)) {
			continue
		}
		return invalid(field, "%q has %q at byte %d; use letters, digits, '.', '_', '-' and '/', beginning with a letter or digit%s", id, c, i, suggestion(id))
	}
	return nil
}

const idPunctuation = "._-/"

func isLetterOrDigit(c rune) bool {
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9')
}

// suggestionFor returns the end of a sentence that names a valid ID like id, "" if nothing of id would be left.
func suggestionFor(id string) string {
	words := strings.FieldsFunc(id, func(c rune) bool { return !isLetterOrDigit(c) && !strings.ContainsRune(idPunctuation, c) })
	valid := strings.TrimLeft(strings.Join(words, "-"), idPunctuation)
	if valid == "" {
		return ""
	}
	return fmt.Sprintf(", such as %q", valid)
}

// checkText refuses a text that is too long, is not UTF-8 or has control characters.
func checkText(field, text string, limit int) error {
	switch {
	case len(text) > limit:
		return invalid(field, "has %d bytes; at most %d are allowed", len(text), limit)
	case !utf8.ValidString(text):
		return invalid(field, "is not valid UTF-8")
	}
	for _, r := range text {
		if unicode.IsControl(r) && r != '\n' && r != '\t' {
			return invalid(field, "contains the control character %U", r)
		}
	}
	return nil
}

// checkAmount checks that a count or duration is neither negative nor so large that sums overflow.
func checkAmount[T int | time.Duration](field string, v T) error {
	if v < 0 {
		return invalid(field, "is negative")
	}
	return checkNoOverflow(field, time.Duration(v))
}

// checkNoOverflow checks that d is small enough to be added to a time.
func checkNoOverflow(field string, d time.Duration) error {
	if d > maxDuration {
		return invalid(field, "is above %v", maxDuration)
	}
	return nil
}

// checkLabels refuses too many labels, and keys or values that are not valid.
func checkLabels(field string, labels map[string]string) error {
	if len(labels) == 0 {
		return nil
	}
	if len(labels) > maxLabels {
		return invalid(field, "has %d entries; at most %d are allowed", len(labels), maxLabels)
	}
	for _, k := range slices.Sorted(maps.Keys(labels)) {
		if k == "" {
			return invalid(field, "has an empty key")
		}
		if err := checkText(field+" key", k, maxLabelKey); err != nil {
			return err
		}
		if err := checkText(field+"["+k+"]", labels[k], maxLabelValue); err != nil {
			return err
		}
	}
	return nil
}

// ownLabels returns the labels without those that Chronos sets, which do not count against the limits.
func (j *Job) ownLabels() map[string]string {
	if _, owned := j.Labels[OwnerLabel]; !owned && j.Labels[lateLabel] != "true" {
		return j.Labels
	}
	out := maps.Clone(j.Labels)
	delete(out, OwnerLabel)
	if out[lateLabel] == "true" {
		delete(out, lateLabel)
	}
	return out
}

// checkList validates the jobs of a PutAll or a Declare. It returns the position of each ID, and the
// errors of all jobs that are not valid. owner is empty for PutAll.
func (s *Scheduler) checkList(jobs []Job, owner string) (index map[string]int, bad []JobError) {
	index = make(map[string]int, len(jobs))
	errs := make([]error, len(jobs))
	for i := range jobs {
		errs[i] = checkIDAndOwner(&jobs[i], owner, index)
		if _, known := index[jobs[i].ID]; !known {
			index[jobs[i].ID] = i
		}
	}
	listed := func(id string) *Job {
		if i, ok := index[id]; ok {
			return &jobs[i]
		}
		return nil
	}
	inParallel(len(jobs), func(i int) {
		if errs[i] == nil {
			errs[i] = s.checkInList(&jobs[i], owner, listed)
		}
	})
	for i, err := range errs {
		if err != nil {
			bad = append(bad, JobError{i, jobs[i].ID, err})
		}
	}
	return index, bad
}

// checkIDAndOwner refuses a job whose ID is among the earlier ones of its list, or whose label names another
// owner than the list's.
func checkIDAndOwner(j *Job, owner string, earlier map[string]int) error {
	if err := checkID("Job.ID", j.ID); err != nil {
		return err
	}
	if first, twice := earlier[j.ID]; twice {
		return invalid("Job.ID", "%q is that of job %d, too", j.ID, first)
	}
	if label, set := j.Labels[OwnerLabel]; set && owner != "" && label != owner {
		return invalid("Job.Labels["+OwnerLabel+"]", "is %q, and the owner is %q; leave it out: Declare sets it", label, owner)
	}
	return nil
}

// inParallel calls do with each number below n, on all processors.
func inParallel(n int, do func(i int)) {
	perPart := max(100, n/runtime.GOMAXPROCS(0)+1)
	var parts sync.WaitGroup
	for from := 0; from < n; from += perPart {
		parts.Go(func() {
			for i := from; i < min(from+perPart, n); i++ {
				do(i)
			}
		})
	}
	parts.Wait()
}

// noneListed is for the checkFollowCycle of a call that puts one job.
func noneListed(string) *Job { return nil }
