package apijson

// Search says whether a job, an execution, a group or a key has the name that was searched for.
type Search struct {
	Job         bool     `json:"job" doc:"a job has this ID"`
	Execution   bool     `json:"execution,omitempty" doc:"an execution has this ID"`
	Group       bool     `json:"group" doc:"executions, schedules or pauses have this group"`
	ScheduledIn []string `json:"scheduled_in,omitempty" doc:"the first 100 jobs in which this group has a schedule"`
	Key         bool     `json:"key" doc:"executions have this idempotency key"`
	Groups      []string `json:"groups" doc:"other groups that contain the name, at most 10; first those like customer-4711 for 4711"`
	GroupsCut   bool     `json:"groups_cut,omitempty" doc:"there may be more: the list is full, or there were too many groups to read them all. A search reads at most 200000 groups from the history, and as many with schedules; it still finds exact names"`
}
