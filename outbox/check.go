package outbox

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/store"
)

// A writer has no scheduler to ask, and the scheduler's refusal would come after the commit. So these are its rules once
// more; TestChecksAgreeWithTheScheduler compares the two.
const (
	maxPayload  = 1_000_000
	maxName     = 256
	maxNote     = 1 << 10
	maxAttempts = 10_000
	maxDuration = 100 * 365 * 24 * time.Hour
)

var (
	jobID    = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._/-]{0,127}$`)
	policies = []chronos.Overlap{
		"", chronos.OverlapSkip, chronos.OverlapBufferOne, chronos.OverlapBufferAll, chronos.OverlapCancelOther,
		chronos.OverlapTerminateOther, chronos.OverlapAllowAll, chronos.OverlapQueue,
	}
)

func checkJob(id string) error {
	if !jobID.MatchString(id) {
		return invalid("job", "%.256q is not an ID; use 1 to 128 letters, digits, '.', '_', '-' and '/', beginning with a letter or digit", id)
	}
	return nil
}

func checkGroup(group string) error {
	if group == "" {
		return invalid("group", "is empty")
	}
	return checkText("group", group, maxName)
}

func checkSignal(key, name string, value []byte) error {
	switch {
	case key == "":
		return invalid("key", "is required: it is the TriggerRequest.Key of the item")
	case name == "":
		return invalid("name", "is required")
	case len(value) > store.MaxStepBytes:
		return invalid("value", "has %d bytes; at most %d are allowed: store it elsewhere and pass a reference", len(value), store.MaxStepBytes)
	}
	return cmp.Or(checkText("key", key, maxName), checkText("name", name, store.MaxStepName))
}

func checkRequest(req chronos.TriggerRequest) error {
	const field = "TriggerRequest."
	switch year := req.At.UTC().Year(); {
	case strings.HasPrefix(req.Key, chronos.TemporaryKeyPrefix):
		return invalid(field+"Key", "is temporary, and a row may wait longer than such a key lasts; use a lasting key, or none")
	case len(req.Payload) > maxPayload:
		return invalid(field+"Payload", "has %d bytes; at most %d are allowed: store it elsewhere and pass a reference", len(req.Payload), maxPayload)
	case !slices.Contains(policies, req.Overlap):
		return invalid(field+"Overlap", "%q is not an overlap policy", req.Overlap)
	case req.MaxAttempts < 0 || req.MaxAttempts > maxAttempts:
		return invalid(field+"MaxAttempts", "%d is not between 0 and %d", req.MaxAttempts, maxAttempts)
	case !req.At.IsZero() && (year < 1970 || year > 2261):
		return invalid(field+"At", "%s is not between the years 1970 and 2261", req.At.UTC().Format(time.RFC3339))
	case (req.Replace || req.Unique) && req.Group == "":
		return invalid(field+"Group", "is required with Replace or Unique")
	case req.Replace && req.Unique:
		return invalid(field+"Unique", "excludes Replace; set Unique to keep the earlier item, or Replace to keep the new one")
	case req.MaxDelay != 0 && !req.Replace:
		return invalid(field+"Replace", "is required with MaxDelay")
	}
	return cmp.Or(
		checkDuration(field+"Timeout", req.Timeout), checkDuration(field+"MaxDelay", req.MaxDelay),
		checkText(field+"Key", req.Key, maxName), checkText(field+"Group", req.Group, maxName), checkText(field+"Note", req.Note, maxNote),
	)
}

func checkDuration(field string, d time.Duration) error {
	if d < 0 || d > maxDuration {
		return invalid(field, "%v is not between 0 and %v", d, maxDuration)
	}
	return nil
}

func checkText(field, text string, limit int) error {
	isControl := func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\t' }
	switch {
	case len(text) > limit:
		return invalid(field, "has %d bytes; at most %d are allowed", len(text), limit)
	case !utf8.ValidString(text):
		return invalid(field, "is not valid UTF-8")
	case strings.ContainsFunc(text, isControl):
		return invalid(field, "contains a control character")
	}
	return nil
}
