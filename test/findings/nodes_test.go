package findings

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

func TestFindingsSurviveARestart(t *testing.T) {
	t.Parallel()
	log, opts := withLog()
	rig.OnDisk(t, opts, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{Schedule: chronos.Cron("1 0 * * SAT")})
		r.Start()
		r.AdvanceTo("00:05:00")
		r.StopFor(41 * time.Hour)
		if f := want(r.T, r.Scheduler, "failing job")[0]; !f.Since.Equal(rig.At("00:01:00")) {
			t.Errorf("it began at %v", f.Since)
		}
		r.Start()
		time.Sleep(2 * time.Minute)
	})
	if lines := linesAbout(log.String(), "failing"); lines != "listed begins" {
		t.Errorf("the logs of both processes have %q", lines)
	}
}

func TestLongDrainIsNoTrouble(t *testing.T) {
	t.Parallel()
	log, opts := withLog()
	opts.DrainTimeout = -1
	troubles.Play(t, opts, func(s *troubles.Service) {
		s.MustHandle(rig.Busy(4 * time.Minute))
		s.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute)})
		s.Pass(70 * time.Second)
		s.StopRun()
		if lines := linesAbout(log.String(), "not-running"); lines != "" {
			t.Errorf("the log has %q", lines)
		}
		s.Pass(2 * time.Minute)
		if lines := linesAbout(log.String(), "not-running"); lines != "begins" {
			t.Errorf("after Run has returned, the log has %q", lines)
		}
	})
}

func TestEachNodeOfAClusterHasTheVerdict(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	names := []string{"a", "b", "c"}
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Start(names...)
		leader := f.LeaderNode()
		if err := leader.Handle("hang", rig.Busy(time.Hour)); err != nil {
			t.Fatal(err)
		}
		f.MustPut(chronos.Job{ID: "sync", Handler: "hang", Schedule: chronos.Every(30 * time.Second)})
		time.Sleep(7 * time.Minute)
		lines := ""
		for _, name := range names {
			want(t, f.Nodes[name], "hung sync")
			lines += linesAbout(f.Log(name), "hung")
		}
		if lines != "listed" {
			t.Errorf("the logs have %q", lines)
		}
		f.Crash(names[slices.IndexFunc(names, func(name string) bool { return f.Nodes[name] != leader })])
		time.Sleep(45 * time.Second)
		found, err := leader.Findings(t.Context())
		if err != nil || len(found) != 2 || (found[0].Code != "node-down" && found[0].Code != "no-spare-voter") {
			t.Errorf("without a node, the findings are %+v, %v", found, err)
		}
	})
}

func TestDismissalOnAFollowerReachesEachNode(t *testing.T) {
	t.Parallel()
	names := []string{"a", "b", "c"}
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Start(names...)
		leader := f.LeaderNode()
		follower := f.Nodes[names[slices.IndexFunc(names, func(name string) bool { return f.Nodes[name] != leader })]]
		if err := leader.Handle("fail", rig.Fail); err != nil {
			t.Fatal(err)
		}
		f.MustPut(chronos.Job{ID: "mail", Handler: "fail", Schedule: chronos.At(time.Now().Add(time.Second))})
		time.Sleep(5 * time.Second)
		want(t, follower, "failing mail")
		if n, err := follower.DismissAll(t.Context(), chronos.Query{Job: "mail"}); n != 1 || err != nil {
			t.Errorf("%d were dismissed: %v", n, err)
		}
		time.Sleep(time.Second)
		for _, name := range names {
			want(t, f.Nodes[name])
		}
	})
}

func TestFullDiskIsOneFinding(t *testing.T) {
	t.Parallel()
	full := rig.FullDisks(t)
	rig.OnDisk(t, chronos.Options{Node: "one"}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute)})
		r.Start()
		full.Store(&r.Opts.Node)
		time.Sleep(15 * time.Minute)
		want(r.T, r.Scheduler, "disk-full")
		full.Store(nil)
		time.Sleep(time.Minute)
		want(r.T, r.Scheduler)
	})
}

func TestRestoreWithHold(t *testing.T) {
	t.Parallel()
	var backup bytes.Buffer
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "a"})
		r.MustPut(chronos.Job{ID: "b"})
		r.Must(r.Backup(r.Ctx, &backup))
	})
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.Must(r.RestoreWith(r.Ctx, &backup, chronos.RestoreOptions{CarryOn: true, Hold: true}))
		want(r.T, r.Scheduler, "restored", "restore-held a")
	})
}

// An item that one crash has interrupted is as healthy as before. One that is lost again may be the cause.
func TestOneCrashBlocksNoGroup(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		for range 3 {
			r.MustTrigger("job", chronos.TriggerRequest{Group: "ada"})
		}
		for crashes := range 3 {
			if crashes > 0 {
				r = r.Crash()
			}
			r.MustHandle(rig.Busy(10 * time.Minute))
			r.Start()
			time.Sleep(8 * time.Minute)
			found, err := r.Findings(r.Ctx)
			r.Must(err)
			isBlocked := slices.ContainsFunc(found, func(f chronos.Finding) bool { return f.Code == "blocked" })
			if isBlocked != (crashes > 1) {
				r.T.Errorf("after %d crashes, the findings are %+v", crashes, found)
			}
		}
	})
}
