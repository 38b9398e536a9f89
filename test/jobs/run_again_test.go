package jobs

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// failBefore returns a handler that fails until a time, as in rig.At.
func failBefore(clock string) chronos.Handler {
	return func(context.Context, chronos.Execution) error {
		if time.Now().Before(rig.At(clock)) {
			return rig.ErrBoom
		}
		return nil
	}
}

// wantRedriven redrives an execution, and checks that it succeeds with a payload.
func wantRedriven(r *rig.Node, id, payload string) {
	r.T.Helper()
	_, err := r.Redrive(r.Ctx, id)
	r.Must(err)
	x, err := r.Wait(r.Ctx, id)
	r.Must(err)
	calls := r.Calls()
	if last := calls[len(calls)-1]; x.Status != chronos.StatusSucceeded || last.ID != id || string(last.Payload) != payload {
		r.T.Errorf("%s, with the payload %q; ready at %v, ended at %v", rig.RecordText(x), last.Payload, x.ReadyAt, x.EndedAt)
	}
}

// format4AtFirst has a scheduler store format 4, until upgrade restarts it.
func format4AtFirst(t *testing.T) (upgrade func(r *rig.Node)) {
	end := rig.StoreOldFormat(t, 4)
	return func(r *rig.Node) {
		end()
		r.StopFor(time.Second)
	}
}

func TestRedriveRunsATriggerThatNeverRan(t *testing.T) {
	for status, job := range map[chronos.Status]chronos.Job{
		chronos.StatusSkipped: {TriggerOverlap: chronos.OverlapSkip},
		chronos.StatusDropped: {Overlap: chronos.OverlapBufferAll, BufferMax: 1},
		chronos.StatusMissed:  {TriggerOverlap: chronos.OverlapQueue, StartDeadline: time.Second},
	} {
		t.Run(string(status), func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(rig.Busy(time.Minute))
				r.Start()
				job.Payload = []byte("of the job")
				r.MustPut(job)
				ids := triggerMany(r, 3, chronos.TriggerRequest{})
				r.AdvanceTo("00:00:30")
				if x := r.MustExecution(ids[2]); x.Status != status || !x.HasPayload {
					t.Fatalf("%s; payload kept: %v", rig.RecordText(x), x.HasPayload)
				}
				wantRedriven(r, ids[2], "2") // while the job is busy
			})
		})
	}
}

// Its record does not say whether it had a payload, so it might run with that of the job.
func TestRedriveRefusesATriggerSkippedInFormat4(t *testing.T) {
	upgrade := format4AtFirst(t)
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		ids := triggerMany(r, 2, chronos.TriggerRequest{})
		upgrade(r)
		_, err := r.Redrive(r.Ctx, ids[1])
		rig.WantError(t, err, chronos.ErrConflict)
	})
}

func TestRedriveRunsWhatARestoreHasEnded(t *testing.T) {
	var backup bytes.Buffer
	var ids []string
	t.Run("a backup of format 4", func(t *testing.T) {
		format4AtFirst(t)
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			r.MustPut(chronos.Job{})
			ids = slices.Concat(triggerMany(r, 1, chronos.TriggerRequest{}), triggerMany(r, 1, chronos.TriggerRequest{At: rig.At("00:01:00")}))
			r.Must(r.Backup(r.Ctx, &backup))
		})
	})
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.AdvanceTo("00:05:00")
		r.Must(r.Restore(r.Ctx, &backup))
		r.MustHandle(rig.Succeed)
		r.Start()
		for _, id := range ids {
			wantRedriven(r, id, "0")
		}
	})
}

func TestRedriveBringsARemovedJobBack(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(failBefore("00:10:00"))
		r.Start()
		once := chronos.Job{
			ID: "job", Handler: "h", Schedule: chronos.At(rig.At("00:01:00")), RemoveAfter: true, Payload: []byte("once"),
			Concurrency: chronos.Concurrency{Key: "mail", Rate: 10},
		}
		r.MustPut(once)
		r.AdvanceTo("00:05:00")
		id := r.Ledger("job")[0].ID
		_, err := r.Redrive(r.Ctx, id) // and fails again
		r.Must(err)
		r.AdvanceTo("00:10:00")
		wantRedriven(r, id, "once")
		_, err = r.Redrive(r.Ctx, id)
		rig.WantError(t, err, chronos.ErrConflict)
		r.MustPut(once) // as at each start of the program
		r.AdvanceTo("00:11:00")
		wantCalls(r, "in the end", 3)
		wantJobs(r, "")
	})
}

func TestRedriveLeavesADeletedJobDeleted(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.Start()
		r.MustPut(chronos.Job{Schedule: chronos.At(rig.At("01:00:00")), RemoveAfter: true})
		id := triggerMany(r, 1, chronos.TriggerRequest{})[0]
		r.Must(r.Delete(r.Ctx, "job"))
		_, err := r.Redrive(r.Ctx, id)
		rig.WantError(t, err, chronos.ErrNotFound)
	})
}

func TestRedriveRunsTheFailedItemsOfARetiredJob(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(failBefore("00:10:00"))
		r.Start()
		declare(r, "app", chronos.Job{ID: "job", Handler: "h", TriggerOverlap: chronos.OverlapQueue}, hourly("kept"))
		ids := triggerMany(r, 2, chronos.TriggerRequest{})
		r.MustTrigger("job", chronos.TriggerRequest{At: rig.At("00:20:00")})
		declare(r, "app", hourly("kept"))
		r.AdvanceTo("00:10:00")
		wantRedriven(r, ids[0], "0") // while it retires
		r.AdvanceTo("00:30:00")
		wantJobs(r, "kept:app:1")
		wantRedriven(r, ids[1], "1") // after its removal
		wantJobs(r, "kept:app:1")
	})
}

func TestRetiredJobWithoutHandlerKeepsItsPayloads(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.Start()
		declare(r, "app", chronos.Job{ID: "job", Handler: "h", TriggerOverlap: chronos.OverlapSkip}, hourly("kept"))
		id := triggerMany(r, 1, chronos.TriggerRequest{})[0]
		declare(r, "app", hourly("kept"))
		r.AdvanceTo("00:05:00")
		wantJobs(r, "kept:app:1")
		r.MustHandle(rig.Succeed)
		wantRedriven(r, id, "0")
	})
}

func TestRetiredJobWithoutHandlerKeepsItsOnlyItem(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.Start()
		declare(r, "app", chronos.Job{ID: "job", Handler: "h"}, hourly("kept"))
		triggerMany(r, 1, chronos.TriggerRequest{})
		declare(r, "app", hourly("kept"))
		r.AdvanceTo("00:05:00")
		if why := r.Status().Trouble["job"]; !strings.Contains(why, "no node can run") {
			t.Errorf("the status says %q", why)
		}
		r.MustHandle(rig.Succeed)
		r.AdvanceTo("00:10:00")
		wantInOrder(r, 1)
		wantJobs(r, "kept:app:1")
	})
}

func TestDeclareDoesNotEndAPause(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		declare(r, "app", chronos.Job{ID: "job", Handler: "h"})
		r.Must(r.Pause(r.Ctx, "job", "it charges twice"))
		triggerMany(r, 5, chronos.TriggerRequest{At: rig.At("00:01:00")})
		for range 2 { // each release declares its jobs
			r.StopFor(time.Second)
			r.MustHandle(rig.Succeed)
			r.Start()
			declare(r, "app", chronos.Job{ID: "renamed", Handler: "h"})
			if why := r.Status().Trouble["job"]; !strings.Contains(why, "paused with 5 unfinished") {
				t.Errorf("the status says %q", why)
			}
			time.Sleep(10 * time.Minute)
		}
		wantCalls(r, "paused", 0)
		r.Must(r.Resume(r.Ctx, "job"))
		if trouble := r.Status().Trouble; len(trouble) > 0 {
			t.Errorf("after the resume: %v", trouble)
		}
		r.AdvanceTo("01:00:00")
		wantInOrder(r, 5)
		wantJobs(r, "renamed:app:1")
	})
}

func TestStatusShowsARetiredJobThatNoNodeCanRun(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.Start()
		declare(r, "app", chronos.Job{ID: "job", Handler: "gone"})
		triggerMany(r, 1, chronos.TriggerRequest{At: rig.At("00:01:00")})
		declare(r, "app", chronos.Job{ID: "renamed", Handler: "h"})
		r.AdvanceTo("00:05:00")
		if why := r.Status().Trouble["job"]; !strings.Contains(why, "no node can run") {
			t.Errorf("the status says %q", why)
		}
	})
}

func TestDeleteCountsRemindersThatAreDue(t *testing.T) {
	withEachBacklog(t, nil, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Minute))
		r.Start()
		triggerMany(r, 4, chronos.TriggerRequest{At: rig.At("00:01:00")})
		r.AdvanceTo("00:01:00.5")
		if err := r.Delete(r.Ctx, "job"); !errors.Is(err, chronos.ErrTriggersWaiting) || !strings.Contains(err.Error(), "3 triggers") {
			r.T.Errorf("Delete: %v", err)
		}
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.AdvanceTo("00:05:00")
		rig.WantError(r.T, r.Delete(r.Ctx, "job"), chronos.ErrTriggersWaiting)
		r.Must(r.DeleteWith(r.Ctx, "job", chronos.DeleteOptions{DropTriggers: true}))
		if i := slices.IndexFunc(r.Ledger("job"), func(x chronos.Execution) bool { return !x.Final() }); i >= 0 {
			r.T.Errorf("execution %d has not ended", i)
		}
	})
}

func TestFailedItemsOutlastNewerSuccesses(t *testing.T) {
	upgrade := format4AtFirst(t)
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.Start()
		r.MustPut(chronos.Job{TriggerOverlap: chronos.OverlapQueue, Retention: chronos.Retention{Age: time.Hour, Count: 5}})
		failed := slices.Concat(triggerMany(r, 1, chronos.TriggerRequest{}), triggerMany(r, 1, chronos.TriggerRequest{At: time.Now()}))
		upgrade(r)
		r.MustHandle(failBefore("00:01:00"))
		r.Start()
		failed = slices.Concat(failed, triggerMany(r, 2, chronos.TriggerRequest{}), triggerMany(r, 1, chronos.TriggerRequest{At: time.Now()}))
		r.AdvanceTo("00:01:00")
		triggerMany(r, 40, chronos.TriggerRequest{})
		r.AdvanceTo("00:10:00")
		if n := r.CountRecords("job"); n != len(failed)+5 {
			t.Errorf("%d records, want the failed ones and 5 more", n)
		}
		for _, id := range failed[1:] {
			r.MustExecution(id)
		}
		wantRedriven(r, failed[0], "0")
		r.AdvanceTo("01:20:00")
		if n := r.CountRecords("job"); n != 1 {
			t.Errorf("%d records after the age limit, want the newest success", n)
		}
	})
}

func TestKeysLastWithoutAnAgeLimit(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.Start()
		r.MustPut(chronos.Job{TriggerOverlap: chronos.OverlapQueue, Retention: chronos.Retention{Age: -1, Count: 5}})
		first := r.MustTrigger("job", chronos.TriggerRequest{Key: "order-17"})
		triggerMany(r, 40, chronos.TriggerRequest{})
		r.AdvanceTo("00:10:00")
		if again := r.MustTrigger("job", chronos.TriggerRequest{Key: "order-17"}); again.ID != first.ID || r.CountRecords("job") != 6 {
			t.Errorf("the key made %s after %s; %d records", again.ID, first.ID, r.CountRecords("job"))
		}
	})
}

// A redrive whose earlier successes have left the history continues from the job's newest. But an execution
// that has succeeded in a redrive is the previous success of those that were due after it.
func TestPreviousSuccessOutlastsRetention(t *testing.T) {
	for _, failedFirst := range []bool{true, false} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			previous := map[string]chronos.Success{}
			r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
				previous[x.ID], _ = chronos.PreviousSuccess(ctx)
				if x.Note == "fails once" && x.Attempt == 1 {
					return rig.ErrBoom
				}
				return nil
			})
			r.Start()
			r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute), Retention: chronos.Retention{Count: 2}})
			r.AdvanceTo("00:01:30")
			later := r.MustTrigger("job", chronos.TriggerRequest{At: rig.At("00:40:30")})
			failed := r.MustTrigger("job", chronos.TriggerRequest{Note: "fails once", Payload: []byte("p")})
			canceled := r.MustTrigger("job", chronos.TriggerRequest{At: rig.At("00:01:40"), Payload: []byte("p")})
			r.Must(r.Cancel(r.Ctx, canceled.ID))
			r.AdvanceTo("00:40:40")
			redrives := []chronos.Execution{canceled, failed}
			if failedFirst {
				slices.Reverse(redrives)
			}
			for _, x := range redrives {
				wantRedriven(r, x.ID, "p")
			}
			for _, x := range []chronos.Execution{later, failed, canceled} {
				got := previous[x.ID]
				ok := !got.Start.Before(rig.At("00:40:00"))
				if failedFirst && x.ID == canceled.ID {
					ok = got.ID == failed.ID && got.Start.Equal(rig.At("00:01:30"))
				}
				if !ok {
					t.Errorf("failed first: %t: the trigger for %v continues from %+v", failedFirst, x.At, got)
				}
			}
		})
	}
}
