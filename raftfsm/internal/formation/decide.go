package formation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// ErrOthersHaveState means that the directory of a single process cannot become the first member.
var ErrOthersHaveState = errors.New("another node has state already")

const (
	decideEvery = 100 * time.Millisecond
	// answersAwaited is how long a node that has found a cluster waits for the other addresses, at which
	// it may find a second one.
	answersAwaited = time.Second
	// turnTime is how long a node waits for each one before it, by name, to propose.
	turnTime = time.Second
)

const listAllAdvice = "let Discover list this node with its cluster port, also before it is ready"

// other is a node that has answered at an address.
type other struct {
	nodeInfo
	at string
}

// othersLocked lists the other processes that answer, each once, sorted by name.
func (f *Finder) othersLocked() (others []other) {
	for addr, p := range f.endpoints {
		if p.info != nil && p.info.Process != f.process {
			others = append(others, other{*p.info, addr})
		}
	}
	slices.SortFunc(others, func(a, b other) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Process, b.Process), cmp.Compare(a.at, b.at))
	})
	return slices.CompactFunc(others, func(a, b other) bool { return a.Process == b.Process })
}

// silentLocked lists the discovered addresses that do not answer, with the reason for each.
func (f *Finder) silentLocked() (silent []string) {
	for addr, p := range f.endpoints {
		if f.isSilentLocked(p) && !p.hasOtherSecrets() {
			silent = append(silent, p.describeSilence(addr))
		}
	}
	slices.Sort(silent)
	return silent
}

func (f *Finder) isSilentLocked(p *endpoint) bool {
	return p.info == nil && f.isLatestAnswerLocked(p) && !errors.Is(p.err, mesh.ErrCluster)
}

func (p *endpoint) hasOtherSecrets() bool { return errors.As(p.err, new(*mesh.SecretError)) }

func (p *endpoint) describeSilence(addr string) string {
	return fmt.Sprintf("%s (%v)", addr, cmp.Or(p.err, errors.New("no answer yet")))
}

// awaitedLocked lists the addresses at which the old cluster may be, except those that have been silent for longer than
// timeout. It notes that time for new ones.
func (f *Finder) awaitedLocked(timeout time.Duration) (awaited []string) {
	for addr, p := range f.endpoints {
		if !f.isSilentLocked(p) {
			continue
		}
		if f.silentSince[addr].IsZero() {
			f.silentSince[addr] = time.Now()
		}
		if time.Since(f.silentSince[addr]) < timeout {
			awaited = append(awaited, p.describeSilence(addr))
		}
	}
	slices.Sort(awaited)
	return awaited
}

// stateSeenLocked names a node that has state, or has seen one that has. It is "" if there is none.
func (f *Finder) stateSeenLocked() string {
	for _, o := range f.othersLocked() {
		if o.Stage.knowsOfState() {
			return fmt.Sprintf("node %q at %s has state, or knows a node that has", o.Node, o.at)
		}
	}
	for addr, p := range f.endpoints {
		var wrong *mesh.SecretError
		if errors.As(p.err, &wrong) && wrong.PeerHasState {
			return fmt.Sprintf("a node at %s has state, and other secrets (%s)", addr, mesh.SecretAdvice)
		}
	}
	if !f.heardOfState.IsZero() && time.Since(f.heardOfState) < memoryTime {
		return "a node that knows of state has asked this one"
	}
	return ""
}

// whyClusterMayExistLocked says why there may be a cluster that this node has not seen, "" if it has searched enough.
// It waits up to timeout for each silent address.
func (f *Finder) whyClusterMayExistLocked(timeout time.Duration) string {
	awaited := f.awaitedLocked(timeout)
	if f.answeredAt.IsZero() {
		return fmt.Sprintf("Discover has not answered (%v)", cmp.Or(f.discoverErr, context.DeadlineExceeded))
	}
	for _, o := range f.othersLocked() {
		if o.Stage != Empty {
			return fmt.Sprintf("node %q at %s is still opening", o.Node, o.at)
		}
	}
	if len(awaited) > 0 {
		return fmt.Sprintf("the old cluster may be at %s; each new address has %v to answer", strings.Join(awaited, ", "), timeout)
	}
	if time.Since(f.answeredAt) < searchTime {
		return "it has only begun to look for a cluster"
	}
	return ""
}

// obstacleLocked says why this node takes no part in a formation now, "" if it does.
func (f *Finder) obstacleLocked() string {
	if f.stage != Empty || f.cfg.Replicas == 0 {
		return "this node can only join a cluster"
	}
	if reason := cmp.Or(f.stateSeenLocked(), f.whyClusterMayExistLocked(f.cfg.SilenceTimeout)); reason != "" {
		return reason
	}
	if f.foundSelfAt.IsZero() {
		return "no discovered address is that of this node; " + listAllAdvice
	}
	if time.Since(f.foundSelfAt) < searchTime { // only since then can a cluster have discovered this node
		return "it has only begun to look for a cluster"
	}
	return ""
}

// Describe says, for an error, what this node has found and what it waits for.
func (f *Finder) Describe() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var found []string
	for _, o := range f.othersLocked() {
		found = append(found, fmt.Sprintf("%q at %s (%s)", o.Node, o.at, o.Stage))
	}
	for _, addr := range slices.Sorted(maps.Keys(f.endpoints)) {
		if p := f.endpoints[addr]; p.hasOtherSecrets() {
			found = append(found, fmt.Sprintf("a node at %s that has other secrets (%v)", addr, p.err))
		}
	}
	text := "discovered " + cmp.Or(strings.Join(found, ", "), "no other node")
	if silent := f.silentLocked(); len(silent) > 0 {
		text += "; no answer from " + strings.Join(silent, ", ")
	}
	for _, addr := range slices.Sorted(maps.Keys(f.endpoints)) {
		if errors.Is(f.endpoints[addr].err, mesh.ErrCluster) {
			text += fmt.Sprintf("; the node at %s has another Cluster.ID", addr)
		}
	}
	if f.discoverErr != nil {
		text += fmt.Sprintf("; Discover fails (%v)", f.discoverErr)
	}
	if f.ownAddr() == "" {
		text += "; no discovered address is that of this node; " + listAllAdvice + ", or set Cluster.Advertise"
	}
	return text
}

// Await is for a node without state. It returns the identity of the cluster that the node begins in, ""
// if that has none yet. plan is not nil if the node is one of its founders. Run must be running.
func (f *Finder) Await(ctx context.Context) (identity string, plan *Plan, err error) {
	kept, err := readPromises(f.cfg.Dir)
	if err != nil {
		return "", nil, err
	}
	f.promising.Lock()
	f.promises = kept
	f.promising.Unlock()
	f.mu.Lock()
	f.stage = Empty
	f.mu.Unlock()
	var turn time.Time // when this node proposes; zero while too few are willing
	failure := "the nodes are about to agree"
	for {
		identity, found := f.clusterFound()
		if err := f.CheckAdvertise(); err != nil {
			return "", nil, err
		}
		if found {
			return identity, f.begin(identity), nil
		}
		group, waitsFor := f.willingGroup()
		switch {
		case waitsFor != "":
			turn = time.Time{}
		case turn.IsZero():
			turn = time.Now().Add(time.Duration(group.before)*turnTime + rand.N(decideEvery))
		case time.Now().After(turn):
			agreed, err := f.propose(ctx, group)
			if err == nil {
				return agreed.Identity, f.begin(agreed.Identity), nil
			}
			turn = time.Now().Add(turnTime/2 + rand.N(turnTime*time.Duration(1+group.before)))
			failure = err.Error()
		}
		waitsFor = cmp.Or(f.ambiguity(), waitsFor, failure)
		f.waiting.Warn(f.cfg.Logger, "chronos: no cluster yet; waiting", "reason", waitsFor,
			"advice", "if this lasts, check that the other nodes run and can reach each other's cluster ports")
		if !f.awaitChange(ctx) {
			return "", nil, fmt.Errorf("%s: %w", waitsFor, ctx.Err())
		}
	}
}

// ambiguity says what to do if this node has found several clusters, and is "" otherwise.
func (f *Finder) ambiguity() string {
	if !f.ambiguous.Holds() {
		return ""
	}
	return `there are several clusters with this ID; "chronos status" against their nodes says how to keep one`
}

// awaitChange waits until it is time to decide again, and reports false if ctx has ended.
func (f *Finder) awaitChange(ctx context.Context) bool {
	select {
	case <-f.changed:
	case <-time.After(decideEvery):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// clusterFound returns the identity of the cluster that this node has to begin in. Among two clusters it
// does not choose.
func (f *Finder) clusterFound() (identity string, found bool) {
	f.promising.Lock() // so that the node gives no promise after it has seen a member
	defer f.promising.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	memberAt := map[string]string{} // by identity
	for _, o := range f.othersLocked() {
		if accepted := f.promises.Accepted; accepted != nil && o.Identity == accepted.Plan.Identity {
			return o.Identity, true // a node names the identity of a plan only when that is agreed
		}
		if o.Stage == Member {
			f.stage = Joining
			found = true
			memberAt[o.Identity] = o.at
		}
	}
	delete(memberAt, "")
	if len(memberAt) > 1 {
		f.ambiguous.Error(f.cfg.Logger, "chronos: found several clusters with the same ID; joining none", "addr", slices.Sorted(maps.Values(memberAt)),
			"advice", "correct the addresses, or keep only one cluster; see https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#split-brain")
		return "", false
	}
	f.ambiguous.Forget()
	for _, p := range f.endpoints {
		unasked := p.info == nil && p.err == nil
		if unasked && (p.askedAt.IsZero() || time.Since(p.askedAt) < answersAwaited) {
			return "", false
		}
	}
	for identity := range memberAt { // at most one
		return identity, true
	}
	return "", found
}

// begin ends this node's part in formations. It returns the plan with that identity if the node has
// accepted it and is one of its founders.
func (f *Finder) begin(identity string) *Plan {
	f.promising.Lock()
	defer f.promising.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stage = Joining
	f.identity = identity
	accepted := f.promises.Accepted
	if accepted == nil || accepted.Plan.Identity != identity || !accepted.Plan.hasFounder(f.cfg.Node, f.promises.Directory) {
		return nil
	}
	f.stage = Member
	for _, o := range f.othersLocked() { // Raft needs the other founders, which are not members yet
		if slices.ContainsFunc(accepted.Plan.Founders, func(founder Founder) bool { return founder.Node == o.Node }) {
			f.cfg.Mesh.Learn(o.Node, o.reachedAt(o.at))
		}
	}
	return &accepted.Plan
}

// AwaitGrowth is for the directory of a single process. It returns nil when that may become the first member, and
// ErrOthersHaveState if there is a cluster or another such directory. It waits up to timeout for silent addresses. Run
// must be running.
func (f *Finder) AwaitGrowth(ctx context.Context, timeout time.Duration) error {
	f.SetStage(Growing)
	for {
		f.mu.Lock()
		state := f.stateSeenLocked()
		reason := f.whyClusterMayExistLocked(timeout)
		f.mu.Unlock()
		switch {
		case state != "":
			// Keep answering for a moment, so that another growing node sees this one and refuses, too.
			// Otherwise chance decides whose state is kept.
			_ = sleep.For(ctx, 3*fastInterval)
			return fmt.Errorf("%w: %s", ErrOthersHaveState, state)
		case reason == "":
			return nil
		case !f.awaitChange(ctx):
			return fmt.Errorf("%s: %w", reason, ctx.Err())
		}
	}
}
