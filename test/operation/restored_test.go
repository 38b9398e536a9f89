package operation

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/store"
)

func wantRestored(t *testing.T, s *chronos.Scheduler, want chronos.Restored) {
	t.Helper()
	if !want.Complete && want.RepeatFrom.IsZero() {
		want.RepeatFrom = want.Backup
	}
	if got := s.Status().Restored; got == nil || *got != want {
		t.Errorf("Restored is %+v, want %+v", got, want)
	}
}

// withHead returns a backup with a changed head.
func withHead(t *testing.T, file []byte, change func(*store.Backup)) []byte {
	t.Helper()
	in := bytes.NewReader(file)
	head, err := store.ReadBackup(in)
	if err != nil {
		t.Fatal(err)
	}
	st, err := store.Open(store.Options{InMemory: true, Logger: rig.Quiet})
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	if err := st.Restore(in); err != nil {
		t.Fatal(err)
	}
	content := st.Snapshot()
	defer content.Release()
	change(head)
	var out bytes.Buffer
	if err := content.WriteBackup(&out, head); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestRestoredTellsWhatIsLost(t *testing.T) {
	t.Parallel()
	for options, want := range map[chronos.RestoreOptions][2]uint64{{}: {120, 2}, carryOn: {60, 1}} {
		log := &logbook{}
		rig.OnDisk(t, chronos.Options{Logger: log.logger("local")}, func(r *rig.Node) {
			r.MustHandle(rig.Busy(time.Minute))
			r.MustPut(chronos.Job{ID: "again", Schedule: chronos.Every(time.Minute)})
			r.MustPut(chronos.Job{ID: "once", Schedule: chronos.Every(time.Minute), Delivery: chronos.AtMostOnce})
			r.Start()
			r.AdvanceTo("00:01:30")
			var file bytes.Buffer
			r.Must(r.Backup(r.Ctx, &file))
			if got := r.Status().Restored; got != nil {
				t.Errorf("without a restore: %+v", got)
			}
			r.Stop()
			r.AdvanceTo("01:01:30")
			r.Opts.Dir = t.TempDir()
			r.Open()
			r.Must(r.RestoreWith(r.Ctx, &file, options))
			restored := chronos.Restored{Backup: rig.At("00:01:30"), At: rig.At("01:01:30"), Missed: want[0], Lost: want[1]}
			wantRestored(t, r.Scheduler, restored)
			wantLines(t, log.about("a backup was restored"), fmt.Sprintf("WARN a backup was restored; later triggers and edits may be lost, and with CarryOn, work that has finished since runs again "+
				"jobs=2 lost=%d missed=%d node=local of=2000-01-01 00:01:30 +0000 UTC paused=0 repeat_from=2000-01-01 00:01:30 +0000 UTC", want[1], want[0]))
			r.StopFor(time.Minute)
			wantRestored(t, r.Scheduler, restored)
			r.Stop()
			wantRestored(t, r.Scheduler, restored)
			r.Open()
		})
	}
}

// The log and the changes tell a deployment from a loss. The time of a backup is that in its name, because earlier
// releases put a later one into the head.
func TestRestoredIsComplete(t *testing.T) {
	t.Parallel()
	s, log := newShelf(), &logbook{}
	rig.InMemory(t, backedUpTo(s, log), func(r *rig.Node) {
		restore := func(backup string, complete bool) {
			t.Helper()
			r.Open()
			wantRestored(t, r.Scheduler, chronos.Restored{Backup: rig.At(backup), At: time.Now().UTC(), Complete: complete})
			lines := log.about("a backup was restored")
			if last := lines[len(lines)-1]; last.level != slog.LevelWarn || strings.Contains(last.message, "clean stop") != complete {
				t.Errorf("the log says %s", last)
			}
			if note := changesOf(r, chronos.ChangeQuery{})[0].Note; strings.Contains(note, "clean stop") != complete {
				t.Errorf("the change says %q", note)
			}
		}
		stop := func(job, at string) (name string) {
			r.AdvanceTo(at)
			r.MustPut(chronos.Job{ID: job})
			r.Stop()
			time.Sleep(10 * time.Second)
			names := slices.DeleteFunc(s.names(), func(name string) bool { return !strings.HasSuffix(name, ".backup") })
			return names[len(names)-1]
		}
		first := stop("a", "00:00:10")
		s.files[first] = withHead(t, s.files[first], func(head *store.Backup) { head.At += int64(time.Second) })
		restore("00:00:10", true)
		s.damage(stop("b", "00:00:30"))
		restore("00:00:20", false)
		last := s.files[stop("c", "00:01:00")]

		r.Opts.Backups = nil
		r.Open()
		r.Must(r.Restore(r.Ctx, bytes.NewReader(last)))
		wantRestored(t, r.Scheduler, chronos.Restored{Backup: rig.At("00:01:00"), At: rig.At("00:01:10"), RepeatFrom: rig.At("00:00:20")})
	})
}

// A crash loses a call, and the instances after it end before they can have repeated it.
func TestLossIsKeptThroughACrashLoop(t *testing.T) {
	atSite(t, func(s *site) {
		live := s.start()
		s.backedUp(live)
		lostFrom := live.Status().Backup.Newest
		s.book(live)
		live.crash()
		for _, crashes := range []bool{true, false, false, true, false} {
			time.Sleep(time.Hour)
			live = s.start()
			if r := live.Status().Restored; r.Complete || !r.RepeatFrom.Equal(lostFrom) {
				t.Errorf("calls are lost from %v: %+v", lostFrom, r)
			}
			if time.Sleep(4 * time.Minute); crashes {
				live.crash()
			} else {
				s.must(live.Close())
			}
		}
		live = s.start()
		for c, err := range live.Changes(s.t.Context(), chronos.ChangeQuery{Limit: 1}) {
			if !strings.Contains(c.Note, "calls since "+lostFrom.Format(time.RFC3339)) {
				t.Errorf("the change says %q: %v", c.Note, err)
			}
		}
		time.Sleep(7 * time.Minute) // in which nothing changes; eleven since the last crash
		s.must(live.Close())
		live = s.start()
		if r := live.Status().Restored; !r.Complete || !r.RepeatFrom.IsZero() {
			t.Errorf("after enough time: %+v", r)
		}
	})
}

func changesOf(r *rig.Node, q chronos.ChangeQuery) (out []chronos.JobChange) {
	r.T.Helper()
	for c, err := range r.Changes(r.Ctx, q) {
		r.Must(err)
		out = append(out, c)
	}
	return out
}

func TestChangesListRestores(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		restore := func(options chronos.RestoreOptions) {
			var file bytes.Buffer
			r.Must(r.Backup(r.Ctx, &file))
			r.StopFor(time.Minute)
			r.Must(r.RestoreWith(r.Ctx, &file, options))
		}
		restore(carryOn)
		r.MustPut(chronos.Job{ID: "a", Schedule: chronos.Every(time.Minute)})
		restore(chronos.RestoreOptions{})
		restore(chronos.RestoreOptions{CarryOn: true, Hold: true})
		r.MustPut(chronos.Job{ID: "b"})
		all := changesOf(r, chronos.ChangeQuery{})
		var lines []string
		for i, c := range all {
			lines = append(lines, strings.TrimSpace(fmt.Sprint(rig.ClockText(c.At), " ", c.Kind, " ", c.Job, c.Note)))
			if page := changesOf(r, chronos.ChangeQuery{After: c.ID, Limit: 1}); !slices.Equal(page, all[i+1:min(i+2, len(all))]) {
				t.Errorf("the page after %+v is %+v", c, page)
			}
		}
		rig.WantSame(t, "changes", lines, []string{
			"00:03:00 job.put b",
			"00:03:00 restored the backup of 2000-01-01T00:02:00Z; calls since 2000-01-01T00:00:00Z may be lost; 0 missed, 0 lost; all jobs were paused",
			"00:02:00 restored the backup of 2000-01-01T00:01:00Z; calls since 2000-01-01T00:00:00Z may be lost; 1 missed, 0 lost",
			"00:01:00 job.put a",
			"00:01:00 restored the backup of 2000-01-01T00:00:00Z; later calls may be lost; 0 missed, 0 lost",
		})
		wantCount(t, "changes of one job", len(changesOf(r, chronos.ChangeQuery{Job: "a"})), 1)
	})
}

// A cluster records a restore, and every node knows of it, also one that joins later.
func TestRestoredOnEveryNode(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Start("a", "b", "c")
		f.MustPut(chronos.Job{ID: "job", Handler: "h"})
		time.Sleep(time.Second)
		var file bytes.Buffer
		began := time.Now()
		if err := f.Nodes["b"].Backup(t.Context(), &file); err != nil {
			t.Fatal(err)
		}
		f.Stop("a", "b", "c")
		f.Dir = t.TempDir()
		f.Start("a", "b", "c")
		if err := f.Nodes["b"].Restore(t.Context(), &file); err != nil {
			t.Fatal(err)
		}
		f.Start("d")
		time.Sleep(time.Second)
		want := f.LeaderNode().Status().Restored
		if want == nil || !want.Backup.Equal(began) {
			t.Fatalf("%+v, with a backup of %v", want, began)
		}
		for _, s := range f.Nodes {
			wantRestored(t, s, *want)
		}
	})
}

// The backup of a node that is cut off is of the time up to which it has everything.
func TestBackupWithoutLeaderIsOfItsNewestEntry(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		put := time.Now()
		c.MustPut(chronos.Job{ID: "job", Handler: "h"})
		time.Sleep(time.Second)
		cutOff := time.Now()
		c.Kill("b", "c")
		time.Sleep(5 * time.Second)
		var file bytes.Buffer
		if err := bridge.Of(c.Nodes["a"]).BackupOwnState(t.Context(), &file); err != nil {
			t.Fatal(err)
		}
		head, err := store.ReadBackup(&file)
		if at := time.Unix(0, head.GetAt()); err != nil || at.Before(put) || at.After(cutOff.Add(2*time.Second)) {
			t.Errorf("the backup is of %v: %v", at, err)
		}
	})
}
