package stored

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// These fields may differ from the writer's.
var (
	// ofAnAttempt change when an opening finds that an attempt is lost.
	ofAnAttempt = []string{"Status", "Stage", "Reason", "Error", "Node", "ReadyAt", "Attempts", "StartedAt"}
	// ofAWait say where an execution waits, which each release may decide anew.
	ofAWait = []string{"Waiting", "Missing", "Buffered"}
)

func isUnfinished(x fields) bool {
	return x["Status"] == string(chronos.StatusPending) || x["Status"] == string(chronos.StatusRunning)
}

// differences lists the values of was that is lacks. Fields that a later release has added make no difference.
func differences(path string, was, is any, except []string) (all []string) {
	wasFields, isObject := was.(fields)
	isFields, _ := is.(fields)
	wasItems, _ := was.([]any)
	isItems, _ := is.([]any)
	switch {
	case isObject && isFields != nil:
		for _, name := range slices.Sorted(maps.Keys(wasFields)) {
			if !slices.Contains(except, name) {
				all = append(all, differences(path+"."+name, wasFields[name], isFields[name], except)...)
			}
		}
	case len(wasItems) > 0 && len(wasItems) == len(isItems):
		for i := range wasItems {
			all = append(all, differences(fmt.Sprintf("%s[%d]", path, i), wasItems[i], isItems[i], except)...)
		}
	case !reflect.DeepEqual(was, is):
		all = append(all, fmt.Sprintf("%s was %.200v, and is %.200v", path, fmt.Sprint(was), fmt.Sprint(is)))
	}
	return all
}

func fieldsOf(t *testing.T, v any) (f fields) {
	text, err := json.Marshal(v)
	must(t, err)
	must(t, json.Unmarshal(text, &f))
	return f
}

// wantWhole checks that a scheduler which has not run yet has exactly the jobs and executions of the writer.
func (a *archive) wantWhole(t *testing.T, s *chronos.Scheduler) {
	t.Helper()
	var found []string
	jobs := map[string]any{}
	for j, err := range s.Jobs(t.Context(), nil) {
		must(t, err)
		jobs[j.ID] = fieldsOf(t, j)
	}
	for id, was := range a.Jobs {
		found = append(found, differences("job "+id, was, jobs[id], ofAWait)...)
	}
	executions := executionsOf(t, s, chronos.Query{})
	for id, was := range a.Executions {
		except := ofAWait
		if was["Status"] == string(chronos.StatusRunning) {
			except = slices.Concat(ofAWait, ofAnAttempt)
		}
		found = append(found, differences("execution "+id, was, fieldsOf(t, executions[id]), except)...)
	}
	slices.Sort(found)
	for _, line := range found[:min(len(found), 30)] {
		t.Error(line)
	}
	if len(jobs) != len(a.Jobs) || len(executions) != len(a.Executions) {
		t.Errorf("there are %d jobs and %d executions, and were %d and %d", len(jobs), len(executions), len(a.Jobs), len(a.Executions))
	}
}

func executionsOf(t *testing.T, s *chronos.Scheduler, q chronos.Query) map[string]chronos.Execution {
	t.Helper()
	all := map[string]chronos.Execution{}
	for x, err := range s.Executions(t.Context(), q) {
		must(t, err)
		all[x.ID] = x
	}
	return all
}

// wantCurrentFormat checks that a scheduler has left the old formats behind.
func wantCurrentFormat(t *testing.T, s *chronos.Scheduler) {
	t.Helper()
	if level := s.Status().Level; level < 9 {
		t.Errorf("the data has format %d", level)
	}
}

// A successor is the program that takes over the writer's work. All its attempts succeed.
type successor struct {
	*archive
	t *testing.T

	mu   sync.Mutex
	runs map[string][]chronos.Execution
}

// succeed gives schedulers the handlers of all stored jobs.
func (a *archive) succeed(t *testing.T, nodes ...*chronos.Scheduler) *successor {
	p := &successor{archive: a, t: t, runs: map[string][]chronos.Execution{}}
	for _, s := range nodes {
		must(t, s.Handle("work", p.work))
		must(t, s.Handle("new", p.work))
		must(t, s.Handle("steps", p.finishSteps))
	}
	return p
}

func (p *successor) work(_ context.Context, x chronos.Execution) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	x.Payload = slices.Clone(x.Payload)
	p.runs[x.ID] = append(p.runs[x.ID], x)
	return nil
}

func (p *successor) finishSteps(ctx context.Context, x chronos.Execution) error {
	receipt, err := chronos.Step(ctx, "charge", func(context.Context) (string, error) { return "a second receipt", nil })
	if err != nil {
		return err
	}
	if receipt != "receipt" {
		p.t.Errorf("%s has lost its step, and gets %q", x.ID, receipt)
	}
	if err := chronos.Sleep(ctx, "rest", time.Hour); err != nil {
		return err
	}
	return p.work(ctx, x)
}

// resumeItems ends the pauses that hold items. The job "paused" has none, and stays paused.
func (p *successor) resumeItems(s *chronos.Scheduler) {
	for id, job := range p.Jobs {
		if id != "paused" && job["State"].(fields)["Paused"] == true {
			must(p.t, s.Resume(p.t.Context(), id))
		}
	}
}

// wantContinued checks that the unfinished work has run once, with its payload, and that nothing else of the past has.
func (p *successor) wantContinued(s *chronos.Scheduler) {
	t := p.t
	t.Helper()
	now := executionsOf(t, s, chronos.Query{})
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, was := range p.Executions {
		runs := p.runs[id]
		switch {
		case !isUnfinished(was):
			if len(runs) > 0 || string(now[id].Status) != was["Status"] {
				t.Errorf("%s (%.30s) had ended as %s; it runs %d times, and is %s", id, p.Payloads[id], was["Status"], len(runs), now[id].Status)
			}
		case len(runs) != 1 || now[id].Status != chronos.StatusSucceeded:
			t.Errorf("%s (%.30s) was unfinished; it runs %d times, and is %s %s", id, p.Payloads[id], len(runs), now[id].Status, now[id].Reason)
		case string(runs[0].Payload) != p.Payloads[id]:
			t.Errorf("%s has the payload %.30q, and had %.30q", id, runs[0].Payload, p.Payloads[id])
		}
	}
	newRuns := map[string]bool{}
	for id, runs := range p.runs {
		if x := runs[0]; p.Executions[id] == nil {
			newRuns[x.Job] = true
			if len(runs) > 1 || x.Due.Before(p.At) {
				t.Errorf("%s, due at %v, is new and runs %d times", id, x.Due, len(runs))
			}
		}
	}
	for id := range p.Jobs {
		// Two jobs have schedules, and one follows a delayed item.
		if want := id == "hourly" || id == "digests" || id == "follows"; newRuns[id] != want {
			t.Errorf("job %s has new runs: %v, want %v", id, newRuns[id], want)
		}
	}
	p.wantIndexes(s, now)
}

// wantOwedBills checks that a repair runs the skipped bill of format 8, and not that of a later format.
func (p *successor) wantOwedBills(s *chronos.Scheduler) {
	p.t.Helper()
	if p.Jobs["bills"] == nil {
		return
	}
	repaired, err := s.RedriveAll(p.t.Context(), chronos.Query{Job: "bills", NeverRan: true})
	if must(p.t, err); (repaired == 1) != (p.Level == 8) {
		p.t.Errorf("a repair runs %d bills of format %d", repaired, p.Level)
	}
}

// wantIndexes checks that the old records are in the indexes, which the formats before 6 lack.
func (p *successor) wantIndexes(s *chronos.Scheduler, all map[string]chronos.Execution) {
	t := p.t
	t.Helper()
	failures, jobsByKind := 0, map[string]int{}
	for _, x := range all {
		if x.Status == chronos.StatusFailed {
			failures++
		}
	}
	if found := executionsOf(t, s, chronos.Query{Status: []chronos.Status{chronos.StatusFailed}}); len(found) != failures || failures == 0 {
		t.Errorf("a query finds %d of %d failures", len(found), failures)
	}
	for _, job := range p.Jobs {
		jobsByKind[job["Handler"].(string)]++
	}
	kinds, err := s.Kinds(t.Context())
	must(t, err)
	counted := map[string]int{}
	for _, kind := range kinds {
		counted[kind.Name] = kind.Jobs
		if kind.Backlog != 0 || kind.Retrying != 0 || kind.Sleeping != 0 {
			t.Errorf("all old work has ended, and its kind counts %+v", kind)
		}
	}
	if !maps.Equal(counted, jobsByKind) {
		t.Errorf("the kinds have the jobs %v, want %v", counted, jobsByKind)
	}
}
