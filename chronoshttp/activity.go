package chronoshttp

import (
	"time"

	"github.com/chronos-go/chronos"
)

// activityJSON is what has happened in one period.
type activityJSON struct {
	From    time.Time              `json:"from" doc:"the start of the period"`
	To      time.Time              `json:"to" doc:"its end"`
	Ended   map[chronos.Status]int `json:"ended" doc:"executions by their final status, also those that retention has removed"`
	Retried int                    `json:"retried" doc:"attempts that failed and are tried again"`
	Backlog int                    `json:"backlog" doc:"the highest in the period"`
	Wait    durationsJSON          `json:"wait" doc:"how long the attempts that ended in the period were due before they started"`
	Run     durationsJSON          `json:"run" doc:"how long they ran"`
}

// durationsJSON is a distribution of times.
type durationsJSON struct {
	Count int      `json:"count" doc:"how many attempts"`
	Mean  duration `json:"mean" doc:"their mean"`
	P50   duration `json:"p50" doc:"their median, estimated"`
	P95   duration `json:"p95" doc:"their 95th percentile, estimated"`
	P99   duration `json:"p99" doc:"their 99th percentile, estimated"`
	Max   duration `json:"max" doc:"the longest"`
}

// periodsJSON is the activity over time.
type periodsJSON struct {
	Items []activityJSON `json:"items" doc:"oldest first, without gaps; the last one is not over"`
}

// listActivity answers with the activity of one kind of work, or of all kinds. The numbers are totals of many jobs, so
// the caller must be allowed to read all jobs.
func listActivity(c *call) (err error) {
	if err := c.requireForCluster(); err != nil {
		return err
	}
	q := chronos.ActivityQuery{Kind: c.param("kind")}
	if q.Last, err = c.durationParam("last"); err != nil {
		return err
	}
	if q.Step, err = c.durationParam("step"); err != nil {
		return err
	}
	periods, err := c.sched().Activity(c.ctx, q)
	if err != nil {
		return err
	}
	out := periodsJSON{Items: make([]activityJSON, len(periods))}
	for i, a := range periods {
		out.Items[i] = showActivity(a)
	}
	return c.send(out)
}

func showActivity(a chronos.Activity) activityJSON {
	return activityJSON{From: a.From, To: a.To, Ended: orEmpty(a.Ended), Retried: a.Retried, Backlog: a.Backlog, Wait: showDurations(a.Wait), Run: showDurations(a.Run)}
}

func showDurations(d chronos.Durations) durationsJSON {
	return durationsJSON{Count: d.Count, Mean: duration(d.Mean), P50: duration(d.P50), P95: duration(d.P95), P99: duration(d.P99), Max: duration(d.Max)}
}
