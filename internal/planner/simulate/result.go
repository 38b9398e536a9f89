// Package simulate predicts what jobs will do: when they are due, when they start, and
// where their executions would overlap. Nothing runs, and nothing is read but the jobs and their triggers.
package simulate

import (
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

// Bounds of a simulation. The fields of chronos.Simulation document them.
const (
	maxInstants = 1_000_000
	maxFires    = 10_000
	maxMinutes  = 366 * 24 * 60
	maxShifts   = 1_000
	maxNamed    = 10 // jobs that Cut names
)

// Job is what a simulation knows of a job.
type Job struct {
	ID        string
	Schedule  *schedule.Schedule // nil: it is only triggered
	Overlap   store.Overlap
	BufferMax int // of OVERLAP_BUFFER_ALL
	MaxRuns   int // 0: no limit
	EveryNode bool
	Follows   string // describes the jobs that it follows, "" for none; the links of Run name them

	TriggersOverlap bool // those without a group run side by side
	PerGroup        int  // how many triggers of a group run at once; 0: no limit
	Parallel        int  // how many triggers without a group run at once; 0 = as the overlap policy says

	Key  string // concurrency key that has a rate: Rate attempts start within Per
	Rate int
	Per  time.Duration

	RatePerGroup int // how many triggers of a named group start within Per; 0: no limit

	Schedules     int             // how many of its groups have a schedule
	Groups        []GroupSchedule // those that are simulated
	Sampled       bool            // Groups is a sample
	GroupsUnknown bool            // the caller could not read them
	RunsPerGroup  int             // PerGroup for the runs of these schedules
	Retiring      bool

	Paused      bool
	PausedUntil time.Time // zero: until somebody resumes it
	KeptMax     int       // how many due times of a schedule wait for the end of the pause, under MisfireAll
	OnlyDates   bool      // the schedule has only fixed dates, which all wait
	SkipDue     time.Time // this due time is skipped
	Runs        int       // that it has had
	LastDue     time.Time // up to here due times are among the Runs
	NextDue     time.Time // of a fixed delay, or after a move to another zone
	UpdatedAt   time.Time // of its last edit

	// How long its past executions took: the median, the 95th percentile, and how many
	// there were.
	Typical, Slow time.Duration
	Samples       int
}

// HasGroupRuns reports whether the schedules of the job's groups get runs, now or after a pause.
func (j *Job) HasGroupRuns() bool { return j.Schedules > 0 && !j.Retiring && !j.staysPaused() }

func (j *Job) staysPaused() bool { return j.Paused && j.PausedUntil.IsZero() }

// Result is what jobs would do. chronos.Simulation explains the fields, here and in the
// types below. Where their fields are the same, the root package converts one type into
// the other, so that the compiler notices a difference.
type Result struct {
	Until    time.Time
	Instants int
	Jobs     []*JobResult
	Fires    []Fire
	Load     []Minute
	Peak     Minute
	Clock    []Shift
	Cut      []string
}

// JobResult is a chronos.SimulatedJob.
type JobResult struct {
	Job                          string
	Instants                     int
	First, Last                  time.Time
	Until                        time.Time
	Typical, Slow                time.Duration
	Samples                      int
	Overlaps, SlowOverlaps, Lost int
	Note                         string
	Schedules                    int
	Sampled                      bool
}

// Fire is a chronos.SimulatedFire. Status and Reason are 0 for one that runs.
type Fire struct {
	Job     string
	Due     time.Time
	Start   time.Time
	Overlap bool
	Status  store.Status
	Reason  store.Reason

	Execution, Group string
}

// Minute is a chronos.SimulatedMinute.
type Minute struct {
	At         time.Time
	Due        int
	Starts     int
	Unfinished int
}

// Shift is a chronos.ClockShift.
type Shift struct {
	Job   string
	At    time.Time
	Zone  string
	By    time.Duration
	First string
	Times int
	What  string
}
