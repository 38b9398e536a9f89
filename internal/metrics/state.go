package metrics

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

// State is what one collection of metrics knows about a scheduler.
type State struct {
	chronos.NodeStatus
	Choice
	Findings   FindingCounts
	ShowsJobs  bool      // series for single jobs are enabled
	Since, Now time.Time // Since is when the counters began
}

type reader = func(s *State, report Report)

// when returns a reader that reports one value, or nothing while exists is false.
func when(exists func(s *State) bool, value func(s *State) float64) reader {
	return func(s *State, report Report) {
		if exists(s) {
			report(value(s))
		}
	}
}

func always(value func(s *State) float64) reader {
	return when(func(*State) bool { return true }, value)
}

func inCluster(value func(s *State) float64) reader {
	return when(func(s *State) bool { return s.Members != nil }, value)
}

func withJobs(value func(s *State) float64) reader {
	return when(func(s *State) bool { return s.ShowsJobs }, value)
}

func onDisk(bytes func(s *State) uint64) reader {
	return when(func(s *State) bool { return s.DiskTotal > 0 }, func(s *State) float64 { return float64(bytes(s)) })
}

// ifCounted returns a reader that reports nothing until the unrepaired failures are known.
func ifCounted(read reader) reader {
	return func(s *State, report Report) {
		if s.Counted {
			read(s, report)
		}
	}
}

// ofRestore returns a reader of the newest restore, which reports nothing if there was none.
func ofRestore(read func(r *chronos.Restored, report Report)) reader {
	return func(s *State, report Report) {
		if s.Restored != nil {
			read(s.Restored, report)
		}
	}
}

// members returns a reader of the number of members for which counts is true. It ignores removed members.
func members(counts func(chronos.Member) bool) reader {
	return inCluster(func(s *State) (n float64) {
		for _, m := range s.Members {
			n += truth(!m.Removed && counts(m))
		}
		return n
	})
}

func ofJob(value func(j *Job) float64) reader {
	return func(s *State, report Report) {
		for i := range s.Jobs {
			report(value(&s.Jobs[i]), s.Jobs[i].ID)
		}
	}
}

func timeOfJob(value func(j *Job) time.Time) reader {
	return func(s *State, report Report) {
		for i := range s.Jobs {
			reportTime(report, value(&s.Jobs[i]), s.Jobs[i].ID)
		}
	}
}

// reportTime reports a time in seconds since 1970, unless it is zero.
func reportTime(report Report, t time.Time, labels ...string) {
	if !t.IsZero() {
		report(float64(t.UnixNano())/1e9, labels...)
	}
}

// outcomes are the statuses with which executions end, and the reasons for each.
var outcomes = map[chronos.Status][]chronos.Reason{
	chronos.StatusSucceeded:  {chronos.ReasonNone},
	chronos.StatusFailed:     {chronos.ReasonNone, chronos.ReasonStuck, chronos.ReasonDeadline, chronos.ReasonExpired},
	chronos.StatusTimedOut:   {chronos.ReasonNone, chronos.ReasonStuck, chronos.ReasonDeadline, chronos.ReasonExpired},
	chronos.StatusLost:       {chronos.ReasonNone, chronos.ReasonShutdown, chronos.ReasonMaxLost, chronos.ReasonDeadline, chronos.ReasonExpired},
	chronos.StatusCanceled:   {chronos.ReasonRequest, chronos.ReasonOverlap, chronos.ReasonReplaced, chronos.ReasonDeleted, chronos.ReasonExpired},
	chronos.StatusTerminated: {chronos.ReasonRequest, chronos.ReasonOverlap},
	chronos.StatusSkipped:    {chronos.ReasonOverlap, chronos.ReasonPaused, chronos.ReasonDepth},
	chronos.StatusMissed: {
		chronos.ReasonCatchUp, chronos.ReasonCatchUpMax, chronos.ReasonWindow, chronos.ReasonDeadline, chronos.ReasonExpired,
		chronos.ReasonEdit, chronos.ReasonDeleted, chronos.ReasonZone, chronos.ReasonNode,
	},
	chronos.StatusDropped: {chronos.ReasonBuffer, chronos.ReasonMaxRuns},
}

// reportEnded reports the counts of ended executions, and 0 for each status and reason that has not occurred yet. A
// counter that first appears at 1 shows no increase, so an alert would miss the first failure.
func reportEnded(s *State, report Report) {
	for _, e := range s.Ended {
		report(float64(e.Count), string(e.Status), string(e.Reason))
	}
	for status, reasons := range outcomes {
		for _, reason := range reasons {
			if !slices.ContainsFunc(s.Ended, func(e chronos.Ended) bool { return e.Status == status && e.Reason == reason }) {
				report(0, string(status), string(reason))
			}
		}
	}
}

// reportWarnings reports 1 or 0 for each warning about clusters, if the node is in a cluster. On any node, it
// also reports 1 for a failed purge while that warning lasts.
func reportWarnings(s *State, report Report) {
	if slices.ContainsFunc(s.Warnings, func(w chronos.Warning) bool { return w.Kind == chronos.WarningNotPurged }) {
		report(1, string(chronos.WarningNotPurged))
	}
	if s.Members == nil {
		return
	}
	for _, kind := range []chronos.WarningKind{chronos.WarningOtherCluster, chronos.WarningUnreachable, chronos.WarningNoSpareVoter} {
		report(truth(slices.ContainsFunc(s.Warnings, func(w chronos.Warning) bool { return w.Kind == kind })), string(kind))
	}
}

// ownMember returns this node's entry in the list of members, or a zero Member if it has none.
func (s *State) ownMember() chronos.Member {
	for _, m := range s.Members {
		if m.Node == s.Node {
			return m
		}
	}
	return chronos.Member{}
}

// age returns the seconds since a time.
func (s *State) age(t time.Time) float64 { return max(s.Now.Sub(t).Seconds(), 0) }

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
