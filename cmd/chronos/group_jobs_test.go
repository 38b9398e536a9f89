package main

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// customers is a service in which the customers c/ann and c/bob each have a schedule in "bill", a failed "mail" with their
// address, and a booked and paused "report".
type customers struct {
	*terminal
	r *rig.Node
}

func withCustomers(t *testing.T, test func(s customers)) {
	t.Helper()
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		addCustomers(r)
		s := customers{r: r}
		s.terminal = s.refusing(func(chronoshttp.Access) bool { return false })
		test(s)
	})
}

func addCustomers(r *rig.Node) {
	r.MustHandle(rig.Fail)
	for _, id := range []string{"bill", "idle", "mail", "report"} {
		r.MustPut(chronos.Job{ID: id})
	}
	r.Start()
	for _, name := range []string{"ann", "bob"} {
		group := "c/" + name
		payload := []byte(`{"to": "` + name + `@example.com"}`)
		_, err := r.Schedule(r.Ctx, "bill", group, chronos.Cron("@monthly"), payload)
		r.Must(err)
		r.MustTrigger("mail", chronos.TriggerRequest{Group: group, Payload: payload})
		r.MustTrigger("report", chronos.TriggerRequest{Group: group, Payload: payload, At: time.Now().Add(time.Hour)})
		r.Must(r.PauseGroup(chronos.WithActor(r.Ctx, "eve"), "report", group, "on holiday"))
	}
	time.Sleep(time.Minute)
}

// refusing returns the terminal of a user who may do everything else.
func (s customers) refusing(refuses func(chronoshttp.Access) bool) *terminal {
	h, err := chronoshttp.New(chronoshttp.Config{
		Scheduler: s.r.Scheduler, Logger: quiet, AllowPayloads: true,
		Authorize: func(_ *http.Request, a chronoshttp.Access) (string, error) {
			if refuses(a) {
				return "", errors.New("not yours")
			}
			return "eve", nil
		},
	})
	s.r.Must(err)
	s.r.T.Cleanup(func() { h.Close() })
	w := newTerminal(s.r.T)
	w.transport = inProcess{http.StripPrefix("/chronos", h)}
	return w
}

// through returns a terminal whose requests pass a function, which may answer them with an error.
func (w *terminal) through(pass func(*http.Request) error) *terminal {
	other := *w
	other.transport = roundTripper(func(r *http.Request) (*http.Response, error) {
		r = r.Clone(r.Context())
		if err := pass(r); err != nil {
			return nil, err
		}
		return w.transport.RoundTrip(r)
	})
	return &other
}

// wantJobs checks in which jobs a group has something to end.
func (s customers) wantJobs(group, want string) {
	s.t.Helper()
	var found struct{ Jobs []struct{ Job string } }
	out := &buffer{}
	s.callInto(s.t.Context(), out, &buffer{}, "why", "--all-jobs", "--json", "--group", group)
	s.r.Must(json.Unmarshal([]byte(out.String()), &found))
	var jobs []string
	for _, g := range found.Jobs {
		jobs = append(jobs, g.Job)
	}
	if got := strings.Join(jobs, " "); got != want {
		s.t.Errorf("%s is in %q, want %q", group, got, want)
	}
}

const endAnn = "end-group --all-jobs --group c/ann"

func TestWhyOfAGroupInAllJobs(t *testing.T) {
	withCustomers(t, func(s customers) {
		s.says(exitDone, "why --all-jobs --group c/ann", "bill schedule: At 00:00", "next at 2000-02-01 00:00:00 chronos why bill --group c/ann",
			"mail 1 failed run 1 like: boom chronos why mail --group c/ann",
			"report paused since 2000-01-01 00:00:00 by eve: on holiday 1 unfinished run: 1 booked for later chronos",
			"!idle", "!bob", "!Warning", "!example.com", "!never ran")
		s.says(exitDone, "why --all-jobs --group ann", "Check the name", `similar names: "c/ann"`, "!history")
		s.says(exitDone, "why --all-jobs --group c/amn --json", `"jobs":[]`, `"unknown_group":true`, "!similar")
		s.notFinding("/groups:jobs").says(exitFailed, "why --all-jobs --group c/ann", "nothing at this path")
	})
}

func TestAllJobsIsNeverImplied(t *testing.T) {
	withCustomers(t, func(s customers) {
		for _, name := range []string{"why", "end-group"} {
			s.says(exitUsage, name+" --group c/ann", "needs the ID of a job")
			s.says(exitUsage, name+" --group c/ann --all-jobs=false", "needs the ID of a job")
			s.says(exitUsage, name+" bill --group c/ann --all-jobs", "not both")
			s.says(exitUsage, name+" --all-jobs", "needs --group")
			s.says(exitUsage, name+" --all-jobs --group=", "--group is empty")
		}
		s.want(exitUsage, "end-group", "", "--group", "c/ann")
		s.want(exitUsage, "end-group", "", "--group", "c/ann", "--dry-run")
		s.wantJobs("c/ann", "bill mail report")
	})
}

func TestDryRunOfEndGroup(t *testing.T) {
	withCustomers(t, func(s customers) {
		s.says(exitDone, endAnn+" --dry-run", "Dry run", "in 3 jobs", "1 failed run", "!is ended", "!may not")
		s.says(exitDone, endAnn+" --dry-run --json", `"dry_run":true`, `"job":"bill"`, `"ended":[]`)
		s.says(exitDone, "end-group mail --group c/ann --dry-run", "in 1 job:", "1 failed run", "!bill")
		s.says(exitDone, "end-group idle --group c/ann --dry-run", "nothing to end")
		s.says(exitFailed, "end-group mial --group c/ann --dry-run", "not found")
		s.wantJobs("c/ann", "bill mail report")
	})
}

func TestEndGroupInAllJobs(t *testing.T) {
	withCustomers(t, func(s customers) {
		s.notFinding("/groups:jobs").says(exitFailed, endAnn, "nothing at this path")
		s.says(exitDone, "end-group --all-jobs --group ann", "nothing to end", "Check the name", "!is ended")
		s.wantJobs("c/ann", "bill mail report")
		smallPages := s.through(func(r *http.Request) error {
			r.URL.RawQuery = strings.Replace(r.URL.RawQuery, "limit=1000", "limit=1", 1)
			return nil
		})
		smallPages.says(exitDone, endAnn, "in 3 jobs", "on holiday", "is ended in bill, mail, report.", "!left", "!Warning")
		s.wantJobs("c/ann", "")
		s.wantJobs("c/bob", "bill mail report")
		s.says(exitDone, endAnn, "nothing to end", "!Warning")
		s.says(exitDone, "why --all-jobs --group c/ann", "chronos runs --group c/ann", "!Warning")
		s.says(exitDone, "end-group --all-jobs --group c/bob --json", `"ended":["bill","mail","report"],"not_ended":[],"left":[]`, "!has this")
	})
}

func TestEndGroupGoesOnAfterARefusal(t *testing.T) {
	withCustomers(t, func(s customers) {
		limited := s.refusing(func(a chronoshttp.Access) bool { return a.Job == "bill" && a.Action == chronoshttp.ActionResume })
		limited = limited.through(func(r *http.Request) error {
			if strings.HasSuffix(r.URL.Path, "/mail:end-group") {
				return errors.New("connection reset")
			}
			return nil
		})
		limited.says(exitFailed, endAnn, "you may not end it", "is ended in report.", "incomplete", "bill: ", "mail: cannot reach the server", "!new work")
		s.wantJobs("c/ann", "bill mail")
		limited.says(exitFailed, endAnn+" --json", `"ended":[]`, `{"job":"mail","error":"cannot reach`)
	})
}

func TestEndGroupSaysThatJobsAreHidden(t *testing.T) {
	withCustomers(t, func(s customers) {
		limited := s.refusing(func(a chronoshttp.Access) bool { return a.Job == "mail" || a.Job == chronoshttp.AllJobs })
		limited.says(exitDone, "end-group bill --group c/ann --dry-run", "!Warning")
		for _, line := range []string{"why --all-jobs --group c/ann", endAnn + " --dry-run", endAnn, endAnn} {
			limited.says(exitDone, line, "may not read every job", "!mail", "!all jobs")
		}
		limited.says(exitDone, endAnn+" --json", `"jobs_hidden":true`)
		s.wantJobs("c/ann", "mail")
	})
}

func TestEndGroupLooksAgain(t *testing.T) {
	for _, job := range []string{"bill", "idle"} {
		withCustomers(t, func(s customers) {
			busy := s.through(func(r *http.Request) error {
				if strings.HasSuffix(r.URL.Path, "/report:end-group") {
					s.r.MustTrigger(job, chronos.TriggerRequest{Group: "c/ann", At: time.Now().Add(time.Hour)})
				}
				if strings.HasSuffix(r.URL.Path, "/groups:jobs") && r.URL.Query().Get("sync") != "true" {
					return errors.New("this answer may be old")
				}
				return nil
			})
			busy.says(exitFailed, endAnn, "has come meanwhile: "+job+" 1 unfinished run", job+": the group has new work")
		})
	}
	withCustomers(t, func(s customers) {
		hasEnded := false
		cutOff := s.through(func(r *http.Request) error {
			if hasEnded {
				return errors.New("connection reset")
			}
			hasEnded = strings.HasSuffix(r.URL.Path, "/report:end-group")
			return nil
		})
		cutOff.says(exitFailed, endAnn+" --json", "cannot check what is left", `"left":null`)
	})
}

// EndGroup does not wait for a handler, so one that is slow to return is no failure. An attempt that has begun since is one.
func TestEndGroupWithARunningAttempt(t *testing.T) {
	withCustomers(t, func(s customers) {
		s.r.Must(s.r.Handle("slow", func(ctx context.Context, _ chronos.Execution) error {
			<-ctx.Done()
			time.Sleep(time.Second)
			return ctx.Err()
		}))
		s.r.MustPut(chronos.Job{ID: "export", Handler: "slow"})
		s.r.MustTrigger("export", chronos.TriggerRequest{Group: "c/ann"})
		time.Sleep(time.Second)
		limited := s.refusing(func(a chronoshttp.Access) bool { return a.Job == "export" && a.Action == chronoshttp.ActionCancel })
		limited.says(exitFailed, endAnn, "meanwhile: export 1 unfinished run: 1 running", "!a canceled run")
		s.says(exitDone, endAnn, "export 1 unfinished run: 1 running a canceled run ends when its handler returns")
		time.Sleep(time.Minute)
		s.wantJobs("c/ann", "")

		s.r.MustTrigger("export", chronos.TriggerRequest{Group: "c/bob", At: time.Now().Add(time.Hour)})
		busy := s.through(func(r *http.Request) error {
			if strings.HasSuffix(r.URL.Path, "/report:end-group") {
				s.r.MustTrigger("export", chronos.TriggerRequest{Group: "c/bob"})
				time.Sleep(time.Second)
			}
			return nil
		})
		busy.says(exitFailed, "end-group --all-jobs --group c/bob", "export: the group has new work", "!a canceled run")
	})
}

// A redrive of the failure would bring the job back, and run it for the customer who has left.
func TestEndGroupInAJobThatHasRemovedItself(t *testing.T) {
	withCustomers(t, func(s customers) {
		r := s.r
		_, err := r.Declare(r.Ctx, "shop", []chronos.Job{{ID: "old", Handler: "h"}})
		r.Must(err)
		x := r.MustTrigger("old", chronos.TriggerRequest{Group: "c/eve"})
		time.Sleep(time.Minute)
		r.Must(r.PauseGroup(r.Ctx, "old", "c/eve", "")) // it stays in the removed job, where it holds nothing
		_, err = r.Declare(r.Ctx, "shop", []chronos.Job{{ID: "new", Handler: "h"}})
		r.Must(err)
		time.Sleep(5 * time.Minute)
		_, err = r.Get(r.Ctx, "old")
		rig.WantError(t, err, chronos.ErrNotFound)

		s.says(exitDone, "end-group --all-jobs --group c/eve", "is ended in old", "!is left")
		s.says(exitDone, "end-group --all-jobs --group c/eve", "nothing to end")
		if !r.MustExecution(x.ID).Dismissed {
			t.Error("the failure is not dismissed")
		}
		rig.WantError(t, r.EndGroup(r.Ctx, "old", "c/eve"), chronos.ErrNotFound)

		r.MustTrigger("idle", chronos.TriggerRequest{Group: "c/eve"})
		time.Sleep(time.Minute)
		r.Must(r.Delete(r.Ctx, "idle")) // nothing brings that back
		rig.WantError(t, r.EndGroup(r.Ctx, "idle", "c/eve"), chronos.ErrNotFound)
	})
}

func TestEndGroupWithAnOverdueSchedule(t *testing.T) {
	withCustomers(t, func(s customers) {
		r := s.r
		r.StopRun()
		r.MustPut(chronos.Job{ID: "rent", Handler: "h", Misfire: chronos.MisfireAll})
		_, err := r.Schedule(r.Ctx, "rent", "c/eve", chronos.Cron("* * * * *"), nil)
		r.Must(err)
		time.Sleep(10 * time.Minute)
		s.says(exitDone, "end-group --all-jobs --group c/eve", "is ended in rent", "!is left")
	})
}

func TestDryRunInOneJobNeedsOnlyThatJob(t *testing.T) {
	withCustomers(t, func(s customers) {
		limited := s.refusing(func(a chronoshttp.Access) bool { return a.Job != "mail" })
		limited.says(exitDone, "end-group mail --group c/ann --dry-run", "in 1 job", "!Warning")
	})
}
