package operation

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestMissingHandlerIsNamed(t *testing.T) {
	logged(t, chronos.Options{Labels: map[string]string{"zone": "a"}}, func(r *rig.Node, j *logbook) {
		r.MustPut(chronos.Job{ID: "job", Handler: "report", Schedule: chronos.Every(time.Minute)})
		r.MustPut(chronos.Job{ID: "gpu", Handler: "h", Placement: chronos.Placement{Labels: map[string]string{"gpu": "yes"}}})
		x := r.MustTrigger("gpu", chronos.TriggerRequest{})
		if got := r.MustExecution(x.ID).Missing; got != "" {
			t.Errorf("while no node runs %q is missing", got)
		}
		r.MustHandle(rig.Succeed)
		r.Start()
		time.Sleep(5 * time.Minute)
		for _, x := range r.Ledger("job") {
			if x.Missing != `handler "report"` {
				t.Errorf("%s lacks %q", rig.RecordText(x), x.Missing)
			}
		}
		if x := r.MustExecution(x.ID); x.Waiting != chronos.WaitingCapacity || x.Missing != `label "gpu"="yes"` {
			t.Errorf("%s lacks %q", rig.RecordText(x), x.Missing)
		}
		wantLines(t, j.about("executions wait for"),
			`WARN executions wait for what no running node has code=nobody count=1 missing=label "gpu"="yes"`,
			`WARN executions wait for what no running node has code=nobody count=1 missing=handler "report"`)
		r.MustHandleAs("report", rig.Succeed)
		time.Sleep(5 * time.Minute)
		if got := j.about("executions no longer wait"); len(got) != 1 || got[0].fields["missing"] != `handler "report"` {
			t.Errorf("the log says %v", got)
		}
		if last := r.Ledger("job"); last[len(last)-1].Missing != "" {
			t.Errorf("%s lacks %q", rig.RecordText(last[len(last)-1]), last[len(last)-1].Missing)
		}
	})
}

func TestLogSaysOnceThatAJobIsOverdue(t *testing.T) {
	t.Parallel()
	j := &logbook{}
	rig.OnDisk(t, chronos.Options{Logger: j.logger("local")}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{SucceedWithin: time.Hour})
		r.Start()
		time.Sleep(3 * time.Hour)
		killed := r.Crash()
		time.Sleep(time.Hour)
		killed.StopFor(time.Hour)
		wantLines(t, j.about("job is"),
			"WARN job is overdue; it has not succeeded within Job.SucceedWithin code=overdue job=job since=2000-01-01 01:00:00 +0000 UTC")
		killed.MustHandle(rig.Succeed)
		killed.Start()
		killed.MustTrigger("job", chronos.TriggerRequest{})
		time.Sleep(time.Minute)
		if got := j.about("job is no longer overdue"); len(got) != 1 {
			t.Errorf("the log says %v", got)
		}
		killed.Stop()
	})
}
