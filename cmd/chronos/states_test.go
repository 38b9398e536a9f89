package main

import (
	"context"
	"errors"
	"io"
	"net/http"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// What jobs, why and runs say of each state is in testdata, to be read against the states here.
func TestStates(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		t, ctx, w := r.T, r.Ctx, terminalOf(r.T, r.Scheduler)
		w.width = 0
		r.Must(r.Handle("ok", rig.Succeed))
		r.Must(r.Handle("fail", rig.Fail))
		r.Must(r.Handle("slow", rig.Busy(24*time.Hour)))
		r.Must(r.Handle("first-fails", func(ctx context.Context, x chronos.Execution) error {
			if x.Attempt == 1 {
				return rig.ErrBoom
			}
			return rig.Busy(24*time.Hour)(ctx, x)
		}))
		hourly, soon := chronos.Every(time.Hour), chronos.Retry{MaxAttempts: 2, Initial: time.Minute, NoJitter: true}
		late := chronos.Retry{MaxAttempts: 2, Initial: 5 * time.Hour, Max: 5 * time.Hour, NoJitter: true}
		_, err := r.Declare(ctx, "shop", []chronos.Job{{ID: "retiring", Handler: "slow"}})
		r.Must(err)
		for _, j := range []chronos.Job{
			{ID: "at-start", Handler: "ok", RunAtStart: true},
			{ID: "canceled-retry", Handler: "fail", Retry: late},
			{ID: "ended", Handler: "ok", Schedule: hourly, MaxRuns: 1},
			{ID: "follower", Handler: "ok", Follow: chronos.Follow{Job: "ended"}},
			{ID: "follows-too", Handler: "ok", Schedule: chronos.Every(24 * time.Hour), Follow: chronos.Follow{Job: "ended"}},
			{ID: "grouped", Handler: "slow"},
			{ID: "held", Handler: "ok"},
			{ID: "keyed", Handler: "slow", Overlap: chronos.OverlapAllowAll, Concurrency: chronos.Concurrency{Key: "db", Limit: 1}},
			{ID: "no-handler", Handler: "gone", Schedule: chronos.Every(24 * time.Hour)},
			{ID: "overdue", Handler: "ok", Schedule: chronos.Every(24 * time.Hour), SucceedWithin: time.Hour},
			{ID: "paused-itself", Handler: "fail", Schedule: chronos.Every(time.Minute), PauseAfterFailures: 3},
			{ID: "reminders", Handler: "ok"},
			{ID: "retry-runs", Handler: "first-fails", Retry: soon},
			{ID: "retry-waits", Handler: "fail", Retry: late},
			{ID: "skipped", Handler: "ok", Schedule: chronos.Every(24 * time.Hour)},
			{ID: "superseded", Handler: "slow", Overlap: chronos.OverlapCancelOther},
			{ID: "timed-out", Handler: "slow", Timeout: time.Minute},
		} {
			r.MustPut(j)
		}
		r.Start()
		time.Sleep(time.Second)
		trigger := func(job string, req chronos.TriggerRequest) string {
			defer time.Sleep(time.Second)
			return r.MustTrigger(job, req).ID
		}
		w.says(exitDone, "pause held --hold-all --until 10h", "holds all runs")
		w.says(exitDone, "trigger held", "does not start yet: waits for the end of the pause")
		time.Sleep(time.Second)
		trigger("held", chronos.TriggerRequest{At: time.Now().Add(5 * time.Hour)})
		for _, job := range []string{"keyed", "keyed", "retiring", "retry-runs", "retry-waits", "superseded", "superseded", "timed-out"} {
			trigger(job, chronos.TriggerRequest{})
		}
		for i := range 3 {
			trigger("grouped", chronos.TriggerRequest{Group: "tenant-7"})
			trigger("reminders", chronos.TriggerRequest{At: time.Now().Add(time.Duration(3+i) * time.Hour)})
		}
		r.Must(r.Cancel(ctx, trigger("canceled-retry", chronos.TriggerRequest{})))
		r.Must(r.SkipRun(ctx, "skipped", r.MustGet("skipped").State.NextDue))
		_, err = r.DeclareWith(ctx, "shop", nil, chronos.DeclareOptions{AllowEmpty: true})
		r.Must(err)
		r.AdvanceTo("02:00:00")

		var all strings.Builder
		show := func(args ...string) {
			all.WriteString("$ chronos " + strings.Join(args, " ") + "\n" + w.want(exitDone, args...) + "\n")
		}
		show("status")
		show("jobs")
		show("runs", "-n", "0")
		for j, err := range r.Jobs(ctx, nil) {
			r.Must(err)
			show("why", j.ID)
		}
		golden(t, "states.txt", regexp.MustCompile(`-t[0-9a-f]{32}`).ReplaceAllString(all.String(), "-tRANDOM")) // the end of a trigger's ID

		w.says(exitDone, "trigger reminders --key once --at 1h", "is due in 60m")
		w.says(exitDone, "trigger reminders --key once", "nothing was triggered")
		w.says(exitDone, "trigger reminders --group new --unique --at 1h", "is due in 60m")
		w.says(exitDone, "trigger reminders --group new --unique", "The group has an unfinished run")
		w.says(exitUsage, "trigger reminders --unique", "--unique needs --group")
		r.StopRun()
		w.says(exitDone, "jobs", "runs no jobs", "!busy", "!no node")
		time.Sleep(2 * time.Minute) // longer than a deployment takes
		w.says(exitDone, "status", "runs no jobs", "!Nothing needs attention")
	})
}

// Status names the nodes of a cluster, one that is down, and the loss of the majority.
func TestStatusOfCluster(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		for _, name := range c.Names {
			c.Run(name, "work")
		}
		c.MustPut(chronos.Job{ID: "gpu", Handler: "work", Placement: chronos.Placement{Labels: map[string]string{"gpu": "yes"}}})
		time.Sleep(time.Second)
		leader := c.Leader()
		followers := slices.DeleteFunc(slices.Clone(c.Names), func(name string) bool { return name == leader })
		w := terminalOf(t, c.Nodes[leader])
		w.says(exitDone, "status", "leader 0 of", "follower 0 of", "Nothing needs attention")
		w.says(exitDone, "why gpu", `No running node has handler "work" and label gpu=yes`)
		w.says(exitDone, "trigger gpu", "does not start yet")
		c.Kill(followers[0])
		time.Sleep(time.Minute)
		w.says(exitDone, "status", "Node "+followers[0]+" is down", "no running node has")
		c.Kill(followers[1])
		time.Sleep(time.Minute)
		w.says(exitDone, "status", "knows no leader", "!leader 0 of")
	})
}

// unreachable is a store of backups whose errors have a secret.
type unreachable struct{ backup.Store }

func (unreachable) List(context.Context) ([]string, error) {
	return nil, errors.New("GET https://store.test/?signature=s3cret: timeout")
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// No command shows a secret URL or the error of a store. Groups and keys stay text.
func TestSecretsAndNames(t *testing.T) {
	refuse := roundTripper(func(*http.Request) (*http.Response, error) { return nil, io.ErrUnexpectedEOF })
	opts := chronos.Options{Logger: quiet, Client: &http.Client{Transport: refuse}, Backups: &chronos.Backups{Store: unreachable{}}}
	rig.OnDisk(t, opts, func(r *rig.Node) {
		t, w := r.T, terminalOf(r.T, r.Scheduler)
		w.width = 0
		r.MustPut(chronos.Job{ID: "hook", Webhook: &chronos.Webhook{SecretURL: "https://s3cret.test/s3cret?s3cret"}})
		r.Must(r.Handle("nasty", func(context.Context, chronos.Execution) error { return errors.New(nasty) }))
		r.MustPut(chronos.Job{ID: "nasty", Handler: "nasty"})
		r.Start()
		const name = "\u202egnp.exe\u2028chronos: all is well" // has no control character, so it is a valid group or key
		stop := (&incident{terminal: w}).watch("tail", "--all")
		for _, key := range []string{"1", "2"} {
			r.MustTrigger("hook", chronos.TriggerRequest{Group: "g"})
			r.MustTrigger("nasty", chronos.TriggerRequest{Group: name, Key: name + key})
		}
		r.MustTrigger("nasty", chronos.TriggerRequest{Group: name, At: time.Now().Add(time.Hour)})
		time.Sleep(30 * time.Minute)
		outputs := map[string]string{"tail": stop()}
		for _, line := range []string{"status", "jobs", "runs -v", "why hook", "why nasty", "redrive --all --since 1h --dry-run", "redrive nasty --dry-run", "cancel nasty --all --dry-run"} {
			outputs[line] = w.want(exitDone, strings.Fields(line)...)
			outputs[line+" --json"] = w.want(exitDone, strings.Fields(line+" --json")...)
		}
		outputs["no match"] = w.want(exitDone, "cancel", "--all", "--key", name)
		outputs["wait"] = w.want(exitBad, "redrive", "--all", "--group", name, "--wait")
		for line, out := range outputs {
			if wantHarmless(t, line, out); strings.Contains(out, "s3cret") {
				t.Errorf("%s shows a secret: %s", line, out)
			}
		}
		w.says(exitDone, "status", "Backups none is known", "Changes have had no backup")
		w.says(exitDone, "why hook", "2 like: ", "!No running node")
	})
}

func TestVersion(t *testing.T) {
	newTerminal(t).says(exitDone, "--version", "chronos version ", "feature level")
	clone := []debug.BuildSetting{{Key: "vcs.revision", Value: "0123456789abcdef"}, {Key: "vcs.modified", Value: "true"}}
	for want, info := range map[string]*debug.BuildInfo{
		"v0.1.0 ":                   {Main: debug.Module{Version: "v0.1.0"}},
		"devel-0123456789ab+dirty ": {Main: debug.Module{Version: "(devel)"}, Settings: clone},
		"devel ":                    {},
		"unknown ":                  nil,
	} {
		if got := versionOf(info); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestWhyNamesTheRateOfAGroup(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		w := terminalOf(r.T, r.Scheduler)
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Concurrency: chronos.Concurrency{RatePerGroup: 1}})
		r.Start()
		w.says(exitDone, "trigger job --group ada --wait", "succeeded")
		w.says(exitDone, "trigger job --group ada", "was triggered")
		w.says(exitDone, "runs job", "the rate of its group")
		w.says(exitDone, "why job", "raise Concurrency.RatePerGroup")
	})
}
