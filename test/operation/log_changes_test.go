package operation

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestLogSaysWhoChangedAJob(t *testing.T) {
	logged(t, chronos.Options{}, func(r *rig.Node, j *logbook) {
		r.MustHandle(rig.Succeed)
		r.Ctx = chronos.WithActor(r.Ctx, "ada")
		job := chronos.Job{ID: "report", Schedule: chronos.Every(time.Hour), Note: "first"}
		r.MustPut(job)
		r.MustPut(job) // changes nothing
		r.Ctx = chronos.WithActor(r.Ctx, "grace")
		job.Description, job.Note = "now described", ""
		r.MustPut(job)
		r.Must(r.Pause(r.Ctx, "report", "holidays"))
		r.Must(r.Resume(r.Ctx, "report"))
		r.Must(r.Delete(r.Ctx, "report"))
		wantLines(t, j.about("report"),
			"INFO job created actor=ada job=report note=first version=1",
			"INFO job changed actor=grace job=report replaces=1 version=2",
			"INFO job paused actor=grace job=report note=holidays version=2",
			"INFO job resumed actor=grace job=report version=2",
			"INFO job deleted actor=grace job=report version=3")
	})
}

func TestLogSumsUpManyChanges(t *testing.T) {
	t.Parallel()
	logged(t, chronos.Options{}, func(r *rig.Node, j *logbook) {
		jobs := make([]chronos.Job, 5_000)
		for i := range jobs {
			jobs[i] = chronos.Job{ID: fmt.Sprintf("job-%d", i), Handler: "h", Schedule: chronos.Every(time.Hour)}
		}
		_, err := r.PutAll(chronos.WithActor(r.Ctx, "deploy"), jobs)
		r.Must(err)
		for i := range 3_000 {
			jobs[i].Description = "new"
		}
		_, err = r.PutAll(chronos.WithActor(r.Ctx, "deploy"), jobs)
		r.Must(err)
		time.Sleep(time.Minute)
		wantLines(t, j.about(""), "INFO many jobs changed actor=deploy changed=3000 created=5000")
	})
}

func TestLogSaysThatAJobPausedItself(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	logged(t, chronos.Options{}, func(r *rig.Node, j *logbook) {
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Hour), PauseOnFailure: true})
		r.Start()
		time.Sleep(24 * time.Hour)
		id := r.Ledger("job")[0].ID
		wantLines(t, j.about("job")[1:],
			fmt.Sprintf("WARN execution failed attempts=1 error=boom execution=%s job=job", id),
			fmt.Sprintf("WARN job paused itself; nothing runs until Resume job=job reason=execution %s ended as failed", id))
	})
}

// After an outage there is a line for each run that is made up for, and one about all
// that was missed; a start at which nothing was missed says nothing.
func TestLogOfAnOutage(t *testing.T) {
	j := &logbook{}
	rig.OnDisk(t, chronos.Options{Logger: j.logger("local")}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{ID: "backup", Schedule: chronos.Cron("0 2 * * *"), Priority: 5})
		r.MustPut(chronos.Job{ID: "mail", Schedule: chronos.Every(time.Hour), Misfire: chronos.MisfireAll, CatchUpMax: 2, Overlap: chronos.OverlapAllowAll})
		r.MustPut(chronos.Job{ID: "probe", Schedule: chronos.Every(time.Minute), Misfire: chronos.MisfireSkip})
		r.MustPut(chronos.Job{ID: "once", Schedule: chronos.At(rig.At("03:00:00"))})
		r.Start()
		r.AdvanceTo("00:30:30")
		j.lines = nil
		r.StopFor(time.Second)
		r.MustHandle(rig.Succeed)
		r.Start()
		time.Sleep(time.Minute)
		wantLines(t, j.about(""))

		r.Stop()
		time.Sleep(time.Until(rig.At("12:00:30")))
		r.Open()
		r.MustHandle(rig.Succeed)
		r.Start()
		time.Sleep(time.Minute)
		wantLines(t, withoutIDs(j.about("")),
			"INFO running late; the due time was missed due=2000-01-01 01:00:00 +0000 UTC job=mail late=11h0m30s policy=all",
			"INFO running late; the due time was missed due=2000-01-01 02:00:00 +0000 UTC job=mail late=10h0m30s policy=all",
			"INFO running late; the due time was missed due=2000-01-01 02:00:00 +0000 UTC job=backup late=10h0m30s policy=latest",
			"INFO running late; the due time was missed due=2000-01-01 03:00:00 +0000 UTC job=once late=9h0m30s policy=at",
			"WARN due times were missed while nothing could be fired catch_up=689 catch_up_max=10 count=703 first=2000-01-01 00:32:00 +0000 UTC "+
				"jobs=4 last=2000-01-01 12:00:00 +0000 UTC most_important=[probe backup mail once] run_late=4",
			"WARN due times are left out in spite of MisfireAll; run them with RedriveAll and Query.NeverRan count=10 job=mail reason=Job.CatchUpMax")
	})
}

// withoutIDs leaves out the IDs of executions, which change from run to run.
func withoutIDs(lines []logLine) []logLine {
	for _, l := range lines {
		delete(l.fields, "execution")
	}
	return lines
}

func TestLogLeavesOutSecrets(t *testing.T) {
	logged(t, chronos.Options{}, func(r *rig.Node, j *logbook) {
		r.MustPut(chronos.Job{Payload: []byte("hush-payload"), Webhook: &chronos.Webhook{
			URL: "http://127.0.0.1:1/hook?token=hush", Bearer: "hush-bearer", SecretHeaders: map[string]chronos.Secret{"X-Key": "hush-header"},
		}})
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{})
		time.Sleep(time.Minute)
		for _, l := range j.about("") {
			if strings.Contains(l.String(), "hush") {
				t.Error(l)
			}
		}
		if len(j.about("execution failed")) != 1 {
			t.Errorf("got %v", j.about(""))
		}
	})
}
