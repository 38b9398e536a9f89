package apijson

import "time"

// GroupInJob is all that :end-group would end in one job.
type GroupInJob struct {
	Job        string         `json:"job" doc:"its ID"`
	Schedule   *GroupSchedule `json:"schedule,omitempty" doc:"the group's schedule in this job"`
	Pause      *PausedGroup   `json:"pause,omitempty" doc:"the group's pause in this job"`
	Unfinished int            `json:"unfinished" doc:"how many executions are unfinished; each is in one of the five phases of executions:unfinished"`
	Due        int            `json:"due" doc:"their time has come, and they wait for something else"`
	Booked     int            `json:"booked" doc:"they wait for the time of their first attempt"`
	Sleeping   int            `json:"sleeping" doc:"their handlers sleep, or wait for a signal or their children"`
	Retrying   int            `json:"retrying" doc:"they wait for the time of a further attempt"`
	Running    int            `json:"running" doc:"a node runs them"`
	Failed     int            `json:"failed" doc:"how many have failed, timed out or been lost, and are not dismissed"`
	NeverRan   int            `json:"never_ran" doc:"how many records were skipped, missed or dropped, and are not dismissed"`
	CanEnd     bool           `json:"can_end" doc:"the caller may call :end-group for this job"`
}

// GroupJobs is a page of the jobs of one group.
type GroupJobs struct {
	Items      []GroupInJob `json:"items" doc:"by job"`
	NextCursor string       `json:"next_cursor,omitempty" doc:"for the next page; absent: this is the last one"`
	JobsHidden bool         `json:"jobs_hidden,omitempty" doc:"the caller may not read all jobs, so others may have the group, too"`

	PauseInAllJobs *PausedGroup `json:"pause_in_all_jobs,omitempty" doc:"the pause that groups:pause has begun"`
	CanPause       bool         `json:"can_pause,omitempty" doc:"the caller may call groups:pause"`
	CanResume      bool         `json:"can_resume,omitempty" doc:"the caller may call groups:resume"`
}

// PausedInAllJobs is the answer to a request to pause a group in all jobs.
type PausedInAllJobs struct {
	WasPaused bool         `json:"was_paused" doc:"it was paused in all jobs before, and the note of that pause has got this request"`
	Pause     *PausedGroup `json:"pause,omitempty" doc:"absent if somebody has just ended it"`
}

// ResumedInAllJobs is the answer to a request to end the pause of a group in all jobs.
type ResumedInAllJobs struct {
	WasPaused bool  `json:"was_paused" doc:"false: it had no pause in all jobs, and nothing has changed"`
	Skipped   []Job `json:"skipped" doc:"the jobs in which the pause has skipped due times of the group, each with its field skipped"`
}

// WaitingGroup is a group in which executions wait.
type WaitingGroup struct {
	Job     string     `json:"job" doc:"whose group it is"`
	Group   string     `json:"group" doc:"its name; empty for the executions of the job that have no group"`
	Node    string     `json:"node,omitempty" doc:"the node that they are for, if the job runs on every node"`
	Kind    string     `json:"kind" doc:"the job's kind of work"`
	Backlog int        `json:"backlog" doc:"how many executions wait in its line"`
	Since   time.Time  `json:"since,omitzero" doc:"since when the first of them is due"`
	Paused  bool       `json:"paused" doc:"the group or its job is paused"`
	Blocker *Execution `json:"blocker,omitempty" doc:"the execution that they wait for, or whose failure has paused the group"`
}

// WaitingGroups has the largest or the oldest groups in which executions wait.
type WaitingGroups struct {
	Items []WaitingGroup `json:"items" doc:"largest first, or oldest first; as many as limit allows"`
}

// Group is the body of a call for one group.
type Group struct {
	Group string `json:"group" doc:"its name; not empty"`
}

// PauseGroup is the body of a request to pause a group.
type PauseGroup struct {
	Group string `json:"group" doc:"its name; not empty. It need not have executions yet"`
	Note  string `json:"note,omitempty" doc:"why; at most 1 KiB"`
}

// PausedGroup describes the pause of a group.
type PausedGroup struct {
	Group     string     `json:"group" doc:"its name"`
	PausedAt  time.Time  `json:"paused_at" doc:"since when it is paused"`
	PausedBy  string     `json:"paused_by,omitempty" doc:"who paused it"`
	PauseNote string     `json:"pause_note,omitempty" doc:"and why"`
	Failed    string     `json:"failed,omitempty" doc:"the ID of the execution whose failure has paused it, or of the first of several; absent: somebody has paused it"`
	Failure   *Execution `json:"failure,omitempty" doc:"that execution, while it is kept and not repaired; if it is dismissed, another of them that is not"`
	InAllJobs bool       `json:"in_all_jobs,omitempty" doc:"this is its pause in all jobs, which only groups:resume ends"`
}

// PausedGroups is a page of paused groups.
type PausedGroups struct {
	Items      []PausedGroup `json:"items" doc:"by name"`
	NextCursor string        `json:"next_cursor,omitempty" doc:"for the next page; absent: this is the last one"`
}
