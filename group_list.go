package chronos

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/backlog"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/kinds"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/store"
)

// Group is a group of a job in which executions wait for others.
type Group struct {
	Job string
	// Name is their TriggerRequest.Group. It is empty for those without one, which wait for others of their job.
	Name    string
	Node    string    // the node that they are for, if the job runs on every node
	Kind    string    // JobState.Kind
	Backlog int       // how many wait behind Blocker
	Since   time.Time // when the first of them was due
	Paused  bool      // the group or its job is paused
	// Blocker is what they wait for: the failed execution that has paused the group (Job.PauseGroupOnFailure), or else
	// its oldest active one. Error and Waiting say what is wrong with it. Its ID is empty if there is none.
	Blocker Execution
}

// GroupQuery selects groups. The zero GroupQuery selects the ten largest of all jobs.
type GroupQuery struct {
	Job    string // only of this job
	Kind   string // only of jobs with this Kind.Name
	Oldest bool   // by Group.Since, instead of the largest first
	Limit  int    // at most 1,000. Default: 10
}

const defaultGroups, maxGroups = 10, 1_000

// Groups lists the largest or the oldest groups in which executions wait, each with what blocks it. It reads one small
// record for each group that has executions whose time has come.
//
// While more than 10,000 jobs are active, only a query for one job finds the buffer of OverlapBufferOne and OverlapBufferAll.
func (s *Scheduler) Groups(ctx context.Context, q GroupQuery) (groups []Group, err error) {
	if err := cmp.Or(s.begin(ctx), q.check()); err != nil {
		return nil, err
	}
	first, err := s.firstLines(ctx, q, bridge.ScopeOf(ctx).Jobs)
	if err != nil {
		return nil, err
	}
	err = s.view(func(r *store.Reader) error {
		table, err := kinds.ReadSoFar(r)
		for i := 0; i < len(first) && err == nil; i++ {
			groups, err = s.appendGroup(groups, r, table, first[i])
		}
		return err
	})
	return groups, err
}

func (q GroupQuery) check() error {
	if q.Limit < 0 || q.Limit > maxGroups {
		return invalid("GroupQuery.Limit", "is %d, and must be from 0 to %d", q.Limit, maxGroups)
	}
	if q.Job == "" {
		return nil
	}
	return checkID("GroupQuery.Job", q.Job)
}

// compare orders lines as the query lists them.
func (q GroupQuery) compare(a, b kinds.Line) int {
	by := cmp.Compare(b.Length, a.Length)
	if q.Oldest {
		by = cmp.Compare(a.Since, b.Since)
	}
	return cmp.Or(by, cmp.Compare(a.Job, b.Job), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Node, b.Node))
}

// firstLines returns the lines that a query lists. It looks closer only at one that may be among them.
func (s *Scheduler) firstLines(ctx context.Context, q GroupQuery, allows bridge.JobFilter) (first []kinds.Line, _ error) {
	isOfKind, err := s.kindFilter(q.Kind)
	if err != nil {
		return nil, err
	}
	selects := func(job string) (bool, error) {
		if ok, err := isOfKind(job); !ok || err != nil {
			return false, err
		}
		if allows == nil {
			return true, nil
		}
		return allows(job)
	}
	var known ledger.Memo // a job may have many groups
	limit := cmp.Or(q.Limit, defaultGroups)
	for line, err := range backlog.Lines(ctx, bridge.Of(s), q.Job) {
		if err != nil {
			return nil, err
		}
		if len(first) == limit && q.compare(line, first[limit-1]) > 0 {
			continue
		}
		listed, err := known.Of(line.Job, selects)
		if listed && err == nil && q.Oldest {
			err = s.view(func(r *store.Reader) (err error) {
				listed, err = line.ReadSince(r)
				return err
			})
		}
		if err != nil {
			return nil, err
		}
		if listed {
			place, _ := slices.BinarySearchFunc(first, line, q.compare)
			first = slices.Insert(first, place, line)[:min(len(first)+1, limit)]
		}
	}
	return first, nil
}

// kindFilter returns a filter that accepts the jobs of a kind, or all jobs if kind is "".
func (s *Scheduler) kindFilter(kind string) (bridge.JobFilter, error) {
	if kind == "" {
		return func(string) (bool, error) { return true, nil }, nil
	}
	var number uint32 // 0 if no job has the kind
	err := s.view(func(r *store.Reader) error {
		table, err := kinds.Read(r)
		number = table.Number(kind)
		return err
	})
	return func(job string) (matches bool, err error) {
		err = s.view(func(r *store.Reader) error {
			rec, err := r.Job(job)
			matches = number != 0 && rec.GetKind() == number
			return err
		})
		return matches, err
	}, err
}

// appendGroup describes a line, unless that has become empty.
func (s *Scheduler) appendGroup(groups []Group, r *store.Reader, table kinds.Table, line kinds.Line) ([]Group, error) {
	if waits, err := line.ReadSince(r); !waits || err != nil {
		return groups, err
	}
	job, err := r.Job(line.Job)
	if err != nil {
		return nil, err
	}
	exec, paused, err := line.Blocker(r)
	if err != nil {
		return nil, err
	}
	g := Group{Job: line.Job, Name: line.Name, Node: line.Node, Kind: table.Name(job.GetKind()), Backlog: line.Length, Since: timeFrom(line.Since), Paused: paused}
	g.Blocker, err = s.executionIn(r, line.Job, exec)
	return append(groups, g), err
}
