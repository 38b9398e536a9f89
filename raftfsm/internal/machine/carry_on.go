package machine

import (
	"context"
	"maps"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// CarryOn prepares a backup for a restore that treats the time until now as an outage of all nodes. It takes
// the steps that follow the death of a node, and leaves every queue as it is. The planner of the restored
// state then finds the passed due times, as it does after a restart.
//
// Jobs that run at most once are prepared as by Settle: whatever they could have run since the backup may
// have run. isMember reports whether the restoring scheduler has a node of that name.
func CarryOn(ctx context.Context, st *store.Store, now int64, dueSinceBackup Passed, isMember func(node string) bool) (Settled, error) {
	return PrepareRestore(ctx, st, Preparation{Now: now, DueSinceBackup: dueSinceBackup, CarryOn: true, IsMember: isMember})
}

// beginOutage ends the sessions in a backup, and takes all attempts from their nodes.
func (s *restorePreparer) beginOutage(ctx context.Context) error {
	if !s.restarts { // see markRepeat
		if err := s.tx.PutCarriedOn(s.now); err != nil {
			return err
		}
	}
	nodes := slices.Sorted(maps.Keys(s.m.sessions))
	for _, node := range nodes { // all of them first, so that none gets the attempts of another
		s.m.sessions[node].Capacity = 0
		s.m.sessions[node].Expired = true
		if err := s.tx.PutSession(node, s.m.sessions[node].Session); err != nil {
			return err
		}
	}
	if err := s.finishLeftWork(ctx); err != nil {
		return err
	}
	if err := s.inSteps(ctx, s.recoverRepeatableAttempts); err != nil {
		return err
	}
	for _, node := range nodes {
		if s.isMember(node) {
			continue
		}
		if err := s.inSteps(ctx, func(cursor string) (*command.Result, error) { return s.e.cleanUpAfterNode(node, cursor) }); err != nil {
			return err
		}
	}
	return s.finishLeftWork(ctx)
}

// recoverRepeatableAttempts recovers the next attempts that nodes have. Those of jobs that lose their work
// only lose their node, with ReasonRestore: they have probably succeeded, so their end must not pause the
// job, or start those that follow its failures.
func (s *restorePreparer) recoverRepeatableAttempts(cursor string) (*command.Result, error) {
	lostTogether := len(s.m.attempts.list(ledgerKey{}, func(assignee) bool { return true }))
	isAssigned := func(_ string, a *store.Active) bool { return a.Node != "" }
	return s.e.scanUnfinished(cursor, isAssigned, func(id, exec string) error {
		job, x, err := s.e.loadExecution(id, exec)
		if err != nil || x == nil {
			return err
		}
		if !s.losesWork(job) {
			return s.e.recoverAttempt(id, exec, lostTogether)
		}
		followers := s.m.followers
		s.m.followers = newFollowerIndex()
		defer func() { s.m.followers = followers }()
		s.summary.Lost++
		s.e.countWork(x)
		if err := s.endAsLost(job, exec, x); err != nil {
			return err
		}
		return s.e.saveJob(job)
	})
}

// finishLeftWork does what log entries leave to later ones, such as telling followers of an end.
func (s *restorePreparer) finishLeftWork(ctx context.Context) error {
	return s.inSteps(ctx, func(string) (*command.Result, error) { return &command.Result{}, nil })
}

// inSteps repeats a step of limited size as the log would: each in an entry of its own, from the cursor of
// the one before, until none leaves work.
func (s *restorePreparer) inSteps(ctx context.Context, step func(cursor string) (*command.Result, error)) error {
	cursor := ""
	scanned := false
	for ctx.Err() == nil {
		if !scanned {
			res, err := step(cursor)
			if err != nil {
				return err
			}
			cursor = res.Cursor
			scanned = res.Cursor == ""
		}
		if err := s.e.endEntry(); err != nil {
			return err
		}
		done := scanned && !s.e.hasLeftWork()
		if err := s.commitTx(); err != nil || done {
			return err
		}
	}
	return ctx.Err()
}

// carryJob prepares a job that keeps its unfinished executions and its next due time. It returns false, and
// does nothing, for a job that has to lose them.
func (s *restorePreparer) carryJob(id string) (carried bool, err error) {
	if !s.carriesOn {
		return false, nil
	}
	job, err := s.e.loadJob(id)
	if err != nil || s.losesWork(job) {
		return false, err
	}
	if job.exists() {
		s.summary.Jobs++
	}
	return true, s.completeJob(job)
}

// losesWork reports whether the unfinished and due work of a job ends, because it may have run since the backup.
func (s *restorePreparer) losesWork(job *jobState) bool {
	return !s.carriesOn || (runsAtMostOnce(job) && !s.restarts)
}

func runsAtMostOnce(job *jobState) bool {
	return job.definitionOrNil().GetDelivery() == store.Delivery_DELIVERY_AT_MOST_ONCE
}

// markRepeat notes if an end may also have happened between a backup and its restore, and has then started
// its followers already. That is so if the execution could start before the restore, or follows one that
// could. A redriven one counts, too, because its redrive may be in the backup.
func (e *entry) markRepeat(ended *endedExecution) error {
	at, err := e.tx.CarriedOnAt()
	if err != nil || at == never {
		return err
	}
	x, err := e.tx.Execution(ended.Job, ended.Execution)
	if err != nil || x == nil {
		return err
	}
	isOld := x.CreatedAt <= at || x.Origin == store.Origin_ORIGIN_SCHEDULE // unlike a new backfill of old due times
	sleptThrough := slices.ContainsFunc(x.History, func(a *store.Attempt) bool { return a.Ended <= at && at < a.SleepUntil })
	mayHaveRun := isOld && max(x.Due, x.TriggerTime) < at && !sleptThrough
	ended.MayRepeat = x.MayRepeat || mayHaveRun
	return nil
}
