package apijson

import "time"

// Simulate is the body of a simulation.
type Simulate struct {
	From     time.Time `json:"from,omitzero" doc:"default: now"`
	To       time.Time `json:"to,omitzero" doc:"not included; default: a week after from; at most 366 days"`
	Bucket   Duration  `json:"bucket,omitzero" doc:"how finely the load is told, whole minutes; default 1h"`
	Jobs     []string  `json:"jobs,omitempty" doc:"IDs of jobs; default: all that are stored, unless drafts are given"`
	Drafts   []Draft   `json:"drafts,omitempty" doc:"jobs that are not stored, or not so: what if"`
	Triggers bool      `json:"triggers,omitempty" doc:"also count the triggers of stored jobs that wait for their time; beyond 100000 of them, complete is false"`

	Sample       int  `json:"sample,omitempty" doc:"if more jobs are stored, simulate at most so many, and estimate the others from them; default and maximum 20000. With jobs or drafts, the default applies"`
	SkipFrequent bool `json:"skip_frequent,omitempty" doc:"leave out the jobs that are due more than 60 times in the hour from their first due time, and such schedules of groups"`
}

// Draft is a job that is simulated without being stored.
type Draft struct {
	ID         string     `json:"id" doc:"the name of the job"`
	Definition Definition `json:"definition" doc:"what it would be"`
}

// Simulation is what would be due.
type Simulation struct {
	From      time.Time      `json:"from" doc:"the first instant that counts"`
	To        time.Time      `json:"to" doc:"the first instant that does not count any more"`
	Bucket    Duration       `json:"bucket" doc:"how finely the load is told"`
	Total     int            `json:"total" doc:"how often something is due"`
	Triggers  int            `json:"triggers,omitempty" doc:"how many of those are waiting triggers"`
	Complete  bool           `json:"complete" doc:"false: some jobs were counted in part only, or the answer is sampled although the request has not asked for a sample"`
	CountedTo time.Time      `json:"counted_to,omitzero" doc:"up to here all jobs were counted; from here on total, load and busiest are without those that have a counted_to of their own"`
	Jobs      []SimulatedJob `json:"jobs" doc:"busiest first"`
	Load      []Load         `json:"load" doc:"the buckets in which something is due, earliest first"`
	Busiest   []Load         `json:"busiest" doc:"the minutes in which most is due, busiest first"`
	Clock     []Shift        `json:"clock" doc:"daylight-saving shifts that jobs have due times in, earliest first, at most 1000"`
	Cut       []string       `json:"cut,omitempty" doc:"what was left out because of a bound, in words"`

	AllJobs  int  `json:"all_jobs,omitempty" doc:"how many jobs the answer is about"`
	Sampled  bool `json:"sampled,omitempty" doc:"the largest kinds of work, or the schedules of groups if there are more than 5000, were sampled: total, triggers, frequent, load and busiest are estimates, jobs and clock have only the simulated jobs, and what follows a sampled job may be missing"`
	Frequent int  `json:"frequent,omitempty" doc:"how many jobs skip_frequent has left out"`

	FrequentSchedules int `json:"frequent_schedules,omitempty" doc:"how many schedules of groups skip_frequent has left out"`
}

// SimulatedJob is one job's share of a simulation.
type SimulatedJob struct {
	ID        string      `json:"id" doc:"the job"`
	Count     int         `json:"count" doc:"how often it is due"`
	Triggers  int         `json:"triggers,omitempty" doc:"how many of those are waiting triggers"`
	Schedules int         `json:"schedules,omitempty" doc:"how many of its groups have a schedule; their due times are in count"`
	Sampled   bool        `json:"sampled,omitempty" doc:"its numbers are estimates from a sample of those"`
	First     []time.Time `json:"first" doc:"the first instants"`
	Paused    bool        `json:"paused,omitempty" doc:"it is paused, so it is not due"`
	Estimated bool        `json:"estimated,omitempty" doc:"it counts from the end of its executions, which is not known ahead"`
	Note      string      `json:"note,omitempty" doc:"what the numbers do not say"`
	Typical   Duration    `json:"typical,omitzero" doc:"the median of how long its newest executions took, at most 100; absent: none of them has run to its end"`
	Slow      Duration    `json:"slow,omitzero" doc:"their 95th percentile"`
	Overlaps  int         `json:"overlaps,omitempty" doc:"instants at which it would still be unfinished if each execution took typical"`
	Lost      int         `json:"lost,omitempty" doc:"those of them that would not run because of that, by its overlap policy"`
	CountedTo time.Time   `json:"counted_to,omitzero" doc:"from here on it was not counted: there was too much to count, and it had had its share"`
}

// Shift is a change of the clock.
type Shift struct {
	Job   string    `json:"job" doc:"which has due times in it"`
	At    time.Time `json:"at" doc:"when the clock is changed"`
	Zone  string    `json:"zone" doc:"of the job"`
	By    Duration  `json:"by" doc:"forward if positive: times are missing; otherwise they come twice"`
	First string    `json:"first" doc:"the first of the job's times that are concerned, as the clock shows it"`
	Times int       `json:"times" doc:"how many there are; at most 1000 are counted"`
	What  string    `json:"what" doc:"what the schedule does there"`
}

// Load counts what is due in one period.
type Load struct {
	At    time.Time `json:"at" doc:"when the bucket begins"`
	Count int       `json:"count" doc:"how often something is due in it"`
}
