package apijson

import "time"

// Count is a number of executions.
type Count struct {
	Count   int  `json:"count" doc:"how many there are"`
	IsFloor bool `json:"count_is_floor,omitempty" doc:"there may be more: counting has stopped at up_to or, for one job, after ten times as many executions of other jobs"`
}

// Counts counts executions by stage.
type Counts struct {
	Waiting   Count     `json:"waiting" doc:"pending, and no attempt has failed"`
	Running   Count     `json:"running" doc:"a node runs them"`
	Retrying  Count     `json:"retrying" doc:"pending after an attempt that failed or was lost"`
	Failed    Count     `json:"failed" doc:"failed, timed out or lost"`
	Succeeded Count     `json:"succeeded" doc:"ended with success"`
	Other     Count     `json:"other" doc:"canceled, terminated, skipped, missed or dropped"`
	At        time.Time `json:"at" doc:"when counting began; as ended_to of a redrive, it leaves out what fails later"`

	PayloadsHidden bool `json:"payloads_hidden,omitempty" doc:"the parameter payload has left out jobs whose payloads the caller may not read"`
}

// ErrorGroup stands for executions with similar errors.
type ErrorGroup struct {
	Pattern  string    `json:"pattern" doc:"their error, with * for numbers, IDs and addresses, and @name for a name; the parameter error_group selects by it"`
	Count    int       `json:"count" doc:"how many executions"`
	Jobs     int       `json:"jobs" doc:"of how many jobs"`
	FirstEnd time.Time `json:"first_end,omitzero" doc:"the earliest of their ends"`
	LastEnd  time.Time `json:"last_end,omitzero" doc:"the latest"`
	Example  Execution `json:"example" doc:"the one with the newest due time"`
}

// ErrorGroups are the largest groups of errors.
type ErrorGroups struct {
	Items   []ErrorGroup `json:"items" doc:"largest first; as many as limit allows"`
	Groups  int          `json:"groups" doc:"how many groups were found, including those beyond limit"`
	IsFloor bool         `json:"count_is_floor,omitempty" doc:"only the newest up_to executions were read, at most 25000, so there may be more in each group, and more groups"`

	PayloadsHidden bool `json:"payloads_hidden,omitempty" doc:"the parameter payload has left out jobs whose payloads the caller may not read"`
}

// NeverRan counts work that never ran.
type NeverRan struct {
	Count       int       `json:"count" doc:"how many runs a redrive makes, unless max_runs stops it: one for each due time"`
	IsFloor     bool      `json:"count_is_floor,omitempty" doc:"there may be more: counting has stopped after up_to records"`
	InCutRanges int       `json:"in_cut_ranges" doc:"how many of them are in ranges that reach beyond from or to, which executions:dismiss leaves"`
	Records     int       `json:"records" doc:"how many records have the others"`
	At          time.Time `json:"at" doc:"when counting began"`

	PayloadsHidden bool `json:"payloads_hidden,omitempty" doc:"the parameter payload has left out jobs whose payloads the caller may not read"`
}

// Unfinished counts unfinished executions by phase.
type Unfinished struct {
	Count    int       `json:"count" doc:"all of them; each is in one of the five phases"`
	Due      int       `json:"due" doc:"their time has come, and they wait for a node, a slot, their turn or the end of a pause: the backlog"`
	Booked   int       `json:"booked" doc:"they wait for the time of their first attempt, as a reminder for tomorrow does"`
	Sleeping int       `json:"sleeping" doc:"their handlers sleep, or wait for a signal or their children"`
	Retrying int       `json:"retrying" doc:"they wait for the time of a further attempt"`
	Running  int       `json:"running" doc:"a node runs them"`
	At       time.Time `json:"at" doc:"when counting began; as the parameter to of executions:cancel, it leaves out what comes later"`

	PayloadsHidden bool `json:"payloads_hidden,omitempty" doc:"the parameter payload has left out jobs whose payloads the caller may not read"`
}
