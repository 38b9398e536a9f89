package commit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/pipenet"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/internal/testutil/testleak"
	"github.com/chronos-go/chronos/internal/testutil/testquick"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

func TestMain(m *testing.M) {
	testquick.PrepareSimulations()
	os.Exit(testleak.Run(m))
}

// A fixture is the Log of a node in memory, on a fake clock. No planner or handler runs, so only the test writes.
type fixture struct {
	*Log
	t    *testing.T
	ctx  context.Context
	node *raftfsm.Node
}

func newFixture(t *testing.T, node *raftfsm.Node) *fixture {
	invalid := func(field, format string, args ...any) error {
		return fmt.Errorf("%w: %s %s", errs.ErrInvalid, field, fmt.Sprintf(format, args...))
	}
	log := &Log{Node: func() *raftfsm.Node { return node }, Now: time.Now, Invalid: invalid}
	return &fixture{Log: log, t: t, ctx: t.Context(), node: node}
}

// withLog runs a test on a single node that uses the newest feature level.
func withLog(t *testing.T, test func(t *testing.T, f *fixture)) {
	withLevels(t, raftfsm.Level, test)
}

// withLevels runs a test on a single node that uses the feature level of this release, and knows those up to another.
func withLevels(t *testing.T, known uint32, test func(t *testing.T, f *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		node, err := raftfsm.OpenNode(raftfsm.Config{ID: "a", InMemory: true, NoCompaction: true, MaxLevel: known})
		must(t, err)
		defer func() { must(t, node.Close()) }()
		f := newFixture(t, node)
		f.apply(&raftfsm.Command{Body: &raftfsm.Command_Raise{Raise: &raftfsm.Raise{Level: raftfsm.Level}}})
		test(t, f)
	})
}

// withCluster runs a test on member "a" of a new cluster. The other member, "b", has not announced its feature level.
func withCluster(t *testing.T, test func(t *testing.T, f *fixture, network *pipenet.Network)) {
	synctest.Test(t, func(t *testing.T) {
		network := &pipenet.Network{}
		peers := []raftfsm.Peer{{ID: "a", Addr: "a"}, {ID: "b", Addr: "b"}}
		nodes, failures := make([]*raftfsm.Node, len(peers)), make([]error, len(peers))
		var opening sync.WaitGroup
		for i, p := range peers {
			cluster := &raftfsm.Cluster{ID: "test", Listener: network.Listen(p.Addr), Dial: network.Dialer(p.Addr), Peers: peers}
			opening.Go(func() {
				nodes[i], failures[i] = raftfsm.OpenNode(raftfsm.Config{ID: p.ID, InMemory: true, NoCompaction: true, MaxLevel: next, Cluster: cluster})
				if failures[i] == nil {
					t.Cleanup(func() { _ = nodes[i].Close() })
				}
			})
		}
		opening.Wait()
		must(t, errors.Join(failures...))
		f := newFixture(t, nodes[0])
		f.Clustered = true
		test(t, f, network)
	})
}

// apply commits commands that the state machine must accept, as another caller would. It returns the last result.
func (f *fixture) apply(cmds ...*raftfsm.Command) *raftfsm.Result {
	f.t.Helper()
	for _, c := range cmds {
		c.Now = time.Now().UnixNano()
	}
	results, err := f.ProposeAll(f.ctx, cmds)
	must(f.t, err)
	for _, res := range results {
		must(f.t, errs.ResultError(res))
	}
	return results[len(results)-1]
}

func (f *fixture) job(id string) (job planner.StoredJob) {
	f.t.Helper()
	must(f.t, f.View(func(r *store.Reader) (err error) {
		job, err = planner.ReadStoredJob(r, id)
		return err
	}))
	return job
}

// edit creates a job, or appends a text to its description.
func (f *fixture) edit(id, text string) {
	f.t.Helper()
	f.apply(appendText(id, f.job(id), text))
}

func (f *fixture) description(id string) string {
	f.t.Helper()
	return f.job(id).Job.GetDefinition().GetDescription()
}

// entriesOf returns how many log entries work commits.
func (f *fixture) entriesOf(work func()) uint64 {
	before := f.position()
	work()
	return f.position() - before
}

// appendText returns the Put that appends a text to a job's description. It is stale unless the job is still old.
func appendText(id string, old planner.StoredJob, text string) *raftfsm.Command {
	def := &store.Definition{Handler: "h", Description: old.Job.GetDefinition().GetDescription() + text}
	return put(&raftfsm.Put{Job: id, Definition: def, BaseVersion: old.Job.GetVersion()})
}

// appending returns the change that proposes appendText.
func appending(id, text string) Change {
	return Change{Job: id, Command: func(old planner.StoredJob) (*raftfsm.Command, error) { return appendText(id, old, text), nil }}
}

// listOf returns changes whose Done keeps each outcome, and never fails.
func listOf(t *testing.T, list ...Change) (Changes, map[int]Outcome) {
	outcomes := map[int]Outcome{}
	return Changes{
		Count:   len(list),
		Job:     func(i int) string { return list[i].Job },
		Command: func(i int, old planner.StoredJob) (*raftfsm.Command, error) { return list[i].Command(old) },
		Done: func(i int, o Outcome) error {
			if _, has := outcomes[i]; has {
				t.Errorf("change %d gets a second outcome: %v", i, o)
			}
			outcomes[i] = o
			return nil
		},
	}, outcomes
}

func put(p *raftfsm.Put) *raftfsm.Command {
	return &raftfsm.Command{Body: &raftfsm.Command_Put{Put: p}}
}

func deletion(job string) *raftfsm.Command {
	return &raftfsm.Command{Body: &raftfsm.Command_Delete{Delete: &raftfsm.Delete{Job: job}}}
}

func pause(job string) *raftfsm.Command {
	return &raftfsm.Command{Body: &raftfsm.Command_Pause{Pause: &raftfsm.Pause{Job: job}}}
}

func emptyCommand() *raftfsm.Command {
	return &raftfsm.Command{Body: &raftfsm.Command_Barrier{Barrier: &raftfsm.Barrier{}}}
}

// item returns the key of the execution that trigger creates for n.
func item(n int) string {
	return store.ExecutionKey(int64(n), store.Origin_ORIGIN_TRIGGER, strconv.Itoa(n))
}

func trigger(job string, n int) *raftfsm.Command {
	return &raftfsm.Command{Body: &raftfsm.Command_Trigger{Trigger: &raftfsm.Trigger{Job: job, Execution: item(n)}}}
}

// delayedTrigger is trigger for an item that starts in an hour.
func delayedTrigger(job string, n int) *raftfsm.Command {
	c := trigger(job, n)
	c.GetTrigger().At = time.Now().Add(time.Hour).UnixNano()
	return c
}

func moveTrigger(job string, n int) *raftfsm.Command {
	move := &raftfsm.MoveTrigger{Job: job, Execution: item(n), At: time.Now().Add(2 * time.Hour).UnixNano()}
	return &raftfsm.Command{Body: &raftfsm.Command_MoveTrigger{MoveTrigger: move}}
}

var errTest = errors.New("an error of the test")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantError checks that err matches want, which may be nil, and that it matches ErrUncertain only if it should.
func wantError(t *testing.T, err, want error, isUncertain bool) {
	t.Helper()
	if !errors.Is(err, want) || errors.Is(err, errs.ErrUncertain) != isUncertain {
		t.Errorf("got %v, want %v; uncertain: %t", err, want, isUncertain)
	}
}

func TestClosedLogRefusesCallsButStillCommits(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		canceled, cancel := context.WithCancel(f.ctx)
		cancel()
		must(t, f.Begin(f.ctx))
		wantError(t, f.Begin(canceled), context.Canceled, false)
		f.Close()
		wantError(t, f.Begin(f.ctx), errs.ErrClosed, false)
		wantError(t, f.Sync(f.ctx), errs.ErrClosed, false)
		wantError(t, f.CatchUp(f.ctx), errs.ErrClosed, false)
		_, err := f.Call("").Commit(f.ctx, appending("job", "x"))
		wantError(t, err, nil, false)
	})
}

func TestSealedLogReportsNoSuccess(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		f.Seal()
		_, err := f.Call("").Commit(f.ctx, appending("job", "x"))
		wantError(t, err, errs.ErrClosed, true)
		_, err = f.Call("").Commit(f.ctx, Fixed(pause("unknown")))
		wantError(t, err, errs.ErrNotFound, false)
	})
}

func TestClosedNodeGivesThePublicError(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		must(t, f.node.Close())
		_, err := f.Propose(f.ctx, emptyCommand())
		wantError(t, err, errs.ErrClosed, false)
		_, err = f.Call("").Commit(f.ctx, Fixed(emptyCommand()))
		wantError(t, err, errs.ErrClosed, false)
		_, err = f.Call("").Commit(f.ctx, appending("job", "x"))
		wantError(t, err, errs.ErrClosed, false)
	})
}

func TestWhichWaitsCostALogEntry(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		for name, c := range map[string]struct {
			wait      func(context.Context) error
			clustered bool
			want      uint64
		}{
			"Sync":                         {f.Sync, false, 1},
			"CatchUp on a single node":     {f.CatchUp, false, 0},
			"CatchUp in a cluster":         {f.CatchUp, true, 1},
			"MakeCurrent on a recent node": {f.Call("").MakeCurrent, true, 0},
		} {
			f.Clustered = c.clustered
			if got := f.entriesOf(func() { must(t, c.wait(f.ctx)) }); got != c.want {
				t.Errorf("%s: %d entries, want %d", name, got, c.want)
			}
		}
	})
}

func TestMakeCurrentFailsWithoutALeader(t *testing.T) {
	withCluster(t, func(t *testing.T, f *fixture, network *pipenet.Network) {
		network.Isolate("a")
		if err := f.Call("").MakeCurrent(f.ctx); !errors.Is(err, errs.ErrNoLeader) {
			t.Errorf("got %v, want ErrNoLeader", err)
		}
	})
}

func TestProposeSetsOnlyAMissingTime(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		for given, want := range map[int64]int64{0: time.Now().UnixNano(), 7: 7} {
			id := fmt.Sprint("job-", given)
			cmd := appendText(id, f.job(id), "")
			cmd.Now = given
			_, err := f.Propose(f.ctx, cmd)
			must(t, err)
			if got := f.job(id).Job.GetCreatedAt(); got != want {
				t.Errorf("with the time %d, the job is created at %d, want %d", given, got, want)
			}
		}
	})
}
