package machine

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// groupCommand triggers a job for one of few groups, or helps such triggers along.
func (s *scenario) groupCommand() *command.Command {
	if s.level() >= level6 && s.pick(3) == 0 {
		return s.repairCommand()
	}
	switch s.pick(8) {
	case 0:
		return s.startTriggers()
	case 1:
		return s.readyDue()
	}
	cmd := s.trigger()
	t := cmd.GetTrigger()
	t.Group, t.Replace = []string{"x", "xy"}[s.pick(2)], s.pick(5) == 0
	if s.pick(2) == 0 {
		t.At = 0
	}
	if t.Key != "" {
		t.Key = fmt.Sprint("key-", s.pick(200))
	}
	if t.Replace {
		t.MaxDelay = int64(s.pick(3)) * 2e9
	} else if s.level() >= level7 {
		t.Unique = s.pick(8) == 0
	}
	return cmd
}

func pauseInAllJobs(group string, ends bool) *command.Command {
	return &command.Command{Body: &command.Command_PauseInAllJobs{PauseInAllJobs: &command.PauseInAllJobs{Group: group, Ends: ends}}}
}

func alignGroupPause(job, group string) *command.Command {
	return &command.Command{Body: &command.Command_AlignGroupPause{AlignGroupPause: &command.AlignGroupPause{Job: job, Group: group}}}
}

// repairCommand is a plain trigger, or one of the commands with which a person repairs groups.
func (s *scenario) repairCommand() *command.Command {
	job, group := s.job(), []string{"x", "xy"}[s.pick(2)]
	if s.level() >= command.Level10 && s.pick(4) == 0 {
		if s.pick(2) == 0 {
			return alignGroupPause(job, group)
		}
		return pauseInAllJobs(group, s.pick(3) > 0)
	}
	switch s.pick(8) {
	case 0:
		return &command.Command{Body: &command.Command_PauseGroup{PauseGroup: &command.PauseGroup{Job: job, Group: group}}}
	case 1, 2:
		return &command.Command{Body: &command.Command_ResumeGroup{ResumeGroup: &command.ResumeGroup{Job: job, Group: group}}}
	case 3, 4, 5:
		var all []*command.Command
		err := s.f.st.View(func(r *store.Reader) error {
			return r.Executions(job, "", func(exec string, x *store.Execution) (bool, error) {
				if store.AwaitsRetry(x) {
					all = append(all, &command.Command{Body: &command.Command_RetryNow{RetryNow: &command.RetryNow{Job: job, Execution: exec, Attempts: x.Attempts}}})
				} else if isGrouped(x) && failed(x.Status) {
					all = append(all, &command.Command{Body: &command.Command_Redrive{Redrive: &command.Redrive{Job: job, Execution: exec, Queue: s.pick(2) == 0}}})
				}
				return true, nil
			})
		})
		if err != nil {
			s.t.Fatal(err)
		}
		if len(all) > 0 {
			return all[s.pick(len(all))]
		}
	}
	cmd := s.trigger()
	cmd.GetTrigger().Key, cmd.GetTrigger().HasOverlap, cmd.GetTrigger().Overlap = "", false, 0
	return cmd
}

// groupAudit has what the executions say about their groups.
type groupAudit struct {
	members map[store.Member]bool
	counts  map[store.GroupID]*store.Group
	first   map[store.GroupID]*store.Execution // the next contender
	lowest  map[store.GroupID]uint64           // the position of the first active member
	active  map[string]uint64                  // by job
	failed  map[uint64]uint64                  // by the number of the pause that waits for their repair
}

// auditGroups holds the records of groups against the executions, and finds groups that could go on.
func auditGroups(r *store.Reader, f *applier) error {
	a := groupAudit{map[store.Member]bool{}, map[store.GroupID]*store.Group{}, map[store.GroupID]*store.Execution{}, map[store.GroupID]uint64{}, map[string]uint64{}, map[uint64]uint64{}}
	err := r.AllExecutions("", "", func(job, exec string, x *store.Execution) (bool, error) { return true, a.add(job, exec, x) })
	if err != nil {
		return err
	}
	sweeps := map[store.GroupSweepID]bool{}
	if err := r.GroupSweeps(func(id store.GroupSweepID) { sweeps[id] = true }); err != nil || !maps.Equal(sweeps, f.groupSweeps) {
		return fmt.Errorf("sweeps %v are under way, memory says %v (%v)", sweeps, f.groupSweeps, err)
	}
	listed, recorded := map[store.Member]bool{}, 0
	err = r.Jobs("", func(job string, _ func() (*store.Job, error)) (bool, error) {
		for _, list := range []store.GroupList{store.TimedList, store.LineList, store.ActiveList, store.RetryList, store.UnsuccessfulList} {
			if err := r.MembersOfJob(store.Member{Group: store.GroupID{Job: job}, List: list}, func(m store.Member) bool { listed[m] = true; return true }); err != nil {
				return false, err
			}
		}
		if st, err := r.Schedule(job); err != nil || st.ActiveGrouped != a.active[job] {
			return false, fmt.Errorf("job %s counts %d active in groups, has %d (%v)", job, st.GetActiveGrouped(), a.active[job], err)
		}
		if err := a.checkPauses(r, job); err != nil {
			return false, err
		}
		return true, r.Groups(store.GroupID{Job: job}, func(store.GroupID) bool { recorded++; return true })
	})
	if err != nil {
		return err
	}
	if !maps.Equal(listed, a.members) || recorded != len(a.counts) {
		return fmt.Errorf("%d groups list %v, and the executions of %d call for %v", recorded, listed, len(a.counts), a.members)
	}
	for id := range a.counts {
		if err := a.check(r, id, len(sweeps) > 0); err != nil {
			return fmt.Errorf("group %v: %w", id, err)
		}
	}
	return nil
}

// checkPauses compares the pauses of a job's groups with the job's count of them, and with their failures.
func (a groupAudit) checkPauses(r *store.Reader, job string) (wrong error) {
	found := uint64(0)
	err := r.GroupPauses(job, "", func(name string, p *store.GroupPause) bool {
		found++
		// A pause counts no failures if a request has caused it, or if one of its failures was removed.
		if p.Failures > 0 && p.Failures != a.failed[p.Number] {
			wrong = fmt.Errorf("the pause of group %s is {%v}, and %d failures name it", name, p, a.failed[p.Number])
		}
		return true
	})
	if st, _ := r.Schedule(job); st.GetPausedGroups() != found {
		wrong = fmt.Errorf("job %s counts %d paused groups, and has %d", job, st.GetPausedGroups(), found)
	}
	return errors.Join(err, wrong)
}

func (a groupAudit) add(job, exec string, x *store.Execution) error {
	a.failed[x.PausedGroup]++
	if x.UnsuccessfulPosition != 0 {
		a.members[store.UnsuccessfulMember(job, exec, x)] = true
	}
	shouldHaveEnded := x.Superseded && !x.HasCheckpoint && !hasReceived(x) && x.Wait != onNode
	if isUnfinished(x) && (x.PausedGroup != 0 || x.UnsuccessfulPosition != 0 || shouldHaveEnded) {
		return fmt.Errorf("%s is unfinished: %v", exec, x)
	}
	if x.GaveUpTurn {
		a.active[job]++
		if isGrouped(x) || x.Slot != "" || (x.Wait != waitsForResume && !x.Sleeping) {
			return fmt.Errorf("%s has given up its turn: %v", exec, x)
		}
	}
	if !isGrouped(x) || !isUnfinished(x) {
		return nil
	}
	if x.Slot != "" && x.Wait != waitsForNode && x.Wait != waitsAtKey && x.Wait != onNode {
		return fmt.Errorf("%s holds a slot in %v", exec, x.Wait)
	}
	if x.Wait == waitsForTriggerTime {
		a.members[store.TimedMember(job, exec, x)] = true
		return nil
	}
	id := store.GroupID{Job: job, Name: x.Group, Node: x.Target}
	if a.counts[id] == nil {
		a.counts[id] = &store.Group{}
	}
	g := a.counts[id]
	list := func(l store.GroupList, count *uint64) {
		a.members[store.Member{Group: id, List: l, Position: x.GroupPosition, Exec: exec}] = true
		*count++
	}
	if x.Wait == waitsInJobQueue || x.Wait == waitsForGroupTurn {
		if old := a.first[id]; old == nil || old.Wait == x.Wait && x.GroupPosition < old.GroupPosition || old.Wait != x.Wait && x.Wait == waitsForGroupTurn {
			a.first[id] = x
		}
	}
	if x.Wait == waitsInJobQueue {
		list(store.LineList, &g.InLine)
		return nil
	}
	list(store.ActiveList, &g.Active)
	a.lowest[id] = min(cmp.Or(a.lowest[id], x.GroupPosition), x.GroupPosition)
	a.active[job]++
	switch x.Wait {
	case waitsForGroupTurn:
		list(store.RetryList, &g.Retries)
	case onNode:
		g.Running++
	case waitsForReadyTime:
	default:
		if g.Contender != "" {
			return fmt.Errorf("%s and %s both contend for group %v", g.Contender, exec, id)
		}
		g.Contender = exec
	}
	return nil
}

func (a groupAudit) check(r *store.Reader, id store.GroupID, swept bool) error {
	want := a.counts[id]
	g, err := r.Group(id)
	if err != nil {
		return err
	}
	if g.GetActive() != want.Active || g.GetInLine() != want.InLine || g.GetRetries() != want.Retries || g.GetRunning() != want.Running || g.GetContender() != want.Contender {
		return fmt.Errorf("its record is {%v}, and its executions say {%v}", g, want)
	}
	if pause, err := r.GroupPause(id.Job, id.Name); err != nil || pause != nil {
		if g.Contender != "" && !pause.GetInherited() {
			return errors.New("it is paused, and has a contender")
		}
		return err
	}
	rec, err := r.Job(id.Job)
	next := a.first[id]
	if err != nil || next == nil || g.Contender != "" || swept {
		return err
	}
	others := g.Active
	if next.Wait == waitsForGroupTurn {
		others = groupState{Group: g}.runningCalls()
		if a.lowest[id] < next.GroupPosition && (rec.Definition.Batch != nil || next.Call != 0) && keepsOrder(rec.Definition, next) {
			return nil
		}
	}
	starts, err := r.Places(store.GroupRateKey(id))
	if err != nil {
		return err
	}
	awaitsTimer := hasGroupRate(rec.Definition, next) && starts != nil && starts.CheckAt == g.RateAllowsAt
	if hasRoomFor(rec.Definition, next, others) && !awaitsTimer {
		return fmt.Errorf("it has room, and no contender: {%v}", g)
	}
	return nil
}

// groupRates calls for a timer for each record of a group's starts, because nothing else removes it.
func (a *auditor) groupRates() error {
	return a.r.ConcurrencyKeys("", func(key string, starts *store.Places) (bool, error) {
		if _, ok := store.GroupOfRateKey(key); ok {
			a.want[fmt.Sprintf("due %d %d %s %s", starts.CheckAt, store.DueRate, "", key)]++
		}
		return true, nil
	})
}

// TestGroupsInRandomLogs mixes grouped triggers with all other commands. The records of groups stay
// exact, no group is stuck, and restarts change nothing.
func TestGroupsInRandomLogs(t *testing.T) {
	t.Parallel()
	steps := testlong.Size(240, 450)
	for seed := range uint64(max(1, *replayEntries/500)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			s := newScenario(t, 100+seed)
			s.grouped, s.keeps, s.crowded, s.jobs = true, true, seed%5 == 4, s.jobs[:2+seed%2]
			s.entry(&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: level5}}})
			for i := range steps {
				if i == steps/3 {
					s.entry(&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
				}
				s.step()
				if err := s.audit(); err != nil {
					t.Fatalf("after entry %d: %v", len(s.logs), err)
				}
			}
			want := dump(t, s.f.st)
			sameState(t, "other batches", want, dump(t, replay(t, memoryStore(t), s.logs, rand.New(rand.NewPCG(seed, 2)))))
			sameState(t, "restarts", want, dump(t, replayRestarting(t, memoryStore(t), s.logs)))
		})
	}
}
