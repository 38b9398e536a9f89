package apijson

import "time"

// Holds is the due work that pauses hold.
type Holds struct {
	Items   []Hold         `json:"items" doc:"one for each job, those that hold most first"`
	Jobs    int            `json:"jobs" doc:"in how many jobs work is held, also beyond the limit"`
	Count   int            `json:"count" doc:"how many executions are held in all these jobs"`
	Kinds   map[string]int `json:"kinds" doc:"that count by kind of work; it is a part of the backlog in /kinds"`
	IsFloor bool           `json:"count_is_floor,omitempty" doc:"there were too many pauses or executions to read them all"`
}

// Hold is the due work that the pause of one job holds, or the pauses of its groups.
type Hold struct {
	Job         string    `json:"job" doc:"the ID of the job"`
	Count       int       `json:"count" doc:"how many executions are held"`
	Groups      int       `json:"groups,omitempty" doc:"how many paused groups hold them; absent if the job is paused"`
	Group       string    `json:"group,omitempty" doc:"the group that holds most; the other fields then describe its pause"`
	PausedAt    time.Time `json:"paused_at" doc:"when the pause began"`
	PausedBy    string    `json:"paused_by,omitempty" doc:"who asked for it; chronos: a policy of the job"`
	PauseNote   string    `json:"pause_note,omitempty" doc:"and why"`
	PausedUntil time.Time `json:"paused_until,omitzero" doc:"when it ends by itself"`
}
