package findings

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

func TestRulesAboutNodes(t *testing.T) {
	warning := func(code string) []raftfsm.Warning {
		return []raftfsm.Warning{{Kind: code, Problem: "it is bad", Advice: "mend it"}}
	}
	dead := []Member{{Name: "b", Expired: true}}
	for _, row := range []struct {
		node Node
		want string
	}{
		{Node{DiskFree: 5, DiskTotal: 100, Behind: lagMax, Members: []Member{{Delay: lagMax}}}, "[]"},
		{Node{NoLeader: true, OutOfTouch: true, Members: []Member{{Delay: time.Hour}}}, "[no-leader]"},
		{Node{OutOfTouch: true}, "[not-ready]"},
		{Node{Members: dead, Warnings: warning("no_spare_voter")}, "[node-down]"},
		{Node{Members: dead, Warnings: warning("unreachable")}, "[unreachable]"},
		{Node{Warnings: warning("no_spare_voter")}, "[no-spare-voter]"},
		{Node{Members: []Member{{Delay: time.Hour}, {Held: true}, {Differs: true}}}, "[node-differs node-silent node-behind]"},
		{Node{DiskFree: 4, DiskTotal: 100}, "[disk-low]"},
		{Node{Members: []Member{{Name: "b", DiskFree: 4, DiskTotal: 100}}}, "[disk-low]"},
		{Node{Members: []Member{{Name: "b", DiskFull: true, DiskTotal: 100}}}, "[disk-full]"},
		{Node{NoLeader: true, Members: []Member{{Name: "b", DiskFull: true, DiskTotal: 100}}}, "[no-leader]"},
		{Node{DiskTotal: 100, DiskFull: true, Warnings: warning("no_room")}, "[disk-full]"},
		{Node{DiskTotal: 100, Warnings: warning("no_room")}, "[no-room]"},
		{Node{BackupFailing: true}, "[backup-failing]"},
		{Node{BackupFailing: true, BackupOverdue: true}, "[backup-overdue]"},
		{Node{BackupFailing: true, BackupOverdue: true, BackupTaken: true}, "[backup-taken]"},
		{Node{RestoredAt: time.Now().Add(-25 * time.Hour)}, "[]"},
		{Node{Stuck: 1, Behind: time.Minute}, "[stuck crowd]"},
	} {
		l, _ := NewFinder(nil, time.Now, nil).look(row.node, false)
		var codes []Code
		for _, f := range verdict(l.found, false) {
			codes = append(codes, f.Code)
		}
		if fmt.Sprint(codes) != row.want {
			t.Errorf("%+v has %v, want %s", row.node, codes, row.want)
		}
	}
}

func TestUnreadableStateIsNeverWell(t *testing.T) {
	broken := errors.New("the disk is gone")
	var node Node
	f := NewFinder(func(func(*store.Reader) error) error { return broken }, time.Now, func() Node { return node })
	if _, err := f.Find(nil); err != broken {
		t.Errorf("the error is %v", err)
	}
	node.Err = broken
	if found, err := f.Find(nil); err != nil || len(found) != 1 || found[0].Code != SchedulerError {
		t.Errorf("a stopped scheduler has %+v, %v", found, err)
	}
}

func TestMembers(t *testing.T) {
	warned := func(kind string, nodes ...string) []raftfsm.Warning {
		return []raftfsm.Warning{{Kind: kind, Nodes: nodes, Problem: "it is bad", Advice: "mend it"}}
	}
	for name, c := range map[string]struct {
		node                Node
		wanted, about, says string
	}{
		"a member is down":               {Node{Members: []Member{{Name: "b", Expired: true}}}, "node-down (alarm)", "b", "Node b is down."},
		"it was the spare voter":         {Node{Members: []Member{{Name: "b", Expired: true}}, Warnings: warned("no_spare_voter")}, "node-down (alarm)", "b", "cannot lose another"},
		"it only seems silent":           {Node{Members: []Member{{Name: "b", Held: true}}, Warnings: warned("unreachable", "b")}, "unreachable (alarm)", "b", "It is bad."},
		"a warning is about two nodes":   {Node{Warnings: warned("other_cluster", "b", "c")}, "other-cluster (alarm)", "", "It is bad."},
		"erased data is in the files":    {Node{Warnings: warned("not_purged", "a")}, "not-purged (warning)", "a", "It is bad."},
		"the node's own disk is full":    {Node{DiskFull: true, Members: []Member{{Name: "a", DiskFull: true, Held: true}}}, "disk-full (alarm)", "a", "refuses all writes"},
		"another disk leaves no room":    {Node{Members: []Member{{Name: "b", DiskFull: true}}, Warnings: warned("no_room")}, "no-room (alarm)", "", "It is bad."},
		"the node knows its disk better": {Node{Members: []Member{{Name: "a", DiskTotal: 100}}}, "", "", ""},
		"reports of disks may be old":    {Node{OutOfTouch: true, Members: []Member{{Name: "b", DiskTotal: 100}}}, "not-ready (warning)", "a", "may be old"},
	} {
		rule(t, name, func(s *state) {
			c.node.Name, c.node.Suspects = "a", s.node.Suspects
			s.node = c.node
			f := s.want(0, c.wanted).says(c.says)
			f.check(f.Subject.Node == c.about, "the node", c.about)
		})
	}
	rule(t, "a stopped scheduler has no other finding, from the first look on", func(s *state) {
		s.node.Err, s.node.NoLeader = errors.New("the disk is gone"), true
		s.want(0, "scheduler-error (alarm)").says("the disk is gone")
		s.want(hour, "scheduler-error (alarm)").began(0)
	})
	rule(t, "without a leader, the advice depends on the cause", func(s *state) {
		s.node.NoLeader = true
		s.want(0, "no-leader (alarm)").advises("chronos recover")
		s.node.Warnings = warned("unreachable")
		if f := s.lookAt(0).byIdentity[identity{code: NoLeader, node: "a"}]; f.Repair != "open the cluster port that is blocked" {
			s.t.Errorf("the repair is %q", f.Repair)
		}
	})
}

func TestRoomAndCopies(t *testing.T) {
	const mib = 1 << 20
	rule(t, "a large job is worth its repair", func(s *state) {
		s.node.Room = &raftfsm.RoomUse{Bytes: 80 * mib, Limit: 100 * mib, Job: "job", JobBytes: 5 * mib, What: "outputs", Repair: "keep less"}
		s.want(0, "room-low job (warning)").says("80 % of the 100 MiB").says("largest job is job, with 5.0 MiB, mostly for outputs").advises("keep less")
		s.node.Room.JobBytes = 4 * mib
		s.want(0, "room-low job (warning)").advises("enlarge the volume")
		s.node.Room.Job = ""
		s.want(0, "room-low (warning)").omits("largest")
	})
	rule(t, "a restore is an alarm for an hour, and a warning for a day", func(s *state) {
		s.node.RestoredAt, s.node.RepeatFrom = epoch, epoch.Add(-hour)
		s.wantChange(hour, "restored (alarm)", "restored (warning)").began(0).says("after 2030-01-09 23:00:00 UTC")
		s.wantChange(day, "restored (warning)", "")
	})
	rule(t, "a torn copy is a warning for a day", func(s *state) {
		s.node.TornCopy = &raftfsm.TornCopy{StartedAt: epoch, StateOf: epoch.Add(-hour), Path: "data/quarantine/7"}
		s.want(minute, "torn-copy (warning)").began(0).says("state of 2030-01-09 23:00:00 UTC").advises("in quarantine/7")
		s.wantChange(day, "torn-copy (warning)", "")
	})
}

func TestNoNodeIsInRun(t *testing.T) {
	rule(t, "due work is an alarm after 30 seconds", func(s *state) {
		s.queue().item(0)
		s.node.IdleSince = epoch
		s.wantFrom(30*second, "not-running (alarm)").began(0).says("Work is due")
	})
	rule(t, "so is any unfinished work while the kinds are not counted", func(s *state) {
		s.queue().item(0)
		s.node.IdleSince, s.unindexed = epoch, true
		s.want(minute, "not-running (alarm)")
	})
	rule(t, "planned work is a warning after five minutes, and an alarm when it is due", func(s *state) {
		s.node.IdleSince, s.node.NextDue = epoch, epoch.Add(hour)
		s.wantFrom(5*minute, "not-running (warning)").says("The program is up")
		s.wantChange(hour, "not-running (warning)", "not-running (alarm)")
	})
	rule(t, "work that sleeps or is paused is not due", func(s *state) {
		s.queue().item(0).sleep(0, day)
		paused := s.job("paused", &def{Handler: "other"})
		paused.item(0).wait(store.Wait_WAIT_PAUSE)
		paused.pauseForAMonth(0)
		s.node.IdleSince = epoch
		s.want(hour, "")
	})
}

func TestNodeThatStandsStillExplainsAllUnfinishedWork(t *testing.T) {
	for wanted, stop := range map[string]func(*Node){
		"not-running (alarm)": func(n *Node) { n.IdleSince = epoch },
		"no-leader (alarm)":   func(n *Node) { n.NoLeader, n.IdleSince = true, epoch },
		"not-ready (warning)": func(n *Node) { n.OutOfTouch = true },
		"disk-full (alarm)":   func(n *Node) { n.DiskFull = true },
	} {
		rule(t, wanted, func(s *state) {
			j := s.queue()
			j.item(0).start()
			j.item(0).queueUp()
			j.item(0).in("ann")
			j.item(0).postpone(3, hour)
			j.item(0).fail(0)
			stop(&s.node)
			s.want(9*hour, wanted+", failing job")
		})
	}
}
