// Package findings decides what needs a person's attention. Scheduler.Findings, the log, the metric, the command and the
// dashboard only show its verdict.
//
// A look applies the rules to the facts of the node (node.go) and to one view of the state. It reads only lists that can
// have a trouble, such as the paused jobs, and a bounded part of each (lists.go). alarm.go decides how urgent each trouble
// of the work is, and verdict.go leaves one finding for each cause. All thresholds are in limits.go.
//
// The verdict comes after the caller's filter, so a cause in a hidden job conceals no effect in a visible job.
// Rules compare times through hasLasted, which notes when its answer will change, so that the Watcher can sleep
// until then.
//
// Give a new rule a row in internal/testutil/troubles. The tests of the call, the command, the dashboard and the
// alerts play each row.
package findings

import (
	"cmp"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

// Finding is chronos.Finding, with what the verdict needs to relate it to other findings.
type Finding struct {
	Code                Code
	Subject             Subject
	Since               time.Time
	Text, Repair, Error string
	Selection           *Selection

	urgency          urgency // a rule about work leaves it to judge
	holdsSince       int64   // since when its execution holds up other work; 0 if it does not
	hasStuckSchedule bool    // its execution is one of job.stuckSchedules
	mayBeIntended    bool    // the program may have asked for this wait, so it raises no alarm
	isByTests        bool    // raisesAlarm has made it critical, directly or through an effect
	isForOtherJob    bool    // that effect is about another job, which is the one to mute
	isMuted          bool    // see isAboutMuted

	risks          risks // of the executions that its repair names
	kindHasExpires bool  // a repair of its whole kind may meet expired work

	others       int       // further executions of the subject that have the same trouble
	ofWholeJob   bool      // it can explain the findings of all groups of its job
	isRetried    bool      // its execution is one of those that AttemptsFailing counts
	isOwed       bool      // it is about owed work, which has a repair of its own
	lacksRuns    bool      // it is about schedules without runs, which have one, too
	isExpired    bool      // it is about expired items, which need none
	halfDone     string    // tells apart the findings about half-done runs; "" for any other
	countsFrom   time.Time // the end of the oldest failure that it counts, which may be after Since
	isLastRun    bool      // its only failure is the newest run of a schedule
	isPast       bool      // its job has succeeded since its last failure
	isRelapse    bool      // later runs have made up for its failure
	isWidespread bool      // it stands for many jobs or groups of its kind
	pattern      string    // of Error, as Query.ErrorGroup takes it
	shared       string    // names a cause that several jobs may have in common, such as a concurrency key
	heldKey      string    // the concurrency key of which its execution keeps a slot
	heldUp       string    // another job that waits for that slot
}

// Subject is chronos.Subject.
type Subject struct{ Node, Kind, Job, Group, Execution string }

// OnList reports whether a finding is a warning that can wait until somebody looks.
func (f *Finding) OnList() bool { return f.urgency == onList }

// Severity returns how urgent a finding is.
func (f *Finding) Severity() Severity {
	if f.urgency == critical {
		return Critical
	}
	return Warning
}

// identity stays the same while a finding lasts.
type identity struct {
	code                           Code
	node, kind, job, group, shared string
	isOwed, lacksRuns, isExpired   bool
	halfDone                       string
}

func (f *Finding) identity() identity {
	s := f.Subject
	if f.Code == Failing || f.Code == GroupsPaused { // a job has one, whichever groups it is about
		s.Group = ""
	}
	if s.Job != "" {
		return identity{code: f.Code, job: s.Job, group: s.Group, isOwed: f.isOwed, lacksRuns: f.lacksRuns, isExpired: f.isExpired, halfDone: f.halfDone}
	}
	return identity{code: f.Code, node: s.Node, kind: s.Kind}
}

// A Finder finds the troubles of one scheduler.
type Finder struct {
	view func(func(*store.Reader) error) error
	now  func() time.Time
	node func() Node

	starts    startTimes
	schedules schedule.Cache

	mu        sync.Mutex // allows one look at a time, and guards the fields below
	suspects  sample
	floodAt   int64 // of the last look that has overflowed with its full budget
	bookmarks map[string]bookmark
	baselines map[uint32]baseline    // by kind
	firstSeen map[identity]time.Time // of the findings whose beginning the state does not record
}

// NewFinder returns a Finder for a scheduler's state, clock and facts.
func NewFinder(view func(func(*store.Reader) error) error, now func() time.Time, node func() Node) *Finder {
	return &Finder{view: view, now: now, node: node, bookmarks: map[string]bookmark{}, baselines: map[uint32]baseline{}}
}

// Find returns the findings, most urgent first. Unless allows is nil, it leaves out all that concerns other jobs.
func (f *Finder) Find(allows bridge.JobFilter) ([]Finding, error) {
	l, err := f.look(f.node(), true)
	if err != nil {
		return nil, err
	}
	found := l.found
	if allows != nil { // outside the view, because the filter may call the scheduler
		if found, err = l.allowed(allows); err != nil {
			return nil, err
		}
	}
	return verdict(found, l.isCut && allows == nil), nil
}

// look applies the rules about the node, and with atWork also the rules about jobs.
func (f *Finder) look(node Node, atWork bool) (*look, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	l := newLook(f, node)
	l.checkNode()
	if atWork && node.Err == nil { // a stopped scheduler may be unable to read
		return l, f.view(l.checkWork)
	}
	l.setBeginnings()
	return l, nil
}

// setBeginnings gives each finding without a Since the time at which a look has first seen it. One about the newest
// failure of a schedule, or about its newest omissions, keeps the first time that a look has seen.
func (l *look) setBeginnings() {
	firstSeen := map[identity]time.Time{}
	for _, one := range l.found {
		one.countsFrom = one.Since
		if !one.Since.IsZero() && !one.isRelapse && !one.isLastRun && one.Code != Overloaded {
			continue
		}
		one.Since = cmp.Or(l.finder.firstSeen[one.identity()], one.Since, timeOf(l.now))
		firstSeen[one.identity()] = one.Since
	}
	l.finder.firstSeen = firstSeen
}
