package billing

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

const skipWarning = "skipped the due times of its absence"

// A tieredService runs one program on three nodes. Only the node "worker" defines the bills.
type tieredService struct {
	*rig.Cluster
	job  chronos.Job
	runs atomic.Int64
	log  rig.SafeBuffer
}

func inTiers(t *testing.T, job chronos.Job, test func(*tieredService)) {
	t.Parallel()
	rig.PassesMinutes(t)
	synctest.Test(t, func(t *testing.T) {
		job.ID = "bills"
		s := &tieredService{Cluster: rig.NewCluster(t, "a", "b", "worker"), job: job}
		defer s.CloseAll()
		s.Change = func(o *chronos.Options) { o.Logger = slog.New(slog.NewTextHandler(&s.log, nil)) }
		s.Open(s.Names...)
		s.Close("worker")
		for _, web := range []string{"a", "b"} {
			s.Nodes[web].Func("other", chronos.Schedule{}, func(context.Context) error { return nil })
			s.Run(web)
		}
		test(s)
	})
}

// quickOnly leaves all but some cases to the long tests, because minutes in a cluster are costly.
func quickOnly(t *testing.T, name string, quick ...string) {
	if !slices.Contains(quick, name) {
		testlong.SkipUnlessAsked(t)
	}
}

// bill counts the scheduled runs, and lets triggers fail.
func (s *tieredService) bill(_ context.Context, x chronos.Execution, _ struct{}) error {
	if x.Origin == chronos.OriginTrigger {
		return rig.ErrBoom
	}
	s.runs.Add(1)
	return nil
}

func (s *tieredService) want(runs, warnings int) {
	s.T.Helper()
	if job, err := s.Nodes["a"].Get(s.T.Context(), "bills"); err != nil || job.Version < 3 {
		s.T.Fatalf("the job has not left and returned: version %d (%v)", job.Version, err)
	}
	if logged := strings.Count(s.log.String(), skipWarning); int(s.runs.Load()) != runs || logged != warnings {
		s.T.Errorf("%d runs and %d warnings, want %d and %d", s.runs.Load(), logged, runs, warnings)
	}
}

// play lets the worker do what the words of a script say. A time waits for that time.
func (s *tieredService) play(script string) {
	for word := range strings.FieldsSeq(script) {
		worker := s.Nodes["worker"]
		var err error
		switch word {
		case "open":
			s.Open("worker")
			s.Nodes["worker"].Func("other", chronos.Schedule{}, func(context.Context) error { return nil })
		case "define":
			chronos.Define(worker, s.job, s.bill)
		case "handle":
			err = worker.Handle("bills", rig.Succeed)
		case "run":
			s.Run("worker")
			time.Sleep(time.Second)
		case "pause":
			err = worker.PauseWith(s.T.Context(), "bills", chronos.PauseOptions{Until: rig.At("00:12:30")})
		case "fail":
			_, err = worker.Trigger(s.T.Context(), "bills", chronos.TriggerRequest{})
			time.Sleep(time.Second)
		case "stop":
			s.Close("worker")
		case "kill":
			s.Kill("worker")
		case "forget":
			err = os.Remove(filepath.Join(s.Dir, "worker", disk.NotesName))
		case "cut":
			s.Net.Isolate("addr-worker")
		case "reconnect":
			s.Net.Join("addr-worker")
		default:
			time.Sleep(time.Until(rig.At(word)))
		}
		if err != nil {
			s.T.Fatal(err)
		}
	}
}

// The bills are due at 00:04.
func TestWhenTheAbsenceOfAWorkerIsAnOutage(t *testing.T) {
	const early, late = "open define run ", "open run define "
	const gap = " 00:05:00 "
	for name, c := range map[string]struct {
		script    string
		wasOutage bool
	}{
		"a stop":                           {early + "stop" + gap + early, true},
		"a kill":                           {early + "kill" + gap + early, true},
		"a broken network":                 {early + "forget cut" + gap + "reconnect", true},
		"a life that ends before Run":      {early + "kill open kill" + gap + early, true},
		"a late call":                      {late + "kill" + gap + late, true},
		"a life that ends before the call": {late + "kill open run kill" + gap + late, true},
		"no volume":                        {early + "kill forget" + gap + early, false},
		"a release without the job":        {early + "stop open run stop" + gap + early, false},
		"a release with only its handler":  {early + "stop open handle run stop" + gap + early, false},
		"a release without the late call":  {late + "stop open run 00:01:30 stop" + gap + late, false},
		"a call after minutes":             {late + "stop open run" + gap + "define", false},
	} {
		t.Run(name, func(t *testing.T) {
			quickOnly(t, name, "a kill", "a late call", "no volume", "a release without the job")
			inTiers(t, chronos.Job{Schedule: chronos.Cron("4 0 * * *")}, func(s *tieredService) {
				s.play(c.script + " 00:05:30")
				if c.wasOutage {
					s.want(1, 0)
				} else {
					s.want(0, 1)
				}
			})
		})
	}
}

func TestAdviceAfterAnAbsenceNamesRedriveAll(t *testing.T) {
	inTiers(t, chronos.Job{Schedule: chronos.Cron("4 0 * * *"), Expires: time.Hour}, func(s *tieredService) {
		s.play("open define run kill forget 00:05:00 open define run 00:05:30")
		s.want(0, 1)
		if log := s.log.String(); !strings.Contains(log, "call RedriveAll with this Job") {
			s.T.Errorf("the log is:\n%s", log)
		}
	})
}

// A paused job stays for ten minutes after its node has gone, so the worker is down from 00:00 to 00:14:30.
func TestPoliciesApplyAfterTheOutageOfAWorker(t *testing.T) {
	lateMinutes := chronos.Cron("12-14 0 * * *")
	for name, c := range map[string]struct {
		job            chronos.Job
		before         string
		runs, warnings int
	}{
		"the latest":           {chronos.Job{Schedule: lateMinutes}, "", 1, 0},
		"all":                  {chronos.Job{Schedule: lateMinutes, Misfire: chronos.MisfireAll}, "", 3, 0},
		"none":                 {chronos.Job{Schedule: lateMinutes, Misfire: chronos.MisfireSkip}, "", 0, 0},
		"a date":               {chronos.Job{Schedule: chronos.At(rig.At("00:13:00"))}, "", 1, 0},
		"a pause that ends":    {chronos.Job{Schedule: lateMinutes, Misfire: chronos.MisfireAll}, "pause", 3, 0},
		"a pause for failures": {chronos.Job{Schedule: lateMinutes, Misfire: chronos.MisfireAll, PauseOnFailure: true}, "fail", 3, 0},
		"a pause that skips":   {chronos.Job{Schedule: lateMinutes, PauseOnFailure: true}, "fail", 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			quickOnly(t, name, "all", "a pause that skips")
			inTiers(t, c.job, func(s *tieredService) {
				s.play("open define run " + c.before + " stop 00:14:30 open define run 00:15:00")
				s.want(c.runs, c.warnings)
			})
		})
	}
}
