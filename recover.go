package chronos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
)

// RecoverRequest says whether Recover changes anything.
type RecoverRequest struct {
	// Confirmation is that of the plan to carry out. Default: Recover only returns the plan.
	Confirmation string
}

// Recovery is the plan by which a cluster goes on after the loss of its majority.
type Recovery struct {
	// Confirmation carries out this plan, and no other: it is void once other nodes answer, or the cluster has
	// gone on. It is not a secret.
	Confirmation string
	// Done reports whether the plan was carried out. Then Lost and NewestWrite are not set.
	Done bool
	// Survivors are the nodes that go on, by name. Leader is the one with the most complete log, which all
	// others receive.
	Survivors []string
	Leader    string
	// Lost says for each member that is given up, why. None of them can come back with its directory.
	Lost map[string]string
	// NewestWrite is the time of the newest write that Leader has applied. Later ones are lost if they have
	// reached only the nodes that are given up.
	NewestWrite time.Time
}

// Recover continues a cluster that has lost its majority, from the nodes that are still running. Call it on any of
// them, twice: first without a confirmation, to see the plan, and then with that of the plan. No node has to be
// restarted. Run goes on, and nodes that wait in New join.
//
// Make sure first that the lost nodes are gone. If they are only cut off, they go on as a second cluster that runs
// the same jobs. Writes that no survivor has received are lost, and so due times can run again, even with AtMostOnce.
// See docs/cluster.md#recover-from-a-lost-majority.
//
// Recover returns ErrConflict and changes nothing while a majority of the voters answers, if the confirmation is not
// that of the present plan, or if a survivor runs a release without Recover. Otherwise it returns when this node has
// caught up with the new leader and renewed its lease, usually within ten seconds. You may repeat it with the same
// confirmation, also after ErrUncertain, and on several nodes at once. The log names the actor (WithActor).
//
// From then on, the automatic backups of the recovered cluster count as newer than those that the lost nodes have left.
func (s *Scheduler) Recover(ctx context.Context, req RecoverRequest) (Recovery, error) {
	if err := s.begin(ctx); err != nil {
		return Recovery{}, err
	}
	actor, err := actorOf(ctx)
	if err != nil {
		return Recovery{}, err
	}
	if s.options.Cluster == nil {
		return Recovery{}, fmt.Errorf("%w: this scheduler has no cluster (Options.Cluster), and so no majority to lose", ErrConflict)
	}
	var plan raftfsm.RecoveryPlan
	if req.Confirmation == "" {
		plan, err = s.node.PlanRecovery(ctx)
	} else {
		plan, err = s.node.Recover(ctx, req.Confirmation, actor)
	}
	if err != nil {
		return Recovery{}, translateRefusal(err)
	}
	if req.Confirmation != "" {
		s.awaitLease(ctx)
		s.continueBackups(ctx)
	}
	return Recovery{
		Confirmation: plan.Epoch, Done: req.Confirmation != "", Survivors: plan.Survivors, Leader: plan.Leader,
		Lost: plan.Lost, NewestWrite: plan.NewestWrite,
	}, nil
}

// awaitLease waits until this node has a lease again, and may get attempts. It gives up after the time of one lease,
// because the recovery is done either way.
func (s *Scheduler) awaitLease(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.options.Cluster.Lease)
	defer cancel()
	seemsSilent := func(m Member) bool { return m.Node == s.options.Node && (m.Held || m.Expired) }
	for !s.agent.Alive() || slices.ContainsFunc(s.Status().Members, seemsSilent) {
		select {
		case <-time.After(commit.LeaderPause):
		case <-ctx.Done():
			return
		}
	}
}

// continueBackups lets the automatic backups go on after a recovery, also if the lost nodes have written a newer one
// than the survivors know. A store that fails does not fail the recovery.
func (s *Scheduler) continueBackups(ctx context.Context) {
	if s.backups == nil {
		return
	}
	const limit = 10 * time.Second
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	name, err := s.backups.AdoptNewest(ctx, s.options.Cluster.ID)
	if err != nil {
		s.log.Error("chronos: cannot continue the backups after the recovery; when the store works, repeat it with the same confirmation", "error", err)
	} else if name != "" {
		s.log.Warn("chronos: the newest backup has writes that the recovery has lost; copy it within an hour if you need them", "name", name)
	}
}

// translateRefusal is translate for a change of the members.
func translateRefusal(err error) error {
	if errors.Is(err, raftfsm.ErrRefused) {
		return errs.Wrap(ErrConflict, err)
	}
	return errs.Translate(err)
}
