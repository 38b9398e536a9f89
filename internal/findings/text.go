package findings

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/chronos-go/chronos/store"
)

// timeOf converts stored nanoseconds. Zero becomes the zero time.
func timeOf(at int64) time.Time {
	if at == 0 {
		return time.Time{}
	}
	return time.Unix(0, at).UTC()
}

// span writes a duration in its largest useful unit.
func span(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= 2*day:
		return plural(int(d/day), "day")
	case d >= 2*time.Hour:
		return plural(int(d/time.Hour), "hour")
	case d >= 2*time.Minute:
		return plural(int(d/time.Minute), "minute")
	case d >= 10*time.Second:
		return plural(int(d/time.Second), "second")
	case d >= time.Second:
		return fmt.Sprintf("%g s", d.Round(100*time.Millisecond).Seconds())
	}
	return fmt.Sprintf("%d ms", max(d.Milliseconds(), 1))
}

// ago writes how long ago something has happened.
func ago(d time.Duration) string {
	if d < 2*time.Second {
		return "just now"
	}
	return span(d) + " ago"
}

func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// atLeast marks an amount that may be too low.
func atLeast(isFloor bool, amount string) string {
	if isFloor {
		return "at least " + amount
	}
	return amount
}

// sentence formats a text with a capital letter and a period.
func sentence(format string, args ...any) string {
	text := fmt.Sprintf(format, args...)
	_, size := utf8.DecodeRuneInString(text)
	return strings.ToUpper(text[:size]) + strings.TrimSuffix(text[size:], ".") + "."
}

// withRemark adds a remark in parentheses to a sentence.
func withRemark(text, remark string) string {
	return strings.TrimSuffix(text, ".") + " (" + remark + ")."
}

// nameOf names a job, or one of its groups.
func nameOf(job, group string) string {
	if group == "" {
		return "job " + job
	}
	return fmt.Sprintf("group %q of job %s", group, job)
}

// selection returns the arguments by which the command selects a job, or one of its groups.
func selection(job, group string) string {
	if group == "" {
		return job
	}
	return job + " --group " + ShellWord(group)
}

// ShellWord quotes a text, so that a person can paste a repair into a shell. Only unprintable characters get
// the form $'…', which some shells lack.
func ShellWord(s string) string {
	const harmless = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/:@"
	switch {
	case s != "" && strings.Trim(s, harmless) == "":
		return s
	case utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !strconv.IsPrint(r) }):
		return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
	}
	var b strings.Builder
	for _, c := range []byte(s) {
		if strings.IndexByte(harmless, c) >= 0 {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, `\%03o`, c)
		}
	}
	return "$'" + b.String() + "'"
}

// errorOf returns the beginning of the error of an execution's newest attempt. x may be nil.
func errorOf(x *store.Execution) string {
	text := cmp.Or(x.GetError(), store.NewestAttempt(x).GetError())
	if len(text) > errorBytesMax {
		return strings.ToValidUTF8(text[:errorBytesMax], "") + "…"
	}
	return text
}
