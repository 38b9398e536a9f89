package apijson

import (
	"time"

	"github.com/chronos-go/chronos"
)

// Activity is what has happened in one period.
type Activity struct {
	From    time.Time              `json:"from" doc:"the start of the period"`
	To      time.Time              `json:"to" doc:"its end"`
	Ended   map[chronos.Status]int `json:"ended" doc:"executions by their final status, also those that retention has removed"`
	Retried int                    `json:"retried" doc:"attempts that failed and are tried again"`
	Spared  int                    `json:"spared,omitempty" doc:"attempts in failed calls of a batch, of which another item may be the cause; they are no failures, and retried leaves them out"`
	Backlog int                    `json:"backlog" doc:"the highest in the period"`
	Wait    Durations              `json:"wait" doc:"how long the attempts that ended in the period were due before they started"`
	Run     Durations              `json:"run" doc:"how long they ran"`
}

// Durations is a distribution of times.
type Durations struct {
	Count int      `json:"count" doc:"how many attempts"`
	Mean  Duration `json:"mean" doc:"their mean"`
	P50   Duration `json:"p50" doc:"their median, estimated"`
	P95   Duration `json:"p95" doc:"their 95th percentile, estimated"`
	P99   Duration `json:"p99" doc:"their 99th percentile, estimated"`
	Max   Duration `json:"max" doc:"the longest"`
}

// Periods is the activity over time.
type Periods struct {
	Items []Activity `json:"items" doc:"oldest first, without gaps; the last one is not over"`
}

// Kind is the state of one kind of work.
type Kind struct {
	Name     string                  `json:"name" doc:"the name of a handler, or webhook:HOST; just webhook: for secret URLs; * for the kinds beyond the limit"`
	Jobs     int                     `json:"jobs" doc:"how many jobs it has"`
	Backlog  int                     `json:"backlog" doc:"executions that are due and have not started, whatever they wait for"`
	Waiting  map[chronos.Waiting]int `json:"waiting" doc:"the backlog by what it waits for: room, key, overlap, paused or instant; batch counts the items whose calls still fill, which are booked and no backlog"`
	Since    time.Time               `json:"since,omitzero" doc:"since when the oldest of the backlog is due"`
	Growth   float64                 `json:"growth" doc:"of the backlog over the last minutes, in executions a second; negative if it shrinks"`
	DoneAt   time.Time               `json:"done_at,omitzero" doc:"when the backlog ends at that pace; absent unless it shrinks"`
	Running  int                     `json:"running" doc:"executions that a node runs"`
	Retrying int                     `json:"retrying" doc:"executions that wait for the time of a retry"`
	Sleeping int                     `json:"sleeping" doc:"executions whose handlers sleep, or wait for a signal or their children"`
	Booked   int                     `json:"booked" doc:"triggers for a later time, and items whose calls still fill"`

	LastMinutes Activity `json:"last_minutes" doc:"what has happened in the present minute and the four before it"`
	LastHour    Activity `json:"last_hour" doc:"in the last hour"`
	LastDay     Activity `json:"last_day" doc:"in the last 24 hours"`
	LastWeek    Activity `json:"last_week" doc:"in the week up to a day ago, for comparison"`
}

// Kinds has all kinds of work.
type Kinds struct {
	Items []Kind `json:"items" doc:"by name"`
}
