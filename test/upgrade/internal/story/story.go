// Package story plays some hours of a service in virtual time: its jobs, its calls, and what happens to its process. A
// seed gives the same story in every release, and a release plays it the same way each time, in a cluster to the minute.
// So whatever differs between two outcomes is a change of behavior.
//
// The package is copied into the tree of the last release, so it uses only what that release has, too.
package story

import (
	"time"

	"github.com/chronos-go/chronos"
)

// stopTakes is part of each outage, so that all releases start again at the same time, however long they drain.
const stopTakes = 12 * time.Second

// JobPayload is the payload of each job that has a schedule of its own.
const JobPayload = "settings"

// A Story is the jobs of a service, and the events in its life. All times count from its beginning.
type Story struct {
	Seed   uint64
	Plans  []Plan
	Nodes  []string // of a cluster; empty if the process is alone
	Events []Event  // in order, and none while no process runs
	Lasts  time.Duration
	// Entangled means that executions compete while the process crashes, so that a change to one moves all others.
	Entangled bool
}

// A Plan is a job with its work.
type Plan struct {
	Theme   Theme
	Job     chronos.Job
	Defined bool     // by Define at each start, and not by Put at the first
	IsFunc  bool     // of a defined job in a cluster: by Func, so without options and payload
	IsLate  bool     // of such a job: the call comes after that of Run
	Nodes   []string // those of a cluster that define it at their first start
	Work    Work
	Takes   time.Duration // about one call of the handler that skips nothing
	Every   time.Duration // 0 if the job has no schedule of its own
	Padding int           // bytes that lengthen each payload
}

// An Event is something that the program, its operator or the world does.
type Event struct {
	At     time.Duration
	Action Action
	Job    string // empty for Kill, Stop and Start
	Node   string // of those three, Leave and Return in a cluster
	Group  string
	Actor  string

	Down      time.Duration // of Kill and Stop, if the process is alone
	Items     []Item        // of Enqueue
	Every     time.Duration // of Schedule
	StartsNow bool          // of Schedule
	IsDelay   bool          // of Schedule: Every counts from the end of a run
	Until     time.Duration // of Schedule; 0 is the default
	Payload   string        // of Schedule
	StartOver bool          // of Redrive
	HoldsAll  bool          // of Pause: it holds as much as Hold
	From, To  time.Duration // of RunLeftOut and RunBehind: the due times

	LosesVolume bool // of Start: the node has an empty directory

	// SlowsLog lets commits take time until the next event, so that the node prefetches items. Meanwhile, few goroutines
	// may commit, or chance decides which of them share a write.
	SlowsLog bool
}

// Up returns when the process runs again after a Kill or Stop.
func (e Event) Up() time.Duration { return e.At + stopTakes + e.Down }

// An Item is the request for an execution. Its name is also its note and its payload.
type Item struct {
	Name, Group, Key string
	Delay            time.Duration
	Unique, Replace  bool
}

// An Action is what an event does.
type Action string

// These actions happen to the program.
const (
	Kill   Action = "kill"
	Stop   Action = "stop"
	Start  Action = "start"  // a node of a cluster; a process that is alone starts by itself
	Leave  Action = "leave"  // from the next start on, the code lacks the job
	Return Action = "return" // from the next start on, it has the job again
	Break  Action = "break"  // the work of the job or group fails from now on
	Mend   Action = "mend"
)

// These actions are calls of the program.
const (
	Enqueue    Action = "enqueue"
	Cancel     Action = "cancel" // a group
	Pause      Action = "pause"  // the job, or a group
	Hold       Action = "hold"   // a pause with HoldAll
	Resume     Action = "resume"
	Schedule   Action = "schedule"
	Unschedule Action = "unschedule"
	Redrive    Action = "redrive"         // each failed execution, by its ID
	RunSkipped Action = "redrive skipped" // the oldest skipped record, by its ID
	Repair     Action = "repair"          // RedriveAll with NeverRan

	RepairFailed Action = "repair failed" // RedriveAll with StageFailed
)

// These actions do by hand what another release does by itself. No story draws them, and they have no Answer.
const (
	RunLeftOut    Action = "run left out"    // RedriveAll with NeverRan
	RunBehind     Action = "run behind"      // the same, if the one unfinished execution of the job or group has begun
	SetMaxElapsed Action = "set max elapsed" // to Event.To
)
