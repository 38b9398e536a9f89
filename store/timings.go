package store

import (
	"slices"
	"strings"
)

// RetiredSchedule is the schedule of a job that its program does not declare any more. Its only due time never comes,
// whatever the clock says. So also a program that does not know retired jobs starts nothing new, and removes the job
// with its last execution.
const RetiredSchedule = "@at 1970-01-01T00:00:00Z"

// IsRetired reports whether a definition is that of a job which its program does not declare any more.
func IsRetired(def *Definition) bool {
	return def.GetRemoveAfter() && def.GetSchedule() == RetiredSchedule
}

// IsAbsence reports whether a version has retired or deleted its job.
func IsAbsence(v *Version) bool { return v.Deleted || IsRetired(v.Definition) }

// hasOnlyDates reports whether the stored text of a schedule is one date (At), or a union of dates.
func hasOnlyDates(schedule string) bool {
	return strings.Count(schedule, "@at ") == strings.Count(schedule, " | ")+1
}

const (
	timingsMax      = 8
	versionsReadMax = 100
)

// MayFollow reports whether one range can have due times of a timing, and of earlier timings. Each must simply apply from
// its edit on, which a fixed delay or a move to another zone does not.
func MayFollow(next *Timing, earlier []*Timing) bool {
	if len(earlier) == 0 || len(earlier) >= timingsMax {
		return false
	}
	hasDueTimes := func(t *Timing) bool { return t.FixedDelay == 0 && t.Schedule != "" && t.Schedule != RetiredSchedule }
	return hasDueTimes(next) && hasDueTimes(earlier[0]) && slices.Equal(zonesOf(next.Schedule), zonesOf(earlier[0].Schedule))
}

func zonesOf(schedule string) []string {
	return slices.DeleteFunc(strings.Fields(schedule), func(word string) bool { return !strings.HasPrefix(word, "CRON_TZ=") })
}

// GroupTimings returns the timings that a group's schedule has had since a time, newest first, as far as it knows them.
func GroupTimings(g *GroupSchedule, since int64) []*Timing {
	if g.GetTiming() == nil {
		return nil
	}
	all := []*Timing{g.Timing}
	for _, former := range g.Former {
		if all[len(all)-1].Since < since {
			break
		}
		all = append(all, former)
	}
	return all
}

// JobTimings is GroupTimings for the own schedule of a job. While the job is retired or removed, its last schedule counts.
func (r records) JobTimings(id string, since int64) (all []*Timing, _ error) {
	job, err := r.Job(id)
	if job == nil {
		return nil, err
	}
	v := &Version{Generation: job.Generation, At: job.UpdatedAt, Deleted: job.Deleted, Definition: job.Definition}
	for back := uint64(1); v.GetGeneration() == job.Generation && back <= versionsReadMax && len(all) < timingsMax; back++ {
		if !IsAbsence(v) {
			if len(all) == 0 || all[len(all)-1].Schedule != v.Definition.GetSchedule() {
				all = append(all, &Timing{Schedule: v.Definition.GetSchedule(), FixedDelay: v.Definition.GetFixedDelay()})
			}
			all[len(all)-1].Since = v.At
			if v.At < since {
				break
			}
		}
		if v, err = r.Version(id, job.Version-back); v == nil {
			break
		}
	}
	return all, err
}
