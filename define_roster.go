package chronos

import (
	"context"
	"errors"
	"time"

	"github.com/chronos-go/chronos/internal/lasting"
	"github.com/chronos-go/chronos/internal/roster"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// In a cluster, a node publishes the jobs of its calls of Func and Define as a roster, before it changes any. So a
// node that declares later knows of them. Two that declare at the same moment may cross; each Run then finds the
// result wrong, and corrects it (definingRun.settle).

// rosterLock returns the name of the lock that has this node's roster. It changes when the node loses its lease.
func (s *Scheduler) rosterLock(incarnation uint64) string {
	return roster.LockName(revisionPrefix(s.options.Owner), s.options.Revision, incarnation)
}

// readRosters returns the rosters as this node's state has them.
func (s *Scheduler) readRosters() (all roster.All, err error) {
	if s.options.Cluster == nil {
		return all, nil
	}
	l, members := s.defined, s.node.HasVoteByMember()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.rosters == nil {
		l.rosters = &roster.Reader{Prefix: revisionPrefix(s.options.Owner), Node: s.options.Node, Revision: s.options.Revision}
	}
	err = s.view(func(r *store.Reader) (err error) {
		all, err = l.rosters.Read(r, s.rosterLock(s.agent.Incarnation()), func(node string) bool {
			_, isMember := members[node]
			return isMember
		})
		return err
	})
	return all, err
}

// publishRoster brings this node's roster up to date, and returns all rosters from then. beginsRun makes its
// definitions the newest. The caller holds definitions.declaring.
func (s *Scheduler) publishRoster(ctx context.Context, beginsRun bool) (roster.All, error) {
	if s.options.Cluster == nil {
		return roster.All{}, nil
	}
	if err := s.Sync(ctx); err != nil {
		return roster.All{}, err
	}
	l, incarnation := s.defined, s.agent.Incarnation()
	if beginsRun {
		l.runSince = s.node.Store().Applied().GetSequence() + 1
	}
	all, err := s.readRosters()
	list := roster.List{Since: l.runSince, Entries: l.entries()}.String()
	published, token := all.Published()
	if err != nil || list == published {
		return all, err
	}
	if err := s.replaceLock(ctx, s.rosterLock(incarnation), token, incarnation, list); err != nil {
		return all, err
	}
	if all, err = s.readRosters(); err != nil || !all.SomeUnlisted() || all.HighestRevision() > s.options.Revision || l.runSince == 0 {
		return all, err
	}
	// By this record, a node without a roster notices that it has to declare again when this one has gone.
	if err := s.recordRevision(ctx, s.options.Owner, s.options.Revision); !errors.Is(err, ErrConflict) {
		return all, err
	}
	return all, nil
}

// entries returns the roster of the calls so far.
func (l *definitions) entries() (entries []roster.Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, d := range l.byID {
		if d.mistake != nil || d.refusal != nil {
			entries = append(entries, roster.NewEntry(id, nil))
		} else {
			entries = append(entries, d.entry)
		}
	}
	return entries
}

// keepRoster looks after the rosters until the node stops, also in a process that never calls Run.
func (s *Scheduler) keepRoster() {
	var failing lasting.Condition
	for {
		select {
		case <-time.After(settleEvery):
		case <-s.node.Stopped():
			return
		}
		if err := s.renewRosters(context.Background()); !s.closed() {
			failing.Retried(s.log, raftfsm.RetryLevel(err), err, cannotDeclare)
		}
	}
}

// renewRosters publishes this node's roster again after a lost lease or a restore, with the jobs that the others have
// removed meanwhile. It also removes the rosters that nobody needs any more. Another node may be faster.
func (s *Scheduler) renewRosters(ctx context.Context) error {
	all, err := s.readRosters()
	if err != nil {
		return err
	}
	if _, token := all.Published(); token == 0 {
		_, err := s.declareDefined(ctx, definePass{puts: func(d *definedJob, _ *store.Job, _ roster.All) bool { return s.wasRemoved(d) }})
		return err
	}
	var cmds []*raftfsm.Command
	for _, release := range all.Obsolete() {
		cmds = append(cmds, &raftfsm.Command{Now: s.now().UnixNano(), Body: &raftfsm.Command_Release{Release: release}})
	}
	if len(cmds) == 0 {
		return nil
	}
	_, err = s.commits.ProposeAll(ctx, cmds)
	return err
}
