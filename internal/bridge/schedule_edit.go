package bridge

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/internal/schedule/civil"
	"github.com/chronos-go/chronos/store"
)

// EditedScheduleOf returns the schedule that a text means for a group whose schedule is old. It keeps the zone of old, and
// the options that choose its days, unless the text has others or drop names them. The error says what cannot be kept.
// The result carries the mistakes of the text itself.
func EditedScheduleOf(job, group, old, text string, drop []string, now time.Time) (schedule.Builder, error) {
	edited, err := inZoneOf(old, text)
	if err != nil {
		return edited, err
	}
	for _, name := range drop {
		if strings.Contains(edited.String(), "; "+name+"=") {
			return edited, fmt.Errorf("has %s=, which it is also to drop", name)
		}
	}
	if strings.Contains(text, "short=skip") { // the default leaves no trace in a rule
		drop = append(slices.Clip(drop), "short")
	}
	return edited.Keeping(schedule.CronBuilder(old), store.SeriesID(job, group), drop, now)
}

// SuitsGroup reports whether a text is a valid schedule for a group, which may end before its first due time.
func SuitsGroup(text string) bool {
	_, err := schedule.CronBuilder(text).AllowingEarlyEnd().Compile()
	return err == nil
}

// CheckDrop refuses a name that is no option which EditedScheduleOf keeps.
func CheckDrop(drop []string) error {
	for _, name := range drop {
		if !slices.Contains(schedule.KeptOptions(), name) {
			return fmt.Errorf("has %.40q; the options to drop are %s", name, strings.Join(schedule.KeptOptions(), ", "))
		}
	}
	return nil
}

// KeptOptions returns the options that EditedScheduleOf has added to a text.
func KeptOptions(text, edited string) []string {
	return slices.DeleteFunc(DroppedOptions(edited, schedule.CronBuilder(text).String()), func(option string) bool {
		name, _, _ := strings.Cut(option, "=")
		return !slices.Contains(schedule.KeptOptions(), name)
	})
}

// inZoneOf returns the schedule of a text, in the zone of old unless it names one.
func inZoneOf(old, text string) (schedule.Builder, error) {
	edited := schedule.CronBuilder(text)
	zones := zonesOf(old)
	if text == old || len(zones) == 0 {
		return edited, nil
	}
	zone, err := civil.LoadLocation(slices.Max(zones)) // UTC is "", so this is another zone if there is one
	if err != nil {
		if strings.Count(text, "TZ=") == len(edited.Specs()) { // the edit repairs the zone
			return edited, nil
		}
		return edited, fmt.Errorf("needs CRON_TZ=, because the group's time zone cannot be loaded: %w", err)
	}
	inZone := edited.DefaultZone(zone)
	if len(zones) > 1 && inZone.String() != edited.String() {
		return edited, fmt.Errorf("needs CRON_TZ= before each expression, because the group's schedule has %d time zones", len(zones))
	}
	return inZone, nil
}

// zonesOf returns the distinct time zones of a stored schedule. An instant or an interval counts only if it names one.
func zonesOf(text string) (zones []string) {
	for _, spec := range schedule.CronBuilder(text).Specs() {
		hasZone := spec.Zone != "" || spec.Kind == schedule.KindCron
		if hasZone && !slices.Contains(zones, spec.Zone) {
			zones = append(zones, spec.Zone)
		}
	}
	return zones
}

// DroppedOptions returns the options of old, such as "until=2027-12-31", for which edited has no value. Both texts
// must be as Schedule.String writes them.
func DroppedOptions(old, edited string) (dropped []string) {
	for rule := range strings.SplitSeq(old, " | ") {
		for _, option := range strings.Split(rule, "; ")[1:] {
			name, _, _ := strings.Cut(option, "=")
			if !strings.Contains(edited, "; "+name+"=") && !slices.Contains(dropped, option) {
				dropped = append(dropped, option)
			}
		}
	}
	return dropped
}
