package workflows

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// importer has imports that wait for as many rows as their payload says. A row takes a second.
type importer struct {
	notes
	imports *chronos.TypedJob[int]
	rows    *chronos.TypedJob[int]
	request func(row int) chronos.TriggerRequest

	ran       atomic.Int64 // rows that have succeeded
	broken    atomic.Int64 // the row that fails, from 1
	failsLate atomic.Bool  // an import fails after its wait
}

func numbers(n int) (all []int) {
	for i := range n {
		all = append(all, i+1)
	}
	return all
}

func (p *importer) define(s *chronos.Scheduler, imports chronos.Job) {
	p.rows = chronos.Define(s, chronos.Job{ID: "rows", Parallel: 10}, func(ctx context.Context, x chronos.Execution, row int) error {
		if err := rig.Busy(time.Second)(ctx, x); err != nil {
			return err
		}
		if p.broken.Load() == int64(row) {
			return rig.ErrBoom
		}
		p.ran.Add(1)
		chronos.SetOutput(ctx, fmt.Append(nil, row))
		return nil
	})
	imports.ID = "imports"
	p.imports = chronos.Define(s, imports, func(ctx context.Context, x chronos.Execution, n int) error {
		ended, err := p.rows.AwaitAll(ctx, "rows", numbers(n+x.Attempt-1), p.request) // only the first list counts
		if err != nil {
			return err
		}
		p.add(fmt.Sprint(ended))
		if p.failsLate.Load() {
			return rig.ErrBoom
		}
		return nil
	})
}

func withImporter(t *testing.T, opts chronos.Options, imports chronos.Job, test func(r *rig.Node, p *importer)) {
	t.Helper()
	rig.InMemory(t, opts, func(r *rig.Node) {
		p := &importer{}
		p.define(r.Scheduler, imports)
		r.Start()
		test(r, p)
	})
}

func TestParentWakesOnceForAllChildren(t *testing.T) {
	t.Parallel()
	withImporter(t, chronos.Options{}, chronos.Job{}, func(r *rig.Node, p *importer) {
		const n = 810 // three parts, and more than one entry creates
		p.broken.Store(7)
		id := trigger(r.T, p.imports, n, chronos.TriggerRequest{})
		x := r.MustExecution(id)
		steps, err := r.Steps(r.Ctx, id)
		if want := []chronos.SavedStep{{Name: "rows", At: rig.Epoch, Waiting: chronos.WaitingChildren}}; err != nil || !slices.Equal(steps, want) {
			r.T.Errorf("the steps are %v (%v)", steps, err)
		}
		if x.Waiting != chronos.WaitingChildren || !x.ReadyAt.IsZero() {
			r.T.Errorf("it does not wait for its children: %+v", x)
		}
		pass(n/10*time.Second - time.Millisecond)
		p.want(r.T)
		pass(time.Millisecond)
		p.want(r.T, "{809 1}")
		if x := wantStatus(r, id, chronos.StatusSucceeded); x.Attempt != 2 || p.ran.Load() != n-1 {
			r.T.Errorf("it has taken %d attempts, and %d rows have run", x.Attempt, p.ran.Load())
		}
	})
}

func TestEmptyListReturnsAtOnce(t *testing.T) {
	t.Parallel()
	withImporter(t, chronos.Options{}, chronos.Job{Retry: chronos.Retry{MaxAttempts: 2}}, func(r *rig.Node, p *importer) {
		p.failsLate.Store(true)
		trigger(r.T, p.imports, 0, chronos.TriggerRequest{})
		p.want(r.T, "{0 0}")
		pass(time.Minute)
		p.want(r.T, "{0 0}")
		wantCount(r, chronos.Query{Job: "rows"}, 0)
	})
}

func TestRedriveCountsAgain(t *testing.T) {
	t.Parallel()
	retry := chronos.Retry{MaxAttempts: 2, Initial: time.Minute, NoJitter: true}
	withImporter(t, chronos.Options{}, chronos.Job{Retry: retry}, func(r *rig.Node, p *importer) {
		p.broken.Store(2)
		p.failsLate.Store(true)
		id := trigger(r.T, p.imports, 3, chronos.TriggerRequest{})
		children := chronos.Query{AwaitedBy: id}
		pass(time.Second)
		p.want(r.T, "{2 1}")
		p.broken.Store(0)
		if n, err := r.RedriveAll(r.Ctx, children); n != 1 || err != nil {
			r.T.Fatalf("%d children are redriven: %v", n, err)
		}
		pass(2 * time.Minute)
		p.want(r.T, "{2 1}")

		redrive(r, id, chronos.RedriveOptions{})
		p.want(r.T, "{3 0}")
		r.Must(r.Cancel(r.Ctx, id))
		p.failsLate.Store(false)
		attempts := r.MustExecution(id).Attempt
		redrive(r, id, chronos.RedriveOptions{StartOver: true})
		pass(time.Second)
		p.want(r.T, fmt.Sprintf("{%d 0}", 3+attempts))
		wantCount(r, children, 3+attempts)
	})
}

func TestEndsOfTheParent(t *testing.T) {
	t.Parallel()
	const group = "customer/1"
	cancelGroup := func(r *rig.Node, _ string) error { _, err := r.CancelGroup(r.Ctx, "imports", group); return err }
	endGroup := func(r *rig.Node, _ string) error { return r.EndGroup(r.Ctx, "imports", group) }
	cancel := func(r *rig.Node, id string) error { return r.Cancel(chronos.WithActor(r.Ctx, "ann"), id) }
	for name, c := range map[string]struct {
		end     func(r *rig.Node, id string) error
		expires time.Duration
	}{
		"Cancel":                      {end: cancel},
		"Terminate":                   {end: func(r *rig.Node, id string) error { return r.Terminate(r.Ctx, id) }},
		"CancelGroup":                 {end: cancelGroup},
		"EndGroup":                    {end: endGroup},
		"Delete":                      {end: func(r *rig.Node, _ string) error { return r.Delete(r.Ctx, "imports") }},
		"Cancel after a failure":      {cancel, time.Second / 2},
		"CancelGroup after a failure": {cancelGroup, time.Second / 2},
		"EndGroup after a failure":    {endGroup, time.Second / 2},
	} {
		t.Run(name, func(t *testing.T) {
			withImporter(t, chronos.Options{}, chronos.Job{Expires: c.expires}, func(r *rig.Node, p *importer) {
				other := trigger(r.T, p.rows, 99, chronos.TriggerRequest{Key: "0", At: time.Now().Add(time.Minute)})
				p.request = func(row int) chronos.TriggerRequest { return chronos.TriggerRequest{Key: fmt.Sprint(row % 30)} }
				id := trigger(r.T, p.imports, 30, chronos.TriggerRequest{Group: group})
				pass(time.Second * 3 / 2)
				r.Must(c.end(r, id))
				pass(2 * time.Minute)
				wantCount(r, withStatus(chronos.Query{AwaitedBy: id}, chronos.StatusCanceled), 19)
				wantStatus(r, other, chronos.StatusSucceeded)
				for x := range r.Executions(r.Ctx, withStatus(chronos.Query{Job: "rows"}, chronos.StatusCanceled)) {
					if (strings.Fields(name)[0] == "Cancel") != (x.CanceledBy == "ann") {
						r.T.Errorf("%s is canceled by %q", x.ID, x.CanceledBy)
					}
				}
			})
		})
	}
}

func TestExpiredParentWaitsForTheSameChildren(t *testing.T) {
	t.Parallel()
	withImporter(t, chronos.Options{}, chronos.Job{Expires: time.Second / 2}, func(r *rig.Node, p *importer) {
		id := trigger(r.T, p.imports, 30, chronos.TriggerRequest{})
		pass(time.Second)
		wantStatus(r, id, chronos.StatusFailed)
		redrive(r, id, chronos.RedriveOptions{})
		p.want(r.T)
		pass(2 * time.Second)
		p.want(r.T, "{30 0}")
		wantCount(r, chronos.Query{Job: "rows"}, 30)
	})
}

func TestChildrenOfADeletedJobHaveFailed(t *testing.T) {
	t.Parallel()
	withImporter(t, chronos.Options{}, chronos.Job{}, func(r *rig.Node, p *importer) {
		trigger(r.T, p.imports, 30, chronos.TriggerRequest{})
		pass(time.Second)
		r.Must(r.DeleteWith(r.Ctx, "rows", chronos.DeleteOptions{Erase: true}))
		p.want(r.T, "{10 20}")
	})
}

func TestChildrenStayWhileTheParentMayRun(t *testing.T) {
	t.Parallel()
	withImporter(t, chronos.Options{Retention: chronos.Retention{Count: 1}}, chronos.Job{}, func(r *rig.Node, p *importer) {
		p.failsLate.Store(true)
		id := trigger(r.T, p.imports, 40, chronos.TriggerRequest{})
		pass(3 * time.Minute)
		var outputs []string
		for x, err := range r.Executions(r.Ctx, chronos.Query{AwaitedBy: id}) {
			r.Must(err)
			outputs = append(outputs, string(x.Output))
		}
		if len(outputs) != 40 || outputs[0] != "40" || outputs[39] != "1" {
			r.T.Errorf("the outputs are %v", outputs)
		}
		p.failsLate.Store(false)
		redrive(r, id, chronos.RedriveOptions{})
		pass(2 * time.Minute)
		if n := count(r, chronos.Query{Job: "rows"}); n > 2 {
			r.T.Errorf("%d children outlast the success of their parent", n)
		}
	})
}

// tree defines a job whose items have two children each, down to a depth. The leaves keep a secret, and run for an hour.
func tree(s *chronos.Scheduler, leaf func(context.Context) error) (job *chronos.TypedJob[int]) {
	job = chronos.Define(s, chronos.Job{ID: "tree", Parallel: 10}, func(ctx context.Context, x chronos.Execution, depth int) error {
		if depth == 0 {
			return leaf(ctx)
		}
		_, err := job.AwaitAll(ctx, "children", []int{depth - 1, depth - 1}, nil)
		return err
	})
	return job
}

func TestEraseReachesAllDescendants(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var seen notes
		job := tree(r.Scheduler, func(ctx context.Context) error {
			<-ctx.Done()
			seen.add(context.Cause(ctx).Error())
			return ctx.Err()
		})
		r.Start()
		id := trigger(r.T, job, 2, chronos.TriggerRequest{Group: "customer/1"})
		r.Must(r.Signal(r.Ctx, id, "note", []byte(`"secret"`)))
		other := trigger(r.T, job, 1, chronos.TriggerRequest{Group: "customer/2"})
		if n, err := r.Erase(r.Ctx, "customer/1"); n != 7 || err != nil {
			r.T.Errorf("%d are erased: %v", n, err)
		}
		seen.want(r.T, slices.Repeat([]string{chronos.ErrRevoked.Error()}, 4)...)
		wantCount(r, chronos.Query{Job: "tree"}, 3)
		r.Must(r.Cancel(r.Ctx, other))
		wantCount(r, withStatus(chronos.Query{Job: "tree"}, chronos.StatusCanceled), 3)
	})
}

func TestChildErasesOrEndsItsAncestorsGroup(t *testing.T) {
	t.Parallel()
	for _, erases := range []bool{true, false} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			var seen notes
			var once atomic.Bool
			job := tree(r.Scheduler, func(ctx context.Context) (err error) {
				time.Sleep(time.Second)
				switch {
				case once.Swap(true):
					<-ctx.Done()
					return ctx.Err()
				case erases:
					_, err = r.Erase(ctx, "g")
				default:
					err = r.EndGroup(ctx, "tree", "g")
				}
				seen.add(fmt.Sprint(err))
				return nil
			})
			r.Start()
			trigger(r.T, job, 2, chronos.TriggerRequest{Group: "g"})
			pass(time.Minute)
			seen.want(r.T, "<nil>")
			wantCount(r, withStatus(chronos.Query{Job: "tree"}, chronos.StatusPending, chronos.StatusRunning), 0)
		})
	}
}

func TestEraseReachesChildrenAfterRetentionHasTakenTheParent(t *testing.T) {
	t.Parallel()
	for how, erase := range map[string]func(r *rig.Node) error{
		"group": func(r *rig.Node) error { _, err := r.Erase(r.Ctx, "customer/1"); return err },
		"job":   func(r *rig.Node) error { return r.DeleteWith(r.Ctx, "imports", chronos.DeleteOptions{Erase: true}) },
	} {
		withImporter(t, chronos.Options{}, chronos.Job{Retention: chronos.Retention{Age: time.Minute}}, func(r *rig.Node, p *importer) {
			other := trigger(r.T, p.rows, 99, chronos.TriggerRequest{Key: "0"})
			p.request = func(row int) chronos.TriggerRequest { return chronos.TriggerRequest{Key: fmt.Sprint(row % 5)} }
			id := trigger(r.T, p.imports, 5, chronos.TriggerRequest{Group: "customer/1"})
			pass(time.Minute)
			trigger(r.T, p.imports, 0, chronos.TriggerRequest{}) // the newest success stays
			pass(3 * time.Minute)
			wantCount(r, chronos.Query{ID: id}, 0)
			wantCount(r, chronos.Query{Job: "rows"}, 5)
			r.Must(erase(r))
			if left := r.Ledger("rows"); len(left) != 1 || left[0].ID != other {
				r.T.Errorf("the erasure of the %s has left %v", how, left)
			}
		})
	}
}

func TestChildBehindItsParentIsRefused(t *testing.T) {
	t.Parallel()
	in := func(group string) chronos.TriggerRequest { return chronos.TriggerRequest{Group: group} }
	for name, c := range map[string]struct {
		job           chronos.Job
		parent, child chronos.TriggerRequest
		refusal       string
	}{
		"no groups":          {},
		"another group":      {parent: in("a"), child: in("b")},
		"side by side":       {job: chronos.Job{Concurrency: chronos.Concurrency{PerGroup: 2}}, parent: in("a"), child: in("a")},
		"one slot":           {job: chronos.Job{Parallel: 1, Concurrency: chronos.Concurrency{Key: "k", Limit: 1}}},
		"same group":         {parent: in("a"), child: in("a"), refusal: `child 1: would wait behind its own parent job:`},
		"same key":           {parent: chronos.TriggerRequest{Key: "k"}, child: chronos.TriggerRequest{Key: "k"}, refusal: "child 1"},
		"unique":             {job: chronos.Job{Concurrency: chronos.Concurrency{PerGroup: 2}}, parent: in("a"), child: chronos.TriggerRequest{Group: "a", Unique: true}, refusal: `group "a"`},
		"skipped":            {child: chronos.TriggerRequest{Overlap: chronos.OverlapSkip}, refusal: "child 1"},
		"cancels its parent": {job: chronos.Job{TriggerOverlap: chronos.OverlapCancelOther}, refusal: "child 1"},
		"invalid":            {child: chronos.TriggerRequest{Replace: true}, refusal: "child 1: chronos: invalid TriggerRequest.Group"},
		"every node":         {job: chronos.Job{Placement: chronos.Placement{EveryNode: true}}, refusal: "every node"},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				var job *chronos.TypedJob[int]
				c.job.ID, c.job.Retry.MaxAttempts = "job", 5
				job = chronos.Define(r.Scheduler, c.job, func(ctx context.Context, _ chronos.Execution, n int) error {
					_, err := job.AwaitAll(ctx, "children", []int{-1, -2}[:max(n, 0)], func(n int) chronos.TriggerRequest {
						return []chronos.TriggerRequest{in("first"), c.child}[-n-1]
					})
					return err
				})
				r.Start()
				id := trigger(r.T, job, 2, c.parent)
				if c.refusal == "" {
					wantStatus(r, id, chronos.StatusSucceeded)
					wantCount(r, withStatus(chronos.Query{AwaitedBy: id}, chronos.StatusSucceeded), 2)
					return
				}
				if x := wantStatus(r, id, chronos.StatusFailed); !strings.Contains(x.Error, c.refusal) || !strings.Contains(x.Error, `"children"`) {
					t.Errorf("the error is %q", x.Error)
				}
				wantCount(r, chronos.Query{Job: "job"}, 1)
			})
		})
	}
}

func TestDepthOfChildrenIsLimited(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var job *chronos.TypedJob[int]
		job = chronos.Queue(r.Scheduler, "job", func(ctx context.Context, _ int) error {
			_, err := job.AwaitAll(ctx, "next", []int{0}, nil)
			return err
		})
		r.Start()
		wantStatus(r, trigger(r.T, job, 0, chronos.TriggerRequest{}), chronos.StatusSucceeded)
		wantCount(r, chronos.Query{Job: "job"}, 101)
		wantCount(r, chronos.Query{Job: "job", Error: "depth of 100"}, 1)
	})
}

func TestLargestChild(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var seen notes
		child := chronos.Queue(r.Scheduler, "child", func(_ context.Context, text string) error { seen.add(fmt.Sprint(len(text))); return nil })
		parent := chronos.Queue(r.Scheduler, "parent", func(ctx context.Context, _ int) error {
			_, err := child.AwaitAll(ctx, "all", []string{"a", strings.Repeat("b", 999_998), "cc"}, func(string) chronos.TriggerRequest {
				return chronos.TriggerRequest{Note: strings.Repeat("n", 1<<10)}
			})
			return err
		})
		r.Start()
		wantStatus(r, trigger(r.T, parent, 0, chronos.TriggerRequest{}), chronos.StatusSucceeded)
		seen.want(r.T, "1", "2", "999998")
	})
}

func TestAwaitedByMergesListsInPages(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		nothing := func(context.Context, int) error { return nil }
		a, b := chronos.Queue(r.Scheduler, "a", nothing), chronos.Queue(r.Scheduler, "b", nothing)
		parent := chronos.Queue(r.Scheduler, "parent", func(ctx context.Context, _ int) error {
			for i, job := range []*chronos.TypedJob[int]{a, b, a} {
				_, err := job.AwaitAll(ctx, fmt.Sprint(i), numbers(70+i), func(n int) chronos.TriggerRequest { return chronos.TriggerRequest{Key: fmt.Sprint(n)} })
				if err != nil {
					return err
				}
			}
			return nil
		})
		r.Start()
		id := trigger(r.T, parent, 0, chronos.TriggerRequest{})
		list := func(q chronos.Query) (ids []string) {
			for x, err := range r.Executions(r.Ctx, q) {
				r.Must(err)
				if x.ID != id {
					ids = append(ids, x.ID)
				}
			}
			return ids
		}
		var paged []string
		for q := (chronos.Query{AwaitedBy: id, Limit: 50}); len(list(q)) > 0; q.After = paged[len(paged)-1] {
			paged = append(paged, list(q)...)
		}
		rig.WantSame(r.T, "children", paged, list(chronos.Query{}))
		wantCount(r, chronos.Query{AwaitedBy: id}, 72+71)
		wantCount(r, chronos.Query{AwaitedBy: id, Job: "b"}, 71)
		wantCount(r, chronos.Query{AwaitedBy: id, Kind: "a"}, 72)
		wantCount(r, chronos.Query{AwaitedBy: id, Key: "3"}, 2)
		wantCount(r, chronos.Query{AwaitedBy: id, ID: paged[1]}, 1)
		wantCount(r, chronos.Query{AwaitedBy: paged[1]}, 0)
		_, err := r.CountExecutions(r.Ctx, chronos.Query{AwaitedBy: "nonsense"})
		rig.WantField(r.T, err, "Query.AwaitedBy")
	})
}

// A kill between two parts leaves no child. One after the last part leaves all.
func TestChildrenSurviveAKillAndARestore(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		p := &importer{}
		goOn := make(chan struct{})
		p.request = func(row int) chronos.TriggerRequest {
			if row == 410 {
				<-goOn
			}
			return chronos.TriggerRequest{}
		}
		p.define(r.Scheduler, chronos.Job{})
		r.Start()
		trigger(r.T, p.imports, 419, chronos.TriggerRequest{})
		wantCount(r, chronos.Query{Job: "rows"}, 0)
		early := r.Crash()
		close(goOn)
		pass(time.Second)
		late := r.Crash()
		var backup bytes.Buffer
		r.Must(r.Backup(r.Ctx, &backup))
		r.Must(r.Delete(r.Ctx, "imports"))
		r.Stop()

		restored := &rig.Node{T: r.T, Ctx: r.Ctx, Opts: chronos.Options{InMemory: true}}
		restored.Open()
		r.Must(restored.RestoreWith(r.Ctx, &backup, chronos.RestoreOptions{CarryOn: true}))
		for n, want := range map[*rig.Node]int{early: 420, late: 419, restored: 419} {
			p := &importer{}
			p.define(n.Scheduler, chronos.Job{})
			n.Start()
			pass(time.Minute)
			p.want(r.T, fmt.Sprintf("{%d 0}", want))
			wantCount(n, chronos.Query{Job: "rows"}, want)
			n.Stop()
		}
	})
}

// The erased rows are in the part of the list that is stored, and not yet whole.
func TestEraseReachesChildrenThatAreNotCreatedYet(t *testing.T) {
	t.Parallel()
	withImporter(t, chronos.Options{}, chronos.Job{}, func(r *rig.Node, p *importer) {
		goOn := make(chan struct{})
		p.request = func(row int) chronos.TriggerRequest {
			if row == 402 {
				<-goOn
			}
			return chronos.TriggerRequest{Group: fmt.Sprint("customer/", min(row, 403-row, 3))}
		}
		trigger(r.T, p.imports, 402, chronos.TriggerRequest{})
		_, err := r.Erase(r.Ctx, "customer/3")
		r.Must(err)
		close(goOn)
		pass(time.Minute)
		p.want(r.T, "{4 398}")
		wantCount(r, chronos.Query{Group: "customer/3"}, 0)
	})
}

func TestIncompleteListGivesUpOnAFullDisk(t *testing.T) {
	t.Parallel()
	full := rig.FullDisks(t)
	withImporter(t, chronos.Options{Node: "one", Dir: t.TempDir()}, chronos.Job{}, func(r *rig.Node, p *importer) {
		p.request = func(row int) chronos.TriggerRequest {
			if row == 402 {
				full.Store(new("one"))
				time.Sleep(5 * time.Second)
			}
			return chronos.TriggerRequest{}
		}
		id := trigger(r.T, p.imports, 402, chronos.TriggerRequest{})
		pass(6 * time.Minute)
		full.Store(nil)
		pass(10 * time.Second)
		if x := wantStatus(r, id, chronos.StatusFailed); !strings.Contains(x.Error, "400 of 402") {
			r.T.Errorf("the error is %q", x.Error)
		}
		wantCount(r, chronos.Query{Job: "rows"}, 0)
	})
}
