package apijson

import (
	"time"

	"github.com/chronos-go/chronos"
)

// Job is a job as it is shown.
type Job struct {
	ID         string     `json:"id" doc:"the name of the job"`
	Version    uint64     `json:"version" doc:"the version of the definition; the ETag has it, too"`
	Note       string     `json:"note,omitempty" doc:"what the one who made this version said about it"`
	InWords    string     `json:"schedule_in_words,omitempty" doc:"when the job is due, in plain English"`
	Definition Definition `json:"definition" doc:"what the job is"`
	State      State      `json:"state" doc:"how it stands"`

	Skipped *Skipped `json:"skipped,omitempty" doc:"in the answer to a resume: what the pause has skipped. To run it, pass its times, the job and the group to executions:redrive, with never_ran=true and status=skipped. That leaves what has expired"`
	// WasPaused is a pointer, because false is an answer.
	WasPaused *bool `json:"was_paused,omitempty" doc:"in the answer to a pause or resume of the job: whether it was paused before"`
}

// State is what the scheduler knows of a job.
type State struct {
	Kind            string         `json:"kind,omitempty" doc:"its kind of work, as /kinds names it"`
	CreatedAt       time.Time      `json:"created_at,omitzero" doc:"when this generation was put first"`
	UpdatedAt       time.Time      `json:"updated_at,omitzero" doc:"when this version was put"`
	Actor           string         `json:"actor,omitempty" doc:"who made this version"`
	Generation      uint64         `json:"generation" doc:"grows when the job is deleted and put again"`
	Paused          bool           `json:"paused" doc:"its schedule is paused"`
	PausedBy        string         `json:"paused_by,omitempty" doc:"who paused it"`
	PauseNote       string         `json:"pause_note,omitempty" doc:"and why"`
	PausedAt        time.Time      `json:"paused_at,omitzero" doc:"and when"`
	PausedUntil     time.Time      `json:"paused_until,omitzero" doc:"when it resumes by itself; absent: it does not"`
	Pauses          []Pause        `json:"pauses,omitempty" doc:"all its pauses, oldest first; the fields above describe the one that ends last"`
	PauseTag        string         `json:"pause_tag,omitempty" doc:"changes with its pauses; for :resume"`
	HoldsAll        bool           `json:"holds_all,omitempty" doc:"the pause lets no attempt start"`
	PausedGroups    int            `json:"paused_groups,omitempty" doc:"how many of its groups are paused"`
	Schedules       int            `json:"schedules,omitempty" doc:"how many of its groups have a schedule; next_due and exhausted are only about the job's own"`
	SkipDue         time.Time      `json:"skip_due,omitzero" doc:"the next run that is skipped, as somebody asked; absent: none is"`
	NextDue         time.Time      `json:"next_due,omitzero" doc:"absent: nothing is due"`
	LastDue         time.Time      `json:"last_due,omitzero" doc:"the newest due time in the history"`
	Exhausted       bool           `json:"exhausted" doc:"the schedule has no further due time"`
	Retiring        bool           `json:"retiring,omitempty" doc:"no program declares the job any more; it is removed when its executions have ended"`
	Runs            int            `json:"runs" doc:"scheduled executions, counted against max_runs"`
	Unfinished      int            `json:"unfinished" doc:"executions that are not final and not buffered"`
	Buffered        int            `json:"buffered" doc:"executions that wait in the overlap buffer"`
	Triggers        int            `json:"triggers" doc:"triggers that wait for their time"`
	NextTrigger     time.Time      `json:"next_trigger,omitzero" doc:"when the first of them runs; absent: none waits, or the job is paused"`
	Failures        int            `json:"failures" doc:"final failures in a row"`
	Failing         bool           `json:"failing,omitempty" doc:"failures or unrepaired is not 0"`
	Unrepaired      int            `json:"unrepaired,omitempty" doc:"executions that failed, timed out or were lost in the last 24 hours, and that nobody has redriven, dismissed or replaced"`
	UnrepairedError string         `json:"unrepaired_error,omitempty" doc:"the error of the one that ended last"`
	UnrepairedAt    time.Time      `json:"unrepaired_at,omitzero" doc:"when that one ended"`
	LastError       string         `json:"last_error,omitempty" doc:"the error of the newest failed execution; absent if there are no failures"`
	LastStatus      chronos.Status `json:"last_status,omitempty" doc:"how the newest execution that is over ended"`
	LastEnd         time.Time      `json:"last_end,omitzero" doc:"when"`
	LastSuccess     time.Time      `json:"last_success,omitzero" doc:"when one succeeded last"`
	SucceedBy       time.Time      `json:"succeed_by,omitzero" doc:"when it has to have succeeded again; absent: it does not have to"`
	Overdue         bool           `json:"overdue,omitempty" doc:"that has passed"`
}

// Pause is one of the pauses that a job has at once.
type Pause struct {
	Actor string    `json:"actor,omitempty" doc:"who has asked for it"`
	Note  string    `json:"note,omitempty" doc:"and why"`
	Until time.Time `json:"until,omitzero" doc:"its end; absent: it has none"`
}

// Jobs is a page of jobs.
type Jobs struct {
	Items       []Job  `json:"items" doc:"by ID"`
	NextCursor  string `json:"next_cursor,omitempty" doc:"for the next page; absent: this is the last one"`
	FailuresCut bool   `json:"failures_cut,omitempty" doc:"there are more than 50000 unrepaired failures, and only the newest count here: state.unrepaired may be too low, and a job that has succeeded since may not count as failing"`
}

// Note is the body of a pause. The published schema has its name.
type Note struct {
	Note    string    `json:"note,omitempty" doc:"why; at most 1 KiB"`
	Until   time.Time `json:"until,omitzero" doc:"when the job resumes by itself, unless another actor or a failure has paused it for longer; default: it does not"`
	HoldAll bool      `json:"hold_all,omitempty" doc:"also holds runs by hand, backfills and single redrives until the pause ends"`
}

// Skip is the body of a request to skip a run, or to take that back.
type Skip struct {
	Due time.Time `json:"due" doc:"when that run is due, as state.next_due has shown it; 409 if it is not the next one any more"`
}

// Next is when a job is due.
type Next struct {
	Items    []time.Time      `json:"items" doc:"the instants, earliest first"`
	Triggers []WaitingTrigger `json:"triggers,omitempty" doc:"the first triggers that wait for their time, whatever from says"`
}

// Skipped counts and selects what one pause has skipped. It selects by due times, because pauses without a run
// between them share a record.
type Skipped struct {
	Count      int       `json:"count" doc:"how many runs"`
	IsFloor    bool      `json:"count_is_floor,omitempty" doc:"there may be more"`
	From       time.Time `json:"from" doc:"they were due at this time or later"`
	To         time.Time `json:"to" doc:"and at this time or earlier"`
	EndedFrom  time.Time `json:"ended_from,omitzero" doc:"when the pause began, if that is after from"`
	Excused    int       `json:"excused,omitempty" doc:"how many of the runs are not owed, as in a group's holiday; executions:redrive leaves them"`
	ExcusedIDs []string  `json:"excused_ids,omitempty" doc:"their records, oldest first; the redrive of an ID runs them"`
}

// Summary counts jobs by state. A job can be in several.
type Summary struct {
	Total   int   `json:"total" doc:"how many jobs there are"`
	Failing int   `json:"failing" doc:"that have unrepaired failures, or whose newest executions failed"`
	Overdue int   `json:"overdue" doc:"that have not succeeded in time"`
	Active  int   `json:"active" doc:"that have unfinished executions"`
	Paused  int   `json:"paused" doc:"whose schedule is paused"`
	Items   []Job `json:"items" doc:"the failing jobs, by ID; as many as limit allows"`

	IsFloor     bool `json:"count_is_floor,omitempty" doc:"counting has stopped at up_to jobs, so the numbers and items may lack some"`
	FailuresCut bool `json:"failures_cut,omitempty" doc:"as in the list of jobs: failing may be too low"`
}

// ScheduledJobs has jobs that run by a schedule.
type ScheduledJobs struct {
	Items []ScheduledJob `json:"items" doc:"those of first, and then by ID; as many as limit allows"`
	Kinds map[string]int `json:"kinds" doc:"how many were found of each kind of work, including those beyond limit"`
}

// ScheduledJob says when a job runs, and how it has run.
type ScheduledJob struct {
	ID          string    `json:"id" doc:"of the job"`
	Kind        string    `json:"kind,omitempty" doc:"its kind of work"`
	InWords     string    `json:"schedule_in_words,omitempty" doc:"its own schedule"`
	Schedules   int       `json:"schedules,omitempty" doc:"how many of its groups have a schedule"`
	NextDue     time.Time `json:"next_due,omitzero" doc:"of the job, or of one of its groups"`
	NextIsBound bool      `json:"next_is_bound,omitempty" doc:"only 100 groups were read, so another may be due earlier"`
	SkipsNext   bool      `json:"skips_next,omitempty" doc:"the run at next_due will be skipped"`
	Paused      bool      `json:"paused,omitempty" doc:"the job is paused"`
	PausedUntil time.Time `json:"paused_until,omitzero" doc:"when it resumes by itself"`

	LastStatus chronos.Status `json:"last_status,omitempty" doc:"of the run that has ended last, even if retention has removed it"`
	LastEnd    time.Time      `json:"last_end,omitzero" doc:"its end"`
	Runs       []Execution    `json:"runs" doc:"its newest seven executions whose time has come, newest first; an older one that is still active takes the place of the seventh"`
}

// WaitingTrigger is a trigger that waits for its time.
type WaitingTrigger struct {
	ID string    `json:"id" doc:"of its execution"`
	At time.Time `json:"at" doc:"its time; it may have passed if the job is paused"`
}
