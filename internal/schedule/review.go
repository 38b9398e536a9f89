package schedule

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Review checks a schedule that is new for its job; a stored one needs no review. It warns of what is
// valid but probably not meant. It returns an error for a text that means something else to the
// scheduler whose notation it has.
func (b Builder) Review() (warnings []string, err error) {
	if err := b.refusal(); err != nil {
		return nil, err
	}
	for i, s := range b.specs {
		warnings = append(warnings, b.zoneWarnings(i)...)
		if s.Kind != KindCron {
			continue
		}
		if strings.Contains(s.Expr, "?") {
			fields := strings.Fields(s.Expr)
			if eventBridgeFields(fields) {
				return warnings, eventBridgeError(s)
			}
			if text := weekdayWarning(fields); text != "" && b.source(i).clock == (clockRules{}) { // a named scheduler is not Quartz
				warnings = append(warnings, text)
			}
		}
		warnings = append(warnings, fieldWarnings(s, b.source(i).daysChosen)...)
	}
	return slices.Compact(warnings), nil
}

// zoneWarnings returns what is probably not meant about the time zone of the i-th rule.
func (b Builder) zoneWarnings(i int) (warnings []string) {
	s := b.specs[i]
	src := b.source(i)
	if src.replacedZone != "" {
		warnings = append(warnings, fmt.Sprintf("its text says CRON_TZ=%s, and In sets %s; DefaultZone keeps the zone of the text", src.replacedZone, cmp.Or(s.Zone, "UTC")))
	}
	if s.usesZone() {
		if other := b.zoneMeantFor(i); other != "" {
			meant := s
			meant.Zone = other
			warnings = append(warnings, fmt.Sprintf("schedule %d of the union is in %s, because each has its own zone; for %s write %q", i+1, cmp.Or(s.Zone, "UTC"), other, meant))
		}
		return warnings
	}
	chosenForIt := src.zone == zoneOfText || (src.zone == zoneOfIn && !slices.ContainsFunc(b.specs, Spec.usesZone))
	if s.Kind == KindEvery && s.Zone != "" && s.Zone != "UTC" && chosenForIt {
		warnings = append(warnings, fmt.Sprintf("the time zone %s has no effect on @every, which counts elapsed time; %s", s.Zone, zonedIntervalHint(s)))
	}
	return warnings
}

// zoneMeantFor returns the zone of another rule that the author probably expects to hold for the i-th
// one, too, or "". With a default zone, that is only a zone that an earlier rule of the text names.
func (b Builder) zoneMeantFor(i int) string {
	own := b.source(i).zone
	for j, other := range b.specs {
		origin := b.source(j).zone
		mayCover := (own == zoneUnset && origin != zoneUnset) || (own == zoneByDefault && origin == zoneOfText && j < i)
		if zone := cmp.Or(other.Zone, "UTC"); mayCover && zone != cmp.Or(b.specs[i].Zone, "UTC") {
			return zone
		}
	}
	return ""
}

// eventBridgeFields reports whether six fields that would begin with the second have a ? where
// the hour or the month is.
func eventBridgeFields(fields []string) bool {
	return len(fields) == 6 && (fields[2] == "?" || fields[4] == "?") && !fourDigits(fields[5])
}

// eventBridgeError returns the error for an expression that was copied from Amazon EventBridge,
// such as "0 10 * * ? *". Its hint offers the translation, if that is valid.
func eventBridgeError(s Spec) error {
	expr := s.Expr
	hint := "minute hour day-of-month month day-of-week is the order of five fields"
	if better, wrong := fromEventBridge(expr); wrong == "" && isEverDue(better) {
		hint = s.hintToWrite(better)
	}
	return &Error{"expression", "? belongs to the day fields, so this is an expression of Amazon EventBridge, which begins with the minute; here six fields begin with the second", hint, strings.Index(expr, "?"), expr}
}

// weekdayWarning warns about a numeric weekday in an expression that seems to come from Quartz,
// because its day of the month is "?". There 1 is Sunday, and here it is Monday. It returns "" if
// there is no such risk.
func weekdayWarning(fields []string) string {
	i := len(fields) - 1
	if len(fields) == 7 || (len(fields) == 6 && fourDigits(fields[5])) {
		i-- // the year follows the day of the week
	}
	if i < 4 || fields[i-2] != "?" { // the day of the month
		return ""
	}
	if strings.EqualFold(fields[i], "L") { // not a number
		return ""
	}
	here := nameWeekdays(fields[i], '0')
	if there := weekdaysFromOne(fields[i]); here != there {
		return fmt.Sprintf("day of the week %s is %s here, and %s in Quartz; write the name", fields[i], here, there)
	}
	return ""
}

// zonedIntervalHint returns advice for a user who gave @every a time zone, where it has no effect. It
// suggests a cron expression with the same interval in that zone, or else to leave the zone out.
func zonedIntervalHint(s Spec) string {
	const day = 24 * time.Hour
	switch hours := int(s.Period / time.Hour); {
	case s.Period == day:
		return fmt.Sprintf("for midnight there write %q", "CRON_TZ="+s.Zone+" 0 0 * * *")
	case s.Period%day == 0:
		return fmt.Sprintf("for local midnight write %q with a first date", fmt.Sprintf("CRON_TZ=%s 0 0 * * *; every=%d days from 2027-01-05", s.Zone, s.Period/day))
	case s.Period%time.Hour == 0 && 24%hours == 0:
		return fmt.Sprintf("for full hours there write %q", fmt.Sprintf("CRON_TZ=%s 0 */%d * * *", s.Zone, hours))
	}
	return "leave it out"
}
