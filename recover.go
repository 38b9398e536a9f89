package chronos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
)

// RecoverRequest says whether Recover changes anything.
type RecoverRequest struct {
	// Confirmation is that of the plan to carry out. Default: Recover only returns the plan.
	Confirmation string
}

// Recovery is the plan by which a cluster goes on after the loss of its majority.
type Recovery struct {
	// Confirmation carries out this plan, and no other: it is void once other nodes answer. It is not a secret.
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
// caught up with the new leader, usually within ten seconds. You may repeat it with the same confirmation, also after
// ErrUncertain, and on several nodes at once. The log names the actor (WithActor).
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
	return Recovery{
		Confirmation: plan.Epoch, Done: req.Confirmation != "", Survivors: plan.Survivors, Leader: plan.Leader,
		Lost: plan.Lost, NewestWrite: plan.NewestWrite,
	}, nil
}

// translateRefusal is translate for a change of the members.
func translateRefusal(err error) error {
	if errors.Is(err, raftfsm.ErrRefused) {
		return &publicError{public: ErrConflict, cause: err}
	}
	return translate(err)
}
