package machine

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// follow has some jobs of a scenario follow others.
func (s *scenario) follow(def *store.Definition) {
	if !s.follows {
		return
	}
	def.Labels = []*store.Label{{Key: "team", Value: []string{"x", "y"}[s.pick(2)]}, {Key: "tier", Value: "1"}}
	def.Follow = []*store.Follow{
		nil, {Job: s.job()}, {Job: s.job()}, {Labels: def.Labels[s.pick(2):]}, {Labels: def.Labels[1:]},
	}[s.pick(5)]
	if def.Follow != nil {
		def.Follow.Ending, def.Follow.Each = store.Ending(s.pick(3)), s.pick(4) == 0
	}
}

// output is what an attempt leaves. Where jobs follow others, it can be so long that not all
// followers are told in one entry.
func (s *scenario) output() []byte {
	if !s.follows || s.pick(4) > 0 {
		return []byte("out")
	}
	return bytes.Repeat([]byte{'o'}, notifiedBytesMax)
}

// parents holds the parents of an execution against its record: there are as many as it says, in
// the order of their ends.
func (a *auditor) parents(job, exec string, x *store.Execution) error {
	if !a.withParents[job] && x.ParentCount == 0 && x.Origin != store.Origin_ORIGIN_FOLLOW {
		return nil
	}
	n, last, depth := uint64(0), uint64(0), int32(0)
	err := a.r.Parents(job, exec, 0, func(number uint64, p *store.Parent) (bool, error) {
		n++
		if number != n || p.Sequence <= last {
			return false, fmt.Errorf("%s has parent %d after %d, with end %d after %d", exec, number, n-1, p.Sequence, last)
		}
		last, depth = p.Sequence, max(depth, p.Depth+1)
		return true, nil
	})
	if err != nil {
		return err
	}
	if x.ParentsDropped || x.Reason == store.Reason_REASON_PAUSED && x.Origin == store.Origin_ORIGIN_FOLLOW && x.Obligation == unknownObligation {
		if n != 0 || x.ParentCount == 0 {
			return fmt.Errorf("%s counts %d ends of a pause, and has %d", exec, x.ParentCount, n)
		}
		return nil
	}
	if n != x.ParentCount || (n > 0) != (x.Origin == store.Origin_ORIGIN_FOLLOW) || depth > x.Depth { // some may have been removed
		return fmt.Errorf("%s (%v) has %d parents of depth %d, and says %d of %d", exec, x.Origin, n, depth, x.ParentCount, x.Depth)
	}
	return nil
}

// followers holds who follows whom against the definitions, in the store and in memory.
func (a *auditor) followers(f *applier) error {
	var want derived
	if err := want.readFollowRules(a.r); err != nil {
		return err
	}
	if want.firstPendingNotice != f.firstPendingNotice {
		return fmt.Errorf("the first end is %d, memory says %d", want.firstPendingNotice, f.firstPendingNotice)
	}
	text := func(x *followerIndex) (out []string) {
		for _, list := range x.lists {
			for _, one := range list {
				out = append(out, fmt.Sprint(one.job, one.since, one.Follower, x.current[one.job] == one, slices.Contains(x.closed, one)))
			}
		}
		slices.Sort(out)
		return out
	}
	if now, then := text(&f.followers), text(&want.followers); !slices.Equal(now, then) {
		return fmt.Errorf("followers are %v, and %v in memory", then, now)
	}
	return a.r.Jobs("", func(id string, decode func() (*store.Job, error)) (bool, error) {
		rec, err := decode()
		if err != nil {
			return false, err
		}
		if has := want.followers.current[id]; (rec.Definition.Follow != nil) != (has != nil) || has != nil && has.Generation != rec.Generation {
			return false, fmt.Errorf("job %s follows %v, and its record is %v", id, rec.Definition.Follow, has)
		}
		return true, nil
	})
}

// ledgerOfEnds is what the followers of a scenario must have been told: for each generation of a
// job, how often an execution has ended that it follows.
type ledgerOfEnds struct {
	s    *scenario
	want map[uint64]int
	ends int
}

// step makes one entry with one command, so that the definitions at each end are known.
func (l *ledgerOfEnds) step(c *command.Command) {
	s := l.s
	if c == nil {
		return
	}
	defs := map[string]*store.Job{}
	for _, id := range s.jobs {
		if rec, _ := s.state(id); rec != nil && !rec.Deleted {
			defs[id] = rec
		}
	}
	c.Now = s.now
	s.last = nil
	s.entry(c)
	if s.last == nil {
		return
	}
	for _, ended := range s.last.Changes {
		x := ended.Execution
		if ended.Kind != command.ExecutionEnded || (x.Attempts <= x.AttemptsBeforeRedrive && !store.IsLateItem(x)) {
			continue
		}
		for id, rec := range defs {
			f := &followRule{job: id, Follower: &store.Follower{Follow: rec.Definition.Follow}}
			parent := &store.Parent{Job: ended.Job, Status: x.Status, Sequence: 1, LateItem: store.IsLateItem(x)}
			if f.Follow != nil && f.matches(&store.FollowNotice{Parent: parent, Labels: defs[ended.Job].GetDefinition().GetLabels()}) {
				l.want[rec.Generation]++
				l.ends++
			}
		}
	}
}

// check holds the ledgers against that, once all followers have been told.
func (l *ledgerOfEnds) check() error {
	s := l.s
	for s.f.firstPendingNotice != 0 {
		l.step(&command.Command{Body: &command.Command_Barrier{Barrier: &command.Barrier{}}})
	}
	for _, id := range s.jobs {
		rec, _ := s.state(id)
		if rec == nil || rec.Deleted {
			continue
		}
		seen, total := map[uint64]bool{}, 0
		err := s.f.st.View(func(r *store.Reader) error {
			return r.Executions(id, "", func(exec string, x *store.Execution) (bool, error) {
				if x.Generation == rec.Generation {
					total += int(x.ParentCount)
				}
				return true, r.Parents(id, exec, 0, func(_ uint64, p *store.Parent) (bool, error) {
					if seen[p.Sequence] {
						return false, fmt.Errorf("job %s has end %d twice", id, p.Sequence)
					}
					seen[p.Sequence] = true
					return true, nil
				})
			})
		})
		if err != nil {
			return err
		}
		if total != l.want[rec.Generation] {
			return fmt.Errorf("job %s counts %d ends, and there were %d", id, total, l.want[rec.Generation])
		}
	}
	return nil
}

// busyCommand is like command, but more executions run to their end.
func (s *scenario) busyCommand(i int) *command.Command {
	switch i % 6 {
	case 0, 1:
		return s.report()
	case 2, 3:
		return s.fire()
	case 4:
		if i%60 > 6 {
			return s.resume()
		}
		c := s.session()
		c.GetOpen().Handlers, c.GetOpen().Capacity = []string{"h", "k"}, 20
		return c
	}
	return s.command()
}

// TestEachEndCountedOnce: each end of an execution that ran, or of a late item, is counted once in the ledger of each
// job that followed it at that time, whatever is edited, paused or lost in between.
func TestEachEndCountedOnce(t *testing.T) {
	t.Parallel()
	ends, left := 0, 0
	seeds := testlong.Size(2, 4)
	for seed := range uint64(seeds) {
		s := newScenario(t, seed)
		s.follows = true
		l := &ledgerOfEnds{s: s, want: map[uint64]int{}}
		l.step(&command.Command{Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
		for i := range 3_000 {
			s.now += int64(s.pick(900)) * 1_000_000
			c := s.busyCommand(i)
			if c.GetPrune() != nil || c.GetPruneExpired() != nil { // it removes what is counted
				continue
			}
			l.step(c)
			if s.f.firstPendingNotice != 0 {
				left++
			}
			if i%100 == 99 {
				if err := l.check(); err != nil {
					t.Fatalf("seed %d, after entry %d: %v", seed, len(s.logs), err)
				}
			}
		}
		ends += l.ends
	}
	if ends < 75*seeds || left < 5*seeds {
		t.Errorf("%d ends had followers, and %d entries left some: this shows less than it should", ends, left)
	}
}
