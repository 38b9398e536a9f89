package machine

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// withGroupSchedules has a scenario give schedules to the groups that it triggers and pauses.
func (v *varied) withGroupSchedules() {
	v.grouped = true
	v.kinds = append(v.kinds, v.scheduleGroup, v.scheduleGroup, v.scheduleGroup, v.unscheduleGroup, v.groupCommand, v.eraseOne, v.prune, v.repair)
	v.kinds = append(v.kinds, slices.Repeat([]func() *command.Command{v.fireGroup, v.result}, 6)...)
}

func (v *varied) group() string { return oneOf(v, "x", "xy") }

// groupSchedule reads the schedule of a group as a proposer does, nil if there is none.
func (s *scenario) groupSchedule(job, group string, now int64) (g *store.GroupSchedule) {
	s.view(func(r *store.Reader) (err error) {
		g, err = r.GroupSchedule(job, group)
		return err
	})
	if g == nil || g.Removed {
		return nil
	}
	rec, st := s.state(job)
	store.UpdatePauseEnd(g, rec.GetDefinition(), st, now)
	return g
}

// scheduleCommand completes c with the schedule that its proposer has read.
func scheduleCommand(c *command.ScheduleGroup, read *store.GroupSchedule) *command.Command {
	c.BaseGeneration, c.BaseVersion, c.BaseDue = read.GetState().GetGeneration(), read.GetVersion(), read.GetState().GetNextDue()
	return &command.Command{Body: &command.Command_ScheduleGroup{ScheduleGroup: c}}
}

// groupFireCommand is scheduleCommand for a Fire.
func groupFireCommand(c *command.Fire, read *store.GroupSchedule) *command.Command {
	c.Generation, c.Version = read.GetState().GetGeneration(), read.GetVersion()
	if len(c.Runs) == 0 {
		c.PausedThrough = read.GetPausedThrough()
	}
	return &command.Command{Body: &command.Command_Fire{Fire: c}}
}

func (v *varied) scheduleGroup() *command.Command {
	c := &command.ScheduleGroup{Job: v.job(), Group: v.group(), Payload: make([]byte, v.pick(3)), NextDue: v.now + oneOf(v, 0, second)}
	c.Timing = oneOf(v, &store.Timing{Schedule: "@every 1s"}, &store.Timing{Schedule: "@every 2s"}, &store.Timing{Schedule: "@after 1s", FixedDelay: second})
	g := v.groupSchedule(c.Job, c.Group, v.now)
	if c.NextDue > v.now {
		if span := v.passed(g.GetState().GetNextDue(), store.Reason_REASON_EDIT); span != nil {
			c.Passed = []*command.Span{span}
		}
	}
	c.LeftOut = v.leftOut()
	return scheduleCommand(c, g)
}

// leftOut draws no random number, so that chosen seeds keep their stories.
func (v *varied) leftOut() *command.LeftOut {
	if v.level() < command.Level9 || !v.leavesOut {
		return nil
	}
	return [12]*command.LeftOut{{Start: v.now - 1}, {AllRuns: true}, {Start: v.now - 1, AllRuns: true}}[len(v.logs)%12]
}

func (v *varied) unscheduleGroup() *command.Command {
	c := &command.UnscheduleGroup{Job: v.job(), Group: v.group()}
	if v.oneIn(3) {
		return eraseCommand(&command.Erase{Job: c.Job, What: &command.Erase_GroupSchedule{GroupSchedule: c.Group}})
	}
	c.BaseDue = v.groupSchedule(c.Job, c.Group, v.now).GetState().GetNextDue()
	c.Overdue = v.passed(c.BaseDue, store.Reason_REASON_DELETED)
	return &command.Command{Body: &command.Command_UnscheduleGroup{UnscheduleGroup: c}}
}

// fireGroup runs or passes over the due times of a group.
func (v *varied) fireGroup() *command.Command {
	c := &command.Fire{Job: v.job(), Group: v.group(), NextDue: v.now + second/2, Queue: v.oneIn(5)}
	g := v.groupSchedule(c.Job, c.Group, v.now)
	c.ExpectDue = g.GetState().GetNextDue()
	switch {
	case c.ExpectDue == never || c.ExpectDue > v.now: // it moves, as after a wrong clock
	case g.PausedThrough != never || v.oneIn(8):
		c.Spans = []*command.Span{v.passed(c.ExpectDue, store.Reason_REASON_PAUSED)}
	case g.Timing.FixedDelay > 0:
		c.Runs = []*command.Run{{Due: max(c.ExpectDue, g.State.LastDue+1)}}
	default:
		for i := range oneOf[int64](v, 1, 1, 3) {
			c.Runs = append(c.Runs, &command.Run{Due: c.ExpectDue + i, StartAt: v.now + oneOf(v, 0, 0, 0, 2*second)})
		}
	}
	return groupFireCommand(c, g)
}

// groupSchedules holds the schedules of a job's groups against its ledger, its counts and its payloads.
func (a *auditor) groupSchedules(job string, st *store.Schedule) error {
	groups, err := a.r.ScheduledGroups(job, "", math.MaxInt)
	if err != nil {
		return err
	}
	// Records add to balance what they call for, and take away what they are.
	balance := map[string]int{"schedules": int(st.GroupSchedules), "kept outside the index": int(st.KeptForGroups), "starved": int(st.StarvedGroups)}
	lastDue := map[uint64]int64{} // by generation
	for _, group := range groups {
		g, err := a.r.GroupSchedule(job, group)
		if err != nil {
			return err
		}
		servesRedrive := false
		err = a.r.Executions(job, "", func(_ string, x *store.Execution) (bool, error) {
			servesRedrive = x.Group == group && x.UnsuccessfulPosition != 0
			return g.Removed && !servesRedrive, nil
		})
		if err != nil {
			return err
		}
		if g.WaitedInVain > 0 {
			balance["starved"]--
		}
		isLeftOver := g.Removed && ((g.State.Active == 0 && !servesRedrive) || g.State.NextDue != never || len(keptBy(g)) > 0)
		isStuck := !g.Removed && g.State.NextDue == never && g.State.Active == 0 && !g.State.Exhausted
		isTooNew := a.level < level8 && (g.ExcusedThrough != 0 || g.LeftAfter != 0 || g.WaitedInVain != 0) // an older node would differ
		if isLeftOver || isStuck || isTooNew {
			return fmt.Errorf("the schedule of %s is {%v}", group, g)
		}
		if !g.Removed {
			balance["schedules"]--
		}
		if g.State.NextDue != never {
			a.want[fmt.Sprintf("due %d %d %s %s", g.State.NextDue, store.DueTick, job, group)]++
		}
		if g.PayloadSize > 0 {
			a.want["payloads/"+job+"\x00"+store.SharedPayloadKey(g.State.Generation)]++
		}
		for _, exec := range keptBy(g) {
			balance[group+" keeps "+exec]++
		}
		balance[fmt.Sprint("runs of ", group, g.State.Generation)] += int(g.State.Active)
		lastDue[g.State.Generation] = g.State.LastDue
	}
	err = a.r.Executions(job, "", func(exec string, x *store.Execution) (bool, error) {
		last, hasSchedule := lastDue[store.KeyGeneration(exec)]
		if (hasSchedule && max(x.Due, x.RangeTo) > last) || (x.KeptForGroup && isUnfinished(x)) {
			return false, fmt.Errorf("%s is {%v}, and its group was last due at %d", exec, x, last)
		}
		if store.IsGroupRun(x) && isUnfinished(x) {
			balance[fmt.Sprint("runs of ", x.Group, store.KeyGeneration(exec))]--
		}
		if x.KeptForGroup {
			balance[x.Group+" keeps "+exec]--
		}
		if x.KeptForGroup && !x.InEndedTriggers {
			balance["kept outside the index"]--
		}
		return true, nil
	})
	maps.DeleteFunc(balance, func(_ string, n int) bool { return n == 0 })
	if err == nil && len(balance) > 0 {
		err = fmt.Errorf("the schedules of its groups lack %v", balance)
	}
	return err
}

func isSharedPayload(key string) bool {
	return strings.HasPrefix(key, "payloads/") && strings.Contains(key, "\x00~")
}
