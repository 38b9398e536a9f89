package formation

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
)

// quorum returns how many of so many nodes must agree to form a cluster. Two of three are not enough:
// a rollout starts that many next to a cluster that may be out of reach.
func quorum(replicas int) int { return max(replicas/2+1, min(replicas, 3)) }

// A group has the empty nodes that this one asks to agree.
type group struct {
	others []other
	needed int // how many must agree, including this node
	before int // how many of the others propose before this node
}

// willingGroup returns the nodes with which this one can form a cluster, or else what it waits for.
func (f *Finder) willingGroup() (g group, waitsFor string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if obstacle := f.obstacleLocked(); obstacle != "" {
		return g, obstacle
	}
	names := map[string]bool{f.cfg.Node: true}
	replicas := f.cfg.Replicas
	for _, o := range f.othersLocked() {
		if o.Replicas == 0 {
			continue
		}
		if names[o.Node] {
			f.duplicateName.Error(f.cfg.Logger, "chronos: two processes have the same node name", "node", o.Node, "addr", o.at,
				"advice", "give each its own Options.Node and directory")
			return g, fmt.Sprintf("two processes have the node name %q; give each its own Options.Node", o.Node)
		}
		names[o.Node] = true
		replicas = max(replicas, o.Replicas)
		if o.Willing {
			g.others = append(g.others, o)
			if o.Node < f.cfg.Node {
				g.before++
			}
		}
	}
	g.needed = max(quorum(replicas), len(names)/2+1) // there may be more nodes than Replicas says
	if willing := len(g.others) + 1; willing < g.needed {
		return g, fmt.Sprintf("%d of the %d empty nodes that a new cluster needs are ready; start the others, with open ports and the same secrets, or lower Cluster.Replicas if you run fewer", willing, g.needed)
	}
	return g, ""
}

// vote answers a question. It grants a step of the agreement only when that is on disk.
func (f *Finder) vote(q question) (answer, error) {
	if q.Prepare == nil && q.Accept == nil {
		return answer{Info: f.ownInfo()}, nil
	}
	f.promising.Lock()
	defer f.promising.Unlock()
	a := answer{Info: f.ownInfo(), Promises: f.promises}
	next, granted := f.promises.after(q)
	if !granted || !a.Info.Willing {
		return a, nil
	}
	if err := next.write(f.cfg.Dir); err != nil {
		return a, err
	}
	f.promises = next
	a.Promises = next
	a.Granted = true
	return a, nil
}

// propose tries once to make a group agree on a plan: the newest that one of its nodes has accepted, which
// may be agreed already, or else a new one.
func (f *Finder) propose(ctx context.Context, g group) (*Plan, error) {
	f.promising.Lock()
	b := ballot{Round: max(f.promises.Promised.Round, f.highestRound) + 1, Directory: f.promises.Directory}
	f.promising.Unlock()
	promised, err := f.poll(ctx, g, question{Prepare: &b})
	if err != nil {
		return nil, err
	}
	p := proposal{Ballot: b, Plan: f.newPlan(promised)}
	var newest ballot
	for _, a := range promised {
		if earlier := a.Promises.Accepted; earlier != nil && earlier.Ballot.compare(newest) > 0 {
			newest = earlier.Ballot
			p.Plan = earlier.Plan
		}
	}
	accepted, err := f.poll(ctx, g, question{Accept: &p})
	if err != nil {
		return nil, err
	}
	// Only founders that have accepted the plan know it, and only a majority of them can elect a leader.
	founders := slices.DeleteFunc(accepted, func(a answer) bool { return !p.Plan.hasFounder(a.Info.Node, a.Promises.Directory) })
	if len(founders) <= len(p.Plan.Founders)/2 {
		return nil, errors.New("most founders of an earlier formation are missing; start them, or if they are gone for good, start all nodes with empty directories")
	}
	return &p.Plan, nil
}

// newPlan returns a plan whose founders are nodes that have promised: the first of each zone, then the second, and
// so on. The plan has no zones, because founders of the previous release would write another first configuration.
func (f *Finder) newPlan(promised []answer) Plan {
	plan := Plan{Identity: NewIdentity(), Level: f.cfg.Level}
	inZone := map[string]int{}
	turn := map[string]int{}
	for _, a := range promised {
		plan.Level = min(plan.Level, a.Info.Level)
		plan.Founders = append(plan.Founders, Founder{Node: a.Info.Node, Traits: a.Info.Traits, Directory: a.Promises.Directory})
		if zone := a.Info.Zone; zone != "" {
			turn[a.Info.Node] = inZone[zone]
			inZone[zone]++
		}
	}
	slices.SortStableFunc(plan.Founders, func(a, b Founder) int { return cmp.Compare(turn[a.Node], turn[b.Node]) })
	plan.Founders = plan.Founders[:min(len(plan.Founders), f.cfg.Voters)]
	slices.SortFunc(plan.Founders, func(a, b Founder) int { return cmp.Compare(a.Node, b.Node) })
	return plan
}

// NewIdentity returns a random identity for a cluster.
func NewIdentity() string { return rand.Text() }

// poll takes one step of the agreement with this node and then with the others. It returns the answers of
// those that have granted it, sorted by name, or an error if they are too few.
func (f *Finder) poll(ctx context.Context, g group, q question) ([]answer, error) {
	own, err := f.vote(q) // first, so that a restart never uses a ballot again
	if err != nil {
		return nil, err
	}
	if !own.Granted {
		return nil, errors.New("another node proposes, too")
	}
	answers := make([]answer, len(g.others))
	var asking sync.WaitGroup
	for i, o := range g.others {
		asking.Go(func() {
			if a, err := f.ask(ctx, o.at, q); err == nil && a.Info.Traits.Valid() {
				answers[i] = a
			}
		})
	}
	asking.Wait()
	for _, a := range answers {
		f.highestRound = max(f.highestRound, a.Promises.Promised.Round)
	}
	granted := slices.DeleteFunc(append(answers, own), func(a answer) bool { return !a.Granted })
	slices.SortFunc(granted, func(a, b answer) int { return cmp.Compare(a.Info.Node, b.Info.Node) })
	granted = slices.CompactFunc(granted, func(a, b answer) bool { return a.Info.Node == b.Info.Node })
	if len(granted) < g.needed {
		return nil, fmt.Errorf("%d of the %d nodes that a new cluster needs have agreed", len(granted), g.needed)
	}
	return granted, nil
}
