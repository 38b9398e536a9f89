package backlog

import (
	"cmp"
	"errors"

	"github.com/chronos-go/chronos/internal/ledger/kinds"
	"github.com/chronos-go/chronos/store"
)

// A Hold is the due work that the pause of a job holds, or the pauses of its groups.
type Hold struct {
	Job, Kind string
	Count     int
	// Groups is how many paused groups hold the work, and 0 if the job is paused. Group names the one that holds most, and
	// the fields below describe its pause.
	Groups      int
	Group       string
	Actor, Note string
	At, Until   int64
}

// A Counter counts what pauses hold. Unlike Take, it has a bounded cost, so a page can ask at each refresh.
type Counter struct {
	Reader *store.Reader
	Now    int64
	// Budget is how many records the counter may still read. IsFloor reports whether it has run out, so that counts may be too low.
	Budget  int
	IsFloor bool

	kinds map[uint32]kindWithName // empty while work is not counted by kind
}

type kindWithName struct {
	kinds.Present
	name string
}

// spend reports whether the budget allows a further read.
func (c *Counter) spend() bool {
	c.Budget--
	c.IsFloor = c.IsFloor || c.Budget < 0
	return c.Budget >= 0
}

// Holds lists the jobs in which a pause holds work. It leaves out the groups that a failure has paused, whose work is blocked.
// The paused jobs, the active jobs and the paused groups each get the whole budget, so that one flood hides no other.
func (c *Counter) Holds() (all []Hold, err error) {
	index, err := c.Reader.QueryIndex()
	if err != nil {
		return nil, err
	}
	if mayHold, err := c.readKinds(); !mayHold || err != nil {
		return nil, err
	}
	budget := c.Budget
	seen := map[string]bool{}
	add := func(job string) (bool, error) {
		if !c.spend() || seen[job] {
			return c.Budget >= 0, nil
		}
		seen[job] = true
		hold, err := c.holdOf(job)
		if hold.Count > 0 {
			all = append(all, hold)
		}
		return true, err
	}
	c.IsFloor = !index.GetComplete()
	if index.GetComplete() {
		err = c.Reader.JobsWith(store.JobPaused, "", add)
	}
	if c.Budget < 0 && err == nil { // most paused jobs are idle
		c.Budget = budget
		err = c.Reader.JobsWith(store.JobActive, "", add)
	}
	c.Budget = budget
	for job, goesOn := "", true; goesOn && err == nil; job += "\x00" {
		if job, err = c.Reader.NextJobWithGroupPause(job); job == "" {
			break
		}
		goesOn, err = add(job)
	}
	return all, err
}

// readKinds reports whether anything waits that a pause may hold.
func (c *Counter) readKinds() (mayHold bool, _ error) {
	table, err := kinds.Read(c.Reader)
	if errors.Is(err, kinds.ErrNotCounted) {
		return true, nil
	}
	c.kinds = map[uint32]kindWithName{}
	for i := 0; i < len(table) && err == nil; i++ {
		var p kinds.Present
		p, err = kinds.ReadPresent(c.Reader, table[i].Number, c.Now)
		c.kinds[p.Number] = kindWithName{p, table[i].Name}
		mayHold = mayHold || p.Backlog() > 0
	}
	return mayHold, err
}

func (c *Counter) holdOf(job string) (Hold, error) {
	st, err := c.Reader.Schedule(job)
	if store.Unfinished(st) == 0 || (!st.Paused && st.PausedGroups == 0) {
		return Hold{}, err
	}
	record, err := c.Reader.Job(job)
	if record == nil || record.Deleted {
		return Hold{}, err
	}
	kind := c.kinds[record.Kind]
	hold := Hold{Job: job, Kind: kind.name, Actor: st.PauseActor, Note: st.PauseNote, At: st.PausedAt, Until: st.PauseUntil}
	switch {
	case !st.Paused:
		err = c.addGroups(&hold)
	case kind.Counts[store.TallyJobs] == 1:
		hold.Count = kind.Backlog()
	default:
		hold.Count, err = c.OfJob(job, st)
	}
	return hold, err
}

// OfJob counts the due executions of a paused job that no node has.
func (c *Counter) OfJob(job string, st *store.Schedule) (int, error) {
	n := int(st.Queued) + len(st.Buffer)
	var activeErr, triggersErr error
	if st.Active+st.ActiveGrouped > 0 {
		activeErr = c.Reader.Active(job, "", "", func(_, exec string, _ *store.Active) (bool, error) {
			return c.countActive(job, exec, &n)
		})
	}
	if st.WaitingTriggers > 0 {
		triggersErr = c.Reader.WaitingTriggers(job, store.TriggerEntry{}, func(t store.TriggerEntry) (bool, error) {
			hasPassed := t.At <= c.Now && c.spend()
			if hasPassed {
				n++
			}
			return hasPassed, nil
		})
	}
	return n, cmp.Or(activeErr, triggersErr)
}

// countActive adds an active execution to n if it is due and no node has it. It reports whether the budget lasts.
func (c *Counter) countActive(job, exec string, n *int) (bool, error) {
	if !c.spend() {
		return false, nil
	}
	x, err := c.Reader.Execution(job, exec)
	switch x.GetWait() {
	case store.Wait_WAIT_PAUSE, store.Wait_WAIT_GROUP, store.Wait_WAIT_ROOM, store.Wait_WAIT_KEY, store.Wait_WAIT_CALL:
		*n++
	}
	return true, err
}

// addGroups counts the due executions in the groups of a job that somebody has paused.
func (c *Counter) addGroups(hold *Hold) error {
	var groupErr error
	most := 0
	err := c.Reader.GroupPauses(hold.Job, "", func(name string, p *store.GroupPause) bool {
		n := 0
		if p.Failures == 0 && !store.IsEnding(p) {
			n, groupErr = c.ofGroup(store.GroupID{Job: hold.Job, Name: name})
		}
		if n > 0 {
			hold.Count += n
			hold.Groups++
		}
		if n > most {
			most = n
			hold.Group, hold.Actor, hold.Note, hold.At = name, p.Actor, p.Note, p.At
		}
		return groupErr == nil && c.spend()
	})
	return cmp.Or(err, groupErr)
}

func (c *Counter) ofGroup(id store.GroupID) (int, error) {
	g, err := c.Reader.Group(id)
	return int(g.GetInLine() + g.GetRetries()), err
}
