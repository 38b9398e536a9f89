package chronoshttp

import (
	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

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
	out := apijson.Periods{Items: make([]apijson.Activity, len(periods))}
	for i, a := range periods {
		out.Items[i] = showActivity(a)
	}
	return c.send(out)
}

func showActivity(a chronos.Activity) apijson.Activity {
	return apijson.Activity{
		From: a.From, To: a.To, Ended: orEmpty(a.Ended), Retried: a.Retried, Spared: a.Spared, Backlog: a.Backlog,
		Wait: showDurations(a.Wait), Run: showDurations(a.Run),
	}
}

func showDurations(d chronos.Durations) apijson.Durations {
	return apijson.Durations{
		Count: d.Count, Mean: apijson.Duration(d.Mean), P50: apijson.Duration(d.P50), P95: apijson.Duration(d.P95),
		P99: apijson.Duration(d.P99), Max: apijson.Duration(d.Max),
	}
}
