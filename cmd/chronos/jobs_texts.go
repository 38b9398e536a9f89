package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/apijson"
)

// jobRow returns the row of "chronos jobs" for a job. Its troubles have the color of the most urgent finding about the
// job or its kind. A finding about a kind may spare the job, so it does not color the job's ID.
func jobRow(j job, cluster status, found []finding) []cell {
	namesJob := func(f finding) bool { return f.Subject.Job == j.ID }
	verdict := toneOfFirst(found, func(f finding) bool { return namesJob(f) || (f.isAboutKindOf(j) && !j.hasAlarmOff()) })
	return []cell{{j.ID, toneOfFirst(found, namesJob)}, {text: scheduleOf(j)}, nextRunCell(j, cluster, verdict), lastRunCell(j, verdict)}
}

// scheduleOf says when a job runs.
func scheduleOf(j job) string {
	when := occasionsOf(j)
	if j.State.Schedules > 0 {
		when = slices.Insert(when, 0, groupSchedulesText(j))
	}
	if j.InWords != "" {
		when = slices.Insert(when, 0, j.InWords)
	}
	return cmp.Or(strings.Join(when, ", and "), "when triggered")
}

// occasionsOf says when a job runs apart from its schedule and its triggers.
func occasionsOf(j job) (when []string) {
	if f := j.Definition.Follow; f != nil {
		when = append(when, "after "+cmp.Or(f.Job, "other jobs"))
	}
	if j.Definition.RunAtStart {
		when = append(when, "at each start")
	}
	return when
}

// nextRunCell says when a job runs next, or why it does not. s is the zero status if that is not known, as for a
// directory. verdict is the color of the job's troubles.
func nextRunCell(j job, s status, verdict tone) cell {
	state := j.State
	next := state.NextDue
	suffix := ""
	if !next.IsZero() && next.Equal(state.SkipDue) {
		suffix = ", skipped"
	}
	if t := state.NextTrigger; !t.IsZero() && (next.IsZero() || t.Before(next)) {
		next = t
		suffix = ""
	}
	if state.Triggers > 0 {
		suffix += fmt.Sprintf(", %d waiting", state.Triggers)
	}
	switch unfinished := state.Unfinished + state.Buffered; {
	case state.Paused && unfinished+state.Triggers > 0:
		return cell{fmt.Sprintf("paused, %d unfinished", unfinished+state.Triggers), yellow}
	case state.Paused:
		return cell{"paused", yellow}
	case s.lacks(j) != "":
		return cell{"no node", cmp.Or(verdict, yellow)}
	case s.Trouble[j.ID] != "":
		return cell{"blocked", cmp.Or(verdict, yellow)}
	case state.PausedGroups > 0:
		return cell{plural(state.PausedGroups, "group") + " paused", yellow}
	case state.Retiring:
		return cell{"retiring", yellow}
	case unfinished > 0 && !s.runsJobs():
		return cell{fmt.Sprintf("%d unfinished", unfinished), yellow}
	case unfinished > 0:
		return cell{"busy", plain} // it runs, or waits for something
	case state.Schedules > 0 && state.NextDue.IsZero():
		return cell{"by group" + suffix, plain}
	case next.IsZero():
		return cell{"-", faint}
	case next.Before(time.Now().Add(-time.Second)): // no program is running, or it is late
		return cell{"due " + fromNow(next) + suffix, yellow}
	}
	return cell{fromNow(next) + suffix, plain}
}

func takesWork(m apijson.Member) bool { return m.Capacity > 0 && !m.Expired && !m.Removed }

// runsJobs reports whether some node runs jobs.
func (s status) runsJobs() bool { return s.Running || slices.ContainsFunc(s.Members, takesWork) }

// hasHandler reports whether a running node has a handler. It assumes so if the status hides handlers from the user.
func (s status) hasHandler(handler string) bool {
	isHere := s.Running && slices.Contains(s.Handlers, handler)
	runsIt := func(m apijson.Member) bool { return takesWork(m) && slices.Contains(m.Handlers, handler) }
	return s.Partial || isHere || slices.ContainsFunc(s.Members, runsIt)
}

// lacks names what a job needs and no running node has, such as `handler "report"`. It returns "" if some node can
// run the job, or none is running. Only the members of a cluster show their labels.
func (s status) lacks(j job) string {
	handler := j.Definition.Handler
	labels := valueOf(j.Definition.Placement).Labels
	fits := func(m apijson.Member) bool {
		for key, want := range labels {
			if got, has := m.Labels[key]; !has || got != want {
				return false
			}
		}
		return takesWork(m) && (handler == "" || s.Partial || slices.Contains(m.Handlers, handler))
	}
	switch {
	case !s.runsJobs():
		return ""
	case handler != "" && !s.hasHandler(handler):
		return fmt.Sprintf("handler %q", handler)
	case len(labels) == 0 || len(s.Members) == 0 || slices.ContainsFunc(s.Members, fits):
		return ""
	}
	return needsText(handler, labels)
}

// needsText names the handler and the labels that a node must have.
func needsText(handler string, labels map[string]string) string {
	var needs []string
	if handler != "" {
		needs = append(needs, fmt.Sprintf("handler %q", handler))
	}
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		needs = append(needs, fmt.Sprintf("label %s=%s", key, labels[key]))
	}
	return strings.Join(needs, " and ")
}

// lastRunCell says how and when a job's last run ended: "failed 5m ago, 3 in a row". Failures that this run hides
// come first, because a narrow terminal cuts the end. verdict is the color of the job's troubles.
func lastRunCell(j job, verdict tone) cell {
	s := j.State
	var parts []string
	color := toneOf(s.LastStatus)
	lastFailed := isAmong(s.LastStatus, unsuccessful)
	if s.Unrepaired+s.Failures > 0 || s.Overdue {
		color = verdict
	} else if lastFailed { // it is dismissed
		color = plain
	}
	switch {
	case s.Unrepaired > s.Failures || (s.Unrepaired > 0 && !lastFailed):
		parts = append(parts, fmt.Sprintf("%d unrepaired in 24h", s.Unrepaired))
	case s.Failures == 1 && !lastFailed:
		parts = append(parts, "failed before")
	case s.Failures > 0 && !lastFailed:
		parts = append(parts, fmt.Sprintf("%d failed in a row", s.Failures))
	case s.Failures == 0 && lastFailed:
		parts = append(parts, "dismissed")
	}
	if s.LastStatus != "" {
		last := string(s.LastStatus) + " " + fromNow(s.LastEnd)
		if len(parts) > 0 {
			last = "last " + last
		}
		parts = append(parts, last)
	}
	if lastFailed && s.Failures > 1 {
		parts = append(parts, fmt.Sprintf("%d in a row", s.Failures))
	}
	if s.Overdue {
		parts = append(parts, "overdue")
	}
	if len(parts) == 0 {
		return cell{"-", faint}
	}
	return cell{strings.Join(parts, ", "), color}
}
