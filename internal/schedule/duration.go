package schedule

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

var (
	// durationTerm is a number with its unit, at the beginning of a text.
	durationTerm = regexp.MustCompile(`^([0-9]+(?:\.[0-9]+)?)[ \t]*([A-Za-z]+)[ \t,]*(?:and )?`)
	// isoDuration is a duration of ISO 8601 without years and months, which have no fixed length.
	isoDuration = regexp.MustCompile(`^P((?:[0-9.]+[WD])*)(?:T((?:[0-9.]+[HMS])+))?$`)
)

// ParseDuration reads a duration as Go writes it (1h30m), as people do (2 days, 1.5 hours), or as
// ISO 8601 does (PT15M). A day has 24 hours.
func ParseDuration(text string) (time.Duration, error) {
	text = strings.TrimSpace(text)
	d, err := time.ParseDuration(text)
	if err == nil {
		return d, nil
	}
	if m := isoDuration.FindStringSubmatch(text); m != nil {
		text = strings.ToLower(m[1] + m[2])
	}
	if sum, ok := sumOfTerms(text); ok {
		return sum, nil
	}
	return 0, err
}

// sumOfTerms adds up a duration such as "2 hours 30 min". It returns false if the text is empty or
// malformed, has an unknown unit, or overflows.
func sumOfTerms(text string) (sum time.Duration, ok bool) {
	for rest := text; rest != ""; {
		term := durationTerm.FindStringSubmatch(rest)        // [1] is the number, [2] the unit
		if term == nil || (term[2] == "M" && rest == text) { // 1M is a month in systemd
			return 0, false
		}
		unit, factor := goUnit(term[2])
		d, err := time.ParseDuration(term[1] + unit)
		if unit == "" || err != nil || int64(d) > (math.MaxInt64-int64(sum))/factor {
			return 0, false
		}
		sum += time.Duration(int64(d) * factor)
		rest = rest[len(term[0]):]
	}
	return sum, text != ""
}

// goUnit converts a unit word to a unit of time.ParseDuration and a factor: "days" gives "h" and
// 24. It returns "" for an unknown word.
func goUnit(word string) (unit string, factor int64) {
	switch strings.ToLower(word) {
	case "w", "week", "weeks":
		return "h", 7 * 24
	case "d", "day", "days":
		return "h", 24
	case "h", "hr", "hrs", "hour", "hours":
		return "h", 1
	case "m", "min", "mins", "minute", "minutes":
		return "m", 1
	case "s", "sec", "secs", "second", "seconds":
		return "s", 1
	case "ms", "msec", "millisecond", "milliseconds":
		return "ms", 1
	}
	return "", 0
}

func readDuration(to *time.Duration, v string) error {
	d, err := ParseDuration(v)
	if err != nil {
		return &Error{Reason: fmt.Sprintf("%q is not a duration", v), Hint: durationHint(v)}
	}
	*to = d
	return nil
}

// durationHint says what to write in place of a text that is not a duration.
func durationHint(text string) string {
	if calendar := fromMonths(text); calendar != "" {
		return fmt.Sprintf("months and years have no fixed length, and minutes are m; for the calendar write %q", calendar)
	}
	return "write it as 90s, 5m or 24h"
}

// fromMonths turns "3 months" or "1y" into a schedule for the first day of these months.
func fromMonths(text string) string {
	m := durationTerm.FindStringSubmatch(text)
	if m == nil || m[0] != text {
		return ""
	}
	n, _ := number(m[1])
	switch m[2] {
	case "M", "mo", "month", "months":
	case "y", "year", "years":
		n *= 12
	default:
		return ""
	}
	switch {
	case n == 0:
		return ""
	case n == 1:
		return "0 0 1 * *"
	case 12%n == 0:
		return fmt.Sprintf("0 0 1 */%d *", n)
	}
	return fmt.Sprintf("0 0 1 * *; every=%d months from %s", n, exampleDate)
}
