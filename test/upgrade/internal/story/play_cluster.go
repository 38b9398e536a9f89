package story

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/sparse"
	"github.com/chronos-go/chronos/raftfsm"
)

// lateBy is long enough for the other nodes to see that a node runs without its late jobs.
const lateBy = 3 * time.Second

// A clusterPlayer plays a story on several nodes. The player's own Scheduler is one that runs. No event falls into a call
// of a handler, so all calls belong to the player's first life.
type clusterPlayer struct {
	*player
	cluster   *rig.Cluster
	dirs      map[string]string // by node
	isDefined map[placement]bool
}

// A placement is a job in the code of a node.
type placement struct{ job, node string }

func (p *player) playInCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p.Node = &rig.Node{T: t, Ctx: context.Background()}
		c := newClusterPlayer(p)
		c.start(p.story.Nodes...)
		defer c.cluster.CloseAll()
		for _, e := range p.story.Events {
			passUntil(e.At)
			c.act(e)
		}
		p.finish()
	})
	for _, j := range p.jobs {
		j.dropSeconds()
	}
}

func newClusterPlayer(p *player) *clusterPlayer {
	c := &clusterPlayer{player: p, cluster: rig.NewCluster(p.T, p.story.Nodes...), dirs: map[string]string{}, isDefined: map[placement]bool{}}
	c.cluster.Change = c.adjust
	for _, node := range p.story.Nodes {
		c.dirs[node] = p.T.TempDir()
		for id, j := range p.jobs {
			c.isDefined[placement{id, node}] = slices.Contains(j.Nodes, node)
		}
	}
	return c
}

// adjust makes the idle time of a node as cheap as the distance between the events allows.
func (c *clusterPlayer) adjust(o *chronos.Options) {
	o.Dir = c.dirs[o.Node]
	o.Cluster.Heartbeat = time.Second
	o.Cluster.Lease = 10 * time.Second
	hooks := testhook.Of(o)
	hooks.Process = new(testhook.Process)
	hooks.Raft = func(config *raftfsm.Config) {
		giveRoom(config)
		config.CommitTimeout = 500 * time.Millisecond
	}
}

func (c *clusterPlayer) act(e Event) {
	switch e.Action {
	case Stop:
		c.cluster.Close(e.Node)
		c.callOtherThan(e.Node)
	case Kill:
		dir := c.T.TempDir()
		c.Must(sparse.CopyDir(c.dirs[e.Node], dir))
		c.dirs[e.Node] = dir
		c.cluster.Kill(e.Node)
		c.callOtherThan(e.Node)
	case Start:
		if e.LosesVolume {
			c.dirs[e.Node] = c.T.TempDir()
		}
		c.start(e.Node)
	case Leave, Return:
		c.isDefined[placement{e.Job, e.Node}] = e.Action == Return
	default:
		c.player.act(e)
	}
}

// callOtherThan sends the program's calls to a node that is up.
func (c *clusterPlayer) callOtherThan(down string) {
	nodes := c.story.Nodes
	c.Scheduler = c.cluster.Nodes[nodes[(slices.Index(nodes, down)+1)%len(nodes)]]
}

// start opens nodes, and runs them with the jobs of their code.
func (c *clusterPlayer) start(nodes ...string) {
	c.cluster.Open(nodes...)
	for _, node := range nodes {
		s := c.cluster.Nodes[node]
		defineIdle(s)
		c.defineJobs(node, false)
		c.cluster.Run(node)
		c.Scheduler = s
	}
	time.Sleep(lateBy)
	for _, node := range nodes {
		c.defineJobs(node, true)
	}
}

// defineJobs makes the calls of a node's code that come before Run, or the late ones.
func (c *clusterPlayer) defineJobs(node string, areLate bool) {
	s := c.cluster.Nodes[node]
	for _, plan := range c.story.Plans {
		switch j := c.jobs[plan.Job.ID]; {
		case !c.isDefined[placement{j.Job.ID, node}] || j.IsLate != areLate:
		case j.IsFunc:
			s.Func(j.Job.ID, j.Job.Schedule, func(ctx context.Context) error { return c.handleFunc(ctx, s, j) })
		default:
			c.define(s, 0, j)
		}
	}
}

// handleFunc looks up the execution that Func does not pass to its function, and handles it.
func (c *clusterPlayer) handleFunc(ctx context.Context, s *chronos.Scheduler, j *job) error {
	for x, err := range s.Executions(ctx, chronos.Query{Job: j.Job.ID, Status: []chronos.Status{chronos.StatusRunning}}) {
		if err != nil {
			return err
		}
		x.Payload = j.Job.Payload // so that rows need not tell Func from Define
		return c.handle(ctx, s, 0, x)
	}
	return chronos.ErrNotFound
}

// dropSeconds removes from an outcome what depends on the elections, and on how long the program's calls take. The RunID
// of a due time stays exact.
func (o *JobOutcome) dropSeconds() {
	for _, run := range o.Runs {
		run.Record.Due = run.Record.Due.Truncate(time.Minute)
		for i := range run.Calls {
			run.Calls[i].Due = run.Calls[i].Due.Truncate(time.Minute)
			run.Calls[i].Began = run.Calls[i].Began.Truncate(time.Minute)
		}
	}
}
