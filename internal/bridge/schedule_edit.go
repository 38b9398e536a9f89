package bridge

import (
	"fmt"
	"slices"
	"strings"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// EditedSchedule returns the schedule that a text means for a group whose schedule is old: a text that names no zone
// keeps that of old. The error says why there is no zone to keep. The result carries the mistakes of the text itself.
func EditedSchedule(old, text string) (schedule.Builder, error) {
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
