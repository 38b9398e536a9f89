package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/findings"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestWhyHasTheFindingsAboutItsNode(t *testing.T) {
	full := rig.FullDisks(t)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		for _, name := range c.Names {
			c.Run(name, "work")
		}
		c.MustPut(chronos.Job{ID: "job", Handler: "work", Schedule: chronos.Every(time.Hour)})
		time.Sleep(time.Second)
		leader := c.Leader()
		followers := slices.DeleteFunc(slices.Clone(c.Names), func(name string) bool { return name == leader })
		w := terminalOf(t, c.Nodes[leader])
		w.says(exitDone, "why job", "Nothing keeps it from running")

		c.Kill(followers[0])
		time.Sleep(time.Minute)
		w.says(exitDone, "why job", "Nothing keeps it from running", "!is down")
		c.Kill(followers[1])
		time.Sleep(time.Minute)
		for _, line := range []string{"why job", "why job --group ann", "jobs"} {
			w.says(exitDone, line, "knows no leader", "!Nothing keeps", "!runs no jobs")
		}
		w.says(exitDone, "why job --json", `"code":"no-leader"`)
	})
	rig.OnDisk(t, chronos.Options{Node: "one", Logger: quiet}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{ID: "job", Schedule: chronos.Every(time.Second)})
		r.Start()
		full.Store(new("one"))
		time.Sleep(time.Minute)
		terminalOf(r.T, r.Scheduler).says(exitDone, "why job --json", `"code":"disk-full"`)
		full.Store(nil) // so that it can close
		time.Sleep(time.Minute)
	})
}

func TestWhichFindingsHinderEachJob(t *testing.T) {
	s := status{Node: "a", Clustered: true, Ready: true}
	for _, c := range []struct {
		code findings.Code
		node string
		want bool
	}{
		{findings.SchedulerError, "a", true}, {findings.NotReady, "a", true}, {findings.NoRoom, "b", true}, {findings.DiskFull, "a", true},
		{findings.DiskFull, "b", false}, {findings.BackupTaken, "a", false}, {findings.BackupOverdue, "a", false},
	} {
		if got := s.isHinderedBy(finding{Code: string(c.code), Subject: apijson.Subject{Node: c.node}}); got != c.want {
			t.Errorf("%s of node %s: %t", c.code, c.node, got)
		}
	}
}

func TestTakenStoreOfBackupsMeansNotReady(t *testing.T) {
	s := status{Clustered: true, Running: true}
	e := &explanation{}
	e.keepVerdict([]finding{{Code: string(findings.BackupTaken)}}, s.isHinderedBy)
	if e.aboutScheduler(s); len(e.findings) != 1 || e.findings[0].Code != "not-ready" {
		t.Errorf("%+v", e.findings)
	}
}

// The server waits as long as a deployment takes, and the person who asks does not.
func TestWhySaysOnceThatNoJobsRun(t *testing.T) {
	inBank(t, eachMinute, func(t *testing.T, b *bank) {
		b.r.StopRun()
		for _, wait := range []time.Duration{0, 10 * time.Minute} {
			time.Sleep(wait)
			if out := b.want(exitDone, "why", "book", "--json"); strings.Count(out, `"code":"not-running"`) != 1 {
				t.Errorf("after %v: %s", wait, out)
			}
		}
	})
}

func TestWhyOfAJobThatCannotGoOn(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		_, err := r.Declare(r.Ctx, "shop", []chronos.Job{{ID: "old", Handler: "gone"}})
		r.Must(err)
		r.Start()
		id := r.MustTrigger("old", chronos.TriggerRequest{Group: "ann"}).ID
		_, err = r.DeclareWith(r.Ctx, "shop", nil, chronos.DeclareOptions{AllowEmpty: true})
		r.Must(err)
		time.Sleep(2 * time.Hour)
		w := terminalOf(r.T, r.Scheduler)
		for _, subject := range []string{"old", "old --group ann", id} {
			w.says(exitDone, "why --json "+subject, `"code":"trouble"`)
		}
	})
}
