package executions

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
)

// TestWhichCallObeysWhichField makes the same calls on the same state, with each field of bridge.Scope and without any.
// A call obeys a field if its answer differs.
func TestWhichCallObeysWhichField(t *testing.T) {
	t.Parallel()
	const bulk = " CancelAll CancelGroup DismissAll RedriveAll RetryNow"
	noJob := func(string) (bool, error) { return false, nil }
	table := []struct {
		field  string
		scope  bridge.Scope
		obeyed string
	}{
		{"Jobs", bridge.Scope{Jobs: noJob}, "CountExecutions ErrorGroups Groups Findings Simulate" + bulk},
		{"Payloads", bridge.Scope{Payloads: func(string, string) (bool, error) { return false, nil }}, ""}, // see TestPayloadFilter
		{"Node", bridge.Scope{Node: "gone"}, "Executions"},
		{"RepeatAge", bridge.Scope{RepeatAge: 24 * time.Hour}, "Trigger TriggerAll"},
		{"Bounds", bridge.Scope{Bounds: &bridge.Bounds{NoOutputs: true}}, "ErrorGroups TriggerAll(duplicate)"},
		{"Bounds", bridge.Scope{Bounds: &bridge.Bounds{Selected: 1}}, bulk},
		{"Bounds", bridge.Scope{Bounds: &bridge.Bounds{Failures: 1}}, "UnrepairedFailures CountJobs JobsWith"},
		{"Request", bridge.Scope{Request: &bridge.Request{Since: 1}}, bulk}, // test/system/client repeats the other calls
		{"KeepLevel", bridge.Scope{KeepLevel: true}, ""},                    // the level is the highest; see TestScopeKeepsTheLevel
		{"ByHand", bridge.Scope{ByHand: true}, ""},                          // it changes only the audit log
		{"Among", bridge.Scope{Among: []string{"sparse:none"}}, "Executions CountExecutions"},
	}
	unrestricted := answersInScope(t, bridge.Scope{})
	fields := map[string]bool{}
	for _, row := range table {
		fields[row.field] = true
		for call, answer := range answersInScope(t, row.scope) {
			want := slices.Contains(strings.Fields(row.obeyed), call)
			if obeys := answer != unrestricted[call]; obeys != want {
				t.Errorf("%s answers %q with %s, and %q without; it should obey: %t", call, answer, row.field, unrestricted[call], want)
			}
		}
	}
	if n := reflect.TypeFor[bridge.Scope]().NumField(); len(fields) != n {
		t.Errorf("the table has %d of the %d fields", len(fields), n)
	}
}

// onlyJobs returns a context whose calls see only the jobs that a filter allows.
func onlyJobs(ctx context.Context, allows bridge.JobFilter) context.Context {
	return bridge.WithScope(ctx, func(s *bridge.Scope) { s.Jobs = allows })
}

// answersInScope returns the answers of a new scheduler, by the names of the calls. Each call that writes has
// executions of its own.
func answersInScope(t *testing.T, scope bridge.Scope) map[string]string {
	answers := map[string]string{}
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		fillForScopes(r)
		ctx := bridge.WithScope(r.Ctx, func(s *bridge.Scope) { *s = scope })
		failedOnce := chronos.Query{Job: "sparse", Stage: chronos.StageFailed}

		answers["Executions"] = lengthOf(r.Executions(ctx, failedOnce))
		answers["CountExecutions"] = fmt.Sprint(r.CountExecutions(ctx, failedOnce))
		answers["PausedGroups"] = lengthOf(r.PausedGroups(ctx, "paused"))
		answers["Jobs"] = lengthOf(r.Jobs(ctx, nil))
		answers["JobsWith"] = lengthOf(r.JobsWith(ctx, chronos.JobFailing, ""))
		answers["CountJobs"] = fmt.Sprint(r.CountJobs(ctx))
		failures, err := r.UnrepairedFailures(ctx, "")
		answers["UnrepairedFailures"] = fmt.Sprint(len(failures), err)
		findings, err := r.Findings(ctx)
		answers["Findings"] = fmt.Sprint(len(findings), err)
		groups, err := r.Groups(ctx, chronos.GroupQuery{})
		answers["Groups"] = fmt.Sprint(len(groups), err)
		errorGroups, err := r.ErrorGroups(ctx, failedOnce)
		answers["ErrorGroups"] = fmt.Sprint(err)
		for _, g := range errorGroups {
			answers["ErrorGroups"] += string(g.Example.Output)
		}
		simulation, err := r.Simulate(ctx, []chronos.Job{{ID: "daily", Handler: "h"}}, time.Now(), time.Now().Add(24*time.Hour))
		answers["Simulate"] = fmt.Sprint(len(simulation.Fires), err)

		answers["CancelAll"] = fmt.Sprint(r.CancelAll(ctx, chronos.Query{Group: "a"}))
		answers["CancelGroup"] = fmt.Sprint(r.CancelGroup(ctx, "paused", "b"))
		answers["Erase"] = fmt.Sprint(r.Erase(ctx, "c"))
		answers["DismissAll"] = fmt.Sprint(r.DismissAll(ctx, chronos.Query{Job: "bounced"}))
		answers["RedriveAll"] = fmt.Sprint(r.RedriveAll(ctx, chronos.Query{Job: "failed"}))
		answers["RetryNow"] = fmt.Sprint(r.RetryNow(ctx, chronos.Query{Job: "retrying"}))
		_, err = r.Trigger(ctx, "expired", chronos.TriggerRequest{Key: chronos.TemporaryKeyPrefix + "one"})
		answers["Trigger"] = fmt.Sprint(err)
		_, err = r.TriggerAll(ctx, "expired", []chronos.TriggerRequest{{Key: chronos.TemporaryKeyPrefix + "all"}})
		answers["TriggerAll"] = fmt.Sprint(err)
		twice := chronos.TriggerRequest{Key: "twice"}
		r.MustTrigger("sparse", twice)
		time.Sleep(time.Second)
		duplicates, err := r.TriggerAll(ctx, "sparse", []chronos.TriggerRequest{twice})
		r.Must(err)
		answers["TriggerAll(duplicate)"] = string(duplicates[0].Output)
	})
	return answers
}

// fillForScopes makes a state in which each field of a scope has something to restrict.
func fillForScopes(r *rig.Node) {
	r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
		chronos.SetOutput(ctx, []byte("output"))
		switch x.Note {
		case "fail":
			return chronos.Permanent(rig.ErrBoom)
		case "retry":
			return chronos.RetryAfter(24*time.Hour, nil)
		}
		return nil
	})
	r.Start()
	for _, id := range []string{"sparse", "failed", "bounced", "retrying", "paused", "daily"} {
		r.MustPut(chronos.Job{ID: id, Handler: "h", Parallel: 2})
	}
	_, err := r.Schedule(r.Ctx, "daily", "d", chronos.Cron("0 12 * * *"), nil)
	r.Must(err)
	r.MustPut(chronos.Job{ID: "expired", Handler: "h", Retention: chronos.Retention{Count: 1}})
	trigger := func(job string, n int, req chronos.TriggerRequest) {
		_, err := r.TriggerAll(r.Ctx, job, slices.Repeat([]chronos.TriggerRequest{req}, n))
		r.Must(err)
		time.Sleep(time.Second)
	}

	// A page of other records, and then the failures of another job, come before the only failure of sparse.
	trigger("sparse", 1, chronos.TriggerRequest{Note: "fail"})
	trigger("sparse", 1, chronos.TriggerRequest{})
	trigger("failed", 2, chronos.TriggerRequest{Note: "fail"})
	trigger("sparse", ledger.PageSize, chronos.TriggerRequest{At: time.Now().Add(24 * time.Hour)})

	trigger("bounced", 2, chronos.TriggerRequest{Note: "fail"})
	trigger("retrying", 2, chronos.TriggerRequest{Note: "retry"})
	for _, group := range []string{"a", "b", "c"} {
		r.Must(r.PauseGroup(r.Ctx, "paused", group, ""))
		trigger("paused", 2, chronos.TriggerRequest{Group: group})
	}

	trigger("expired", 1, chronos.TriggerRequest{Key: chronos.TemporaryKeyPrefix + "old"})
	trigger("expired", 20, chronos.TriggerRequest{})
	time.Sleep(20 * time.Minute) // retention removes the temporary key
}

// lengthOf returns the number of items in a list, or its error.
func lengthOf[T any](list iter.Seq2[T, error]) string {
	n := 0
	for _, err := range list {
		if err != nil {
			return err.Error()
		}
		n++
	}
	return strconv.Itoa(n)
}

func TestScopeKeepsTheLevel(t *testing.T) {
	t.Parallel()
	rig.UpgradedToNext(t, chronos.Options{}, func(r *rig.Node, next *rig.NextRelease) {
		r.MustPut(chronos.Job{ID: "job", Handler: "h"})
		r.MustTrigger("job", chronos.TriggerRequest{Group: "a"})
		next.Require("Job.Future")
		ctx := bridge.WithScope(r.Ctx, func(s *bridge.Scope) { s.KeepLevel = true })
		_, putErr := r.Put(ctx, chronos.Job{ID: "job", Handler: "h", Parallel: 2})
		_, triggerErr := r.TriggerAll(ctx, "job", []chronos.TriggerRequest{{Group: "a"}})
		_, eraseErr := r.Erase(ctx, "a")
		for call, err := range map[string]error{"Put": putErr, "TriggerAll": triggerErr, "Erase": eraseErr} {
			var refusal *bridge.LevelError
			if !errors.As(err, &refusal) || refusal.InUse != raftfsm.Level {
				r.T.Errorf("%s: %v", call, err)
			}
		}
	})
}
