package commit

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// overtaken is appending(id, "x"), but another caller appends "o" after each of the first reads of the job.
func (f *fixture) overtaken(id string, reads int) Change {
	return Change{Job: id, Command: func(old planner.StoredJob) (*raftfsm.Command, error) {
		if reads--; reads >= 0 {
			f.edit(id, "o")
		}
		return appendText(id, old, "x"), nil
	}}
}

func TestStaleChangeIsBuiltAgainFromTheNewJob(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		all, outcomes := listOf(t, f.overtaken("a", 0), f.overtaken("b", 2), f.overtaken("c", 1))
		must(t, f.Call("").CommitEach(f.ctx, all))
		for i, want := range []string{"x", "oox", "ox"} {
			o := outcomes[i]
			if got := f.description(all.Job(i)); got != want || o.Res.GetVersion() != uint64(len(want)) || o.Cmd.GetPut().GetDefinition().GetDescription() != want {
				t.Errorf("job %s has %q, want %q; the outcome is %v", all.Job(i), got, want, o)
			}
		}
	})
}

func TestStaleChangeIsCheckedAgain(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		for id, second := range map[string]error{"nothing-left-to-do": nil, "refused": errTest} {
			out, err := f.Call("").Commit(f.ctx, Change{Job: id, Command: func(old planner.StoredJob) (*raftfsm.Command, error) {
				if old.Job != nil {
					return nil, second
				}
				return f.overtaken(id, 1).Command(old)
			}})
			wantError(t, err, second, false)
			if got := f.description(id); got != "o" || out.Res != nil {
				t.Errorf("job %s has %q; the outcome is %v", id, got, out)
			}
		}
	})
}

func TestJobsThatTheCallerHasReadAreReadAgainOnlyIfStale(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		old := f.job("job")
		f.edit("job", "o")
		var versions []uint64
		all, _ := listOf(t, Change{Job: "job", Command: func(old planner.StoredJob) (*raftfsm.Command, error) {
			versions = append(versions, old.Job.GetVersion())
			return appendText("job", old, "x"), nil
		}})
		all.Read = []planner.StoredJob{old}
		must(t, f.Call("").CommitEach(f.ctx, all))
		if len(versions) != 2 || versions[0] != 0 || versions[1] != 1 {
			t.Errorf("the change has seen the versions %v, want 0 and 1", versions)
		}
	})
}

func TestErrorOfDoneEndsTheRepeatsButNotTheAnswers(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		all, outcomes := listOf(t, appending("first", "x"), f.overtaken("stale", 1), appending("last", "x"))
		keep := all.Done
		all.Done = func(i int, o Outcome) error {
			if _ = keep(i, o); i == 0 {
				return errTest
			}
			return nil
		}
		wantError(t, f.Call("").CommitEach(f.ctx, all), errTest, true)
		if got := f.description("stale"); got != "o" || len(outcomes) != 2 || !outcomes[2].Res.GetChanged() {
			t.Errorf("the stale job has %q; the outcomes are %v", got, outcomes)
		}
	})
}

func TestErrorWhileABatchIsBuiltProposesNoneOfIt(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		refused := Change{Job: "b", Command: func(planner.StoredJob) (*raftfsm.Command, error) { return nil, errTest }}
		all, _ := listOf(t, appending("a", "x"), refused, appending("c", "x"))
		all.Done = func(_ int, o Outcome) error { return o.Err }
		if got := f.entriesOf(func() { wantError(t, f.Call("").CommitEach(f.ctx, all), errTest, false) }); got != 0 {
			t.Errorf("%d entries", got)
		}
	})
}

// The call builds one batch beyond those in flight, and then waits for the oldest.
func TestLongListIsProposedInBatches(t *testing.T) {
	const count = (MaxInFlight+1)*BatchSize + 1
	for name, c := range map[string]struct {
		failures        map[int]error // of Done
		built, answered int
		want            error
		isUncertain     bool
	}{
		"no error":                       {nil, count, count, nil, false},
		"an error in the first batch":    {map[int]error{0: errTest}, count - 1, MaxInFlight * BatchSize, errTest, false},
		"an error in the last batch":     {map[int]error{count - 1: errTest}, count, count, errTest, false},
		"the first of two errors counts": {map[int]error{0: errTest, BatchSize: errs.ErrNoLeader}, count - 1, MaxInFlight * BatchSize, errTest, false},
		"a later uncertain one is added": {map[int]error{0: errTest, BatchSize: errs.Uncertain(errs.ErrNoLeader)}, count - 1, MaxInFlight * BatchSize, errTest, true},
	} {
		t.Run(name, func(t *testing.T) {
			withLog(t, func(t *testing.T, f *fixture) {
				built, answered := 0, 0
				err := f.Call("").CommitEach(f.ctx, Changes{
					Count: count,
					Job:   func(int) string { return "" },
					Command: func(int, planner.StoredJob) (*raftfsm.Command, error) {
						built++
						return emptyCommand(), nil
					},
					Done: func(i int, _ Outcome) error {
						if i != answered {
							t.Fatalf("answer %d is for change %d", answered, i)
						}
						answered++
						return c.failures[i]
					},
				})
				wantError(t, err, c.want, c.isUncertain)
				if built != c.built || answered != c.answered || errors.Is(err, errs.ErrNoLeader) != c.isUncertain {
					t.Errorf("%d changes were built and %d answered, want %d and %d; %v", built, answered, c.built, c.answered, err)
				}
			})
		})
	}
}

func TestLargePayloadsEndABatch(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		const perBatch = 8
		large := &store.Definition{Handler: "h", Payload: make([]byte, BatchBytes/perBatch)}
		for i := range perBatch + 1 {
			f.apply(put(&raftfsm.Put{Job: "large-" + strconv.Itoa(i), Definition: large}))
		}
		largeSchedule := scheduleGroup()
		largeSchedule.GetScheduleGroup().Payload = large.Payload
		for name, c := range map[string]struct {
			jobs    string
			command *raftfsm.Command
			want    int
		}{
			"no payloads":    {"new-", pause("job"), perBatch + 1},
			"of stored jobs": {"large-", pause("job"), perBatch},
			"of new jobs":    {"new-", put(&raftfsm.Put{Definition: large}), perBatch},
			"of schedules":   {"new-", largeSchedule, perBatch},
		} {
			b := &batch{Call: f.Call(""), changes: &Changes{
				Count:   perBatch + 1,
				Job:     func(i int) string { return c.jobs + strconv.Itoa(i) },
				Command: func(int, planner.StoredJob) (*raftfsm.Command, error) { return c.command, nil },
			}}
			if end, err := b.build(0, perBatch+1, nil); err != nil || end != c.want || len(b.cmds) != c.want {
				t.Errorf("%s: the batch has %d commands and ends at %d, want %d; %v", name, len(b.cmds), end, c.want, err)
			}
		}
	})
}

// putOnStandby lets a node hold an item of "job" on standby. It returns the command that cancels this item unless it has
// started, and the command by which the node returns the item.
func (f *fixture) putOnStandby() (cancel, handBack *raftfsm.Command) {
	f.t.Helper()
	token := func(n int) (token uint64) {
		must(f.t, f.View(func(r *store.Reader) error {
			x, err := r.Execution("job", item(n))
			token = x.GetToken()
			return err
		}))
		return token
	}
	f.apply(&raftfsm.Command{Body: &raftfsm.Command_Open{Open: &raftfsm.Open{Node: "a", Incarnation: 1, Handlers: []string{"h"}, Capacity: 9, Features: raftfsm.Level}}})
	f.apply(put(&raftfsm.Put{Job: "job", Definition: &store.Definition{Handler: "h", Parallel: 1}}))
	f.apply(trigger("job", 1), trigger("job", 2), trigger("job", 3))
	result := &raftfsm.Finish{Job: "job", Execution: item(1), Token: token(1), Status: store.Status_STATUS_SUCCEEDED, StandbyFor: int64(time.Second)}
	f.apply(&raftfsm.Command{Body: &raftfsm.Command_Finish{Finish: result}})
	return &raftfsm.Command{Body: &raftfsm.Command_Cancel{Cancel: &raftfsm.Cancel{Job: "job", Execution: item(3), UnlessStarted: true}}},
		&raftfsm.Command{Body: &raftfsm.Command_HandBack{HandBack: &raftfsm.HandBack{Job: "job", Execution: item(3), Token: token(3)}}}
}

func TestCommandThatWaitsForANodeIsProposedAgainAsItIs(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		cancel, handBack := f.putOnStandby()
		const nodeTakes = 3 * time.Second
		time.AfterFunc(nodeTakes, func() { _, _ = f.Propose(f.ctx, handBack) })
		built := 0
		all, outcomes := listOf(t, Fixed(emptyCommand()), Change{Command: func(planner.StoredJob) (*raftfsm.Command, error) {
			built++
			return cancel, nil
		}})
		began := time.Now()
		entries := f.entriesOf(func() { must(t, f.Call("").CommitEach(f.ctx, all)) })
		if got := outcomes[1].Res; got.GetStatus() != store.Status_STATUS_CANCELED || built != 1 || outcomes[0].Res.GetChanged() {
			t.Errorf("the command was built %d times; the outcomes are %v", built, outcomes)
		}
		if took := time.Since(began); took < nodeTakes || took > nodeTakes+askAgainMax || entries > 25 {
			t.Errorf("the call took %v and %d entries", took, entries)
		}
	})
}

func TestWaitForANodeEndsWithAnError(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(f *fixture, cancel func())
		want error
	}{
		"the context ends": {func(_ *fixture, cancel func()) { cancel() }, context.Canceled},
		"the node closes":  {func(f *fixture, _ func()) { _ = f.node.Close() }, errs.ErrClosed},
	} {
		t.Run(name, func(t *testing.T) {
			withLog(t, func(t *testing.T, f *fixture) {
				cmd, _ := f.putOnStandby()
				ctx, cancel := context.WithTimeout(f.ctx, time.Minute)
				defer cancel()
				time.AfterFunc(time.Second, func() { c.end(f, cancel) })
				_, err := f.Call("").Commit(ctx, Fixed(cmd))
				wantError(t, err, c.want, false)
			})
		})
	}
}
