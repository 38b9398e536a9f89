package operation

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

const (
	pageBytes = 60_000
	// manyPages take more than the limit of a small room.
	manyPages = 70
)

var attemptLog = slog.New(chronos.NewLogHandler(io.Discard, func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, nil) }))

// fetchPage has a large output and a log. It fails if its item has a note.
func fetchPage(ctx context.Context, x chronos.Execution) error {
	attemptLog.InfoContext(ctx, "fetched")
	chronos.SetOutput(ctx, largeItem().Payload[:pageBytes])
	if x.Note != "" {
		return rig.ErrBoom
	}
	return nil
}

func findingsOf(t *testing.T, s *chronos.Scheduler) []chronos.Finding {
	t.Helper()
	found, err := s.Findings(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// findingWith returns the zero Finding if there is none with the code.
func findingWith(t *testing.T, s *chronos.Scheduler, code chronos.FindingCode) chronos.Finding {
	t.Helper()
	for _, f := range findingsOf(t, s) {
		if f.Code == code {
			return f
		}
	}
	return chronos.Finding{}
}

// withPages runs a test in a small room, with a running scheduler whose handler "h" is fetchPage.
func withPages(t *testing.T, options chronos.Options, test func(r *rig.Node)) {
	t.Parallel()
	smallDisks(t, func(string) int64 { return smallRoom })
	rig.OnDisk(t, options, func(r *rig.Node) {
		r.MustHandle(fetchPage)
		r.Start()
		test(r)
	})
}

// runItems runs one item every two seconds, and returns the first error.
func runItems(r *rig.Node, job string, count int, req chronos.TriggerRequest) error {
	for range count {
		if _, err := r.Trigger(r.Ctx, job, req); err != nil {
			return err
		}
		time.Sleep(2 * time.Second)
	}
	return nil
}

func TestOldestOutputsOfTheLargestJobGoFirst(t *testing.T) {
	var log rig.SafeBuffer
	withPages(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "small"})
		r.Must(runItems(r, "small", 3, chronos.TriggerRequest{}))
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Second)})
		time.Sleep(2*manyPages*time.Second + time.Millisecond)
		runs := slices.DeleteFunc(r.Ledger("job"), func(x chronos.Execution) bool { return x.Status != chronos.StatusSucceeded })
		if len(runs) != 2*manyPages {
			r.T.Fatalf("%d runs have succeeded", len(runs))
		}
		shed := slices.IndexFunc(runs, func(x chronos.Execution) bool { return !x.OutputTruncated })
		if kept := (len(runs) - shed) * pageBytes; kept < smallRoom/6 || kept > smallRoom/4 {
			r.T.Errorf("%d bytes of outputs are kept", kept)
		}
		for i, x := range append(runs, r.Ledger("small")...) {
			logs, err := r.Logs(r.Ctx, x.ID)
			if isKept := i >= shed; err != nil || (len(logs) > 0) != isKept || (len(x.Output) > 0) != isKept {
				r.T.Errorf("run %d has %d bytes and %d logs; %v", i, len(x.Output), len(logs), err)
			}
		}
		if found := findingsOf(r.T, r.Scheduler); len(found) > 0 || strings.Count(log.String(), `room on the disk" job=job`) != 1 {
			r.T.Errorf("%v\n%s", found, log.String())
		}
	})
}

func TestHistoryThatIsNeededStays(t *testing.T) {
	for name, c := range map[string]struct {
		options chronos.Options
		job     chronos.Job
		item    chronos.TriggerRequest
	}{
		"the job's count":     {job: chronos.Job{Retention: chronos.Retention{Count: 1000}}},
		"the job's age":       {job: chronos.Job{Retention: chronos.Retention{Age: time.Hour}}},
		"the program's count": {options: chronos.Options{Retention: chronos.Retention{Count: 1000}}},
		"the program's age":   {options: chronos.Options{Retention: chronos.Retention{Age: -1}}},
		"failures":            {item: chronos.TriggerRequest{Note: "fail"}},
	} {
		t.Run(name, func(t *testing.T) {
			withPages(t, c.options, func(r *rig.Node) {
				r.MustPut(c.job)
				first := r.MustTrigger("job", c.item)
				time.Sleep(time.Minute)
				rig.WantError(r.T, runItems(r, "job", manyPages, c.item), chronos.ErrDiskFull)
				if x := r.MustExecution(first.ID); len(x.Output) != pageBytes || !r.Status().DiskFull {
					r.T.Errorf("the first output has %d bytes; warnings: %v", len(x.Output), r.Status().Warnings)
				}
			})
		})
	}
}

func TestResultsStayForThoseWhoNeedThem(t *testing.T) {
	withPages(t, chronos.Options{}, func(r *rig.Node) {
		var previous, parents atomic.Int64
		r.MustHandleAs("resume", func(ctx context.Context, x chronos.Execution) error {
			if x.Note == "" {
				return fetchPage(ctx, x)
			}
			if x.Attempt == 1 {
				return chronos.RetryAfter(5*time.Minute, nil)
			}
			if s, _ := chronos.PreviousSuccess(ctx); s.Due.Before(x.Due) {
				previous.Store(int64(len(s.Output)))
			}
			return nil
		})
		r.MustPut(chronos.Job{ID: "follower", Handler: "later", Follow: chronos.Follow{Job: "job"}})
		r.MustPut(chronos.Job{Handler: "resume"})
		followed := r.MustTrigger("job", chronos.TriggerRequest{})
		time.Sleep(time.Second)
		r.MustPut(chronos.Job{ID: "follower", Handler: "later", Follow: chronos.Follow{Job: "another"}})
		awaited := r.MustTrigger("job", chronos.TriggerRequest{Key: chronos.TemporaryKeyPrefix + "1"})
		time.Sleep(time.Second)
		r.Must(runItems(r, "job", 1, chronos.TriggerRequest{Group: "retried"}))
		r.MustTrigger("job", chronos.TriggerRequest{Group: "retried", Note: "waits"})
		r.Must(runItems(r, "job", manyPages, chronos.TriggerRequest{}))
		r.MustHandleAs("later", func(ctx context.Context, _ chronos.Execution) error {
			for p := range chronos.Parents(ctx) {
				parents.Store(int64(len(p.Output)))
			}
			return nil
		})
		time.Sleep(3 * time.Minute)
		x, err := r.Wait(r.Ctx, awaited.ID)
		if len(x.Output) != pageBytes || previous.Load() != pageBytes || parents.Load() != pageBytes || !r.MustExecution(followed.ID).OutputTruncated {
			r.T.Errorf("Wait gets %d bytes (%v), the retry %d, the follower %d", len(x.Output), err, previous.Load(), parents.Load())
		}
	})
}

// A redrive continues from the success before its failure. If that was dismissed, the newest success stands in.
func TestShedOutputIsNoPreviousSuccess(t *testing.T) {
	withPages(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		failAfterSuccess := func() chronos.Execution {
			r.Must(runItems(r, "job", 1, chronos.TriggerRequest{}))
			defer time.Sleep(time.Second)
			return r.MustTrigger("job", chronos.TriggerRequest{Note: "fail"})
		}
		dismissed := failAfterSuccess()
		r.Must(errorOf(r.DismissAll(r.Ctx, chronos.Query{Job: "job"})))
		failed := failAfterSuccess()
		r.Must(runItems(r, "job", manyPages, chronos.TriggerRequest{}))
		got := make(chan chronos.Success, 1)
		r.MustHandleAs("resume", func(ctx context.Context, _ chronos.Execution) error {
			s, _ := chronos.PreviousSuccess(ctx)
			got <- s
			return nil
		})
		r.MustPut(chronos.Job{Handler: "resume", Parallel: 1})
		for _, x := range []chronos.Execution{failed, dismissed} {
			r.Must(errorOf(r.Redrive(r.Ctx, x.ID)))
			if s := <-got; len(s.Output) != pageBytes || s.Due.Before(x.Due) != (x.ID == failed.ID) {
				r.T.Errorf("the run of %v continues from %v with %d bytes", x.Due, s.Due, len(s.Output))
			}
		}
	})
}

func TestBurstOfOutputsIsNotRefused(t *testing.T) {
	withPages(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Parallel: 1})
		for range smallRoom / pageBytes {
			x, err := r.Wait(r.Ctx, r.MustTrigger("job", chronos.TriggerRequest{}).ID)
			if err != nil || len(x.Output) != pageBytes {
				r.T.Fatalf("%d bytes; %v", len(x.Output), err)
			}
			time.Sleep(time.Millisecond)
		}
	})
}

func TestKeysOutliveTheirRecords(t *testing.T) {
	var backup bytes.Buffer
	item := func(i int) chronos.TriggerRequest {
		return chronos.TriggerRequest{Key: fmt.Sprintf("%0200d", i), Group: fmt.Sprint("g", i), Note: strings.Repeat("n", 1000)}
	}
	withPages(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandleAs("ok", func(ctx context.Context, _ chronos.Execution) error {
			chronos.SetOutput(ctx, []byte("sent"))
			return nil
		})
		r.MustPut(chronos.Job{Handler: "ok"})
		first, err := r.Wait(r.Ctx, r.MustTrigger("job", item(0)).ID)
		r.Must(err)
		for batch := range 16 {
			time.Sleep(30 * time.Second)
			var items []chronos.TriggerRequest
			for i := range 100 {
				items = append(items, item(1+100*batch+i))
			}
			r.Must(errorOf(r.TriggerAll(r.Ctx, "job", items)))
		}
		time.Sleep(2 * time.Minute)
		rig.WantError(r.T, errorOf(r.Execution(r.Ctx, first.ID)), chronos.ErrNotFound)
		upTo, err := r.PrunedUpTo(r.Ctx, chronos.Query{Job: "job"})
		later := slices.DeleteFunc(r.Ledger("job"), func(x chronos.Execution) bool { return !x.EndedAt.After(upTo) })
		if want := 1600 - 100*int(upTo.Sub(first.EndedAt)/(30*time.Second)); err != nil || len(later) != want || len(later[want-1].Output) == 0 {
			r.T.Errorf("%d records after %v, want %d; %v", len(later), upTo, want, err)
		}
		r.Must(r.Backup(r.Ctx, &backup))

		r.MustPut(chronos.Job{Handler: "absent", Parallel: 1})
		fillWithItems(r.Ctx, r.T, r.Scheduler)
		again := r.MustTrigger("job", item(0))
		x, err := r.Wait(r.Ctx, again.ID)
		if !again.Duplicate || !again.OutputTruncated || x.ID != first.ID || x.Status != chronos.StatusSucceeded || !x.OutputTruncated || !x.EndedAt.Equal(first.EndedAt) {
			r.T.Errorf("the repeat gets %+v, and Wait %+v; %v", again, x, err)
		}
	})
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		time.Sleep(time.Hour)
		r.Must(r.Restore(r.Ctx, &backup))
		r.Must(errorOf(r.Erase(r.Ctx, "g0")))
		if erased, other := r.MustTrigger("job", item(0)), r.MustTrigger("job", item(1)); erased.Duplicate || !other.Duplicate {
			r.T.Errorf("after a restore, the erased key is known: %v; another: %v", erased.Duplicate, other.Duplicate)
		}
	})
}

func TestRepairEndsTheWarningBeforeTheRefusal(t *testing.T) {
	for repair, c := range map[string]struct {
		job    chronos.Job
		note   string
		paused bool
		do     func(*rig.Node) error
	}{
		"chronos resume job": {job: chronos.Job{Parallel: 1, Handler: "ok"}, paused: true, do: func(r *rig.Node) error { return r.Resume(r.Ctx, "job") }},
		"chronos why job":    {job: chronos.Job{Parallel: 1, Handler: "later"}, do: func(r *rig.Node) error { return r.Handle("later", rig.Succeed) }},
		"chronos redrive job --all": {note: "fail", do: func(r *rig.Node) error {
			r.MustPut(chronos.Job{Handler: "ok"})
			return errorOf(r.RedriveAll(r.Ctx, chronos.Query{Job: "job"}))
		}},
		"shorten its Retention.Age": {job: chronos.Job{Retention: chronos.Retention{Age: time.Hour}}, do: func(r *rig.Node) error {
			return errorOf(r.Put(r.Ctx, chronos.Job{ID: "job", Handler: "h", Retention: chronos.Retention{Age: time.Second}}))
		}},
	} {
		t.Run(repair, func(t *testing.T) {
			withPages(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandleAs("ok", rig.Succeed)
				r.MustPut(chronos.Job{ID: "successes"})
				r.Must(runItems(r, "successes", manyPages/2, chronos.TriggerRequest{}))
				r.MustPut(c.job)
				if c.paused {
					r.Must(r.Pause(r.Ctx, "job", ""))
				}
				var f chronos.Finding
				for f.Code == "" {
					r.Must(runItems(r, "job", 1, chronos.TriggerRequest{Payload: largeItem().Payload, Note: c.note}))
					f = findingWith(r.T, r.Scheduler, "room-low")
				}
				if f.Subject.Job != "job" || !strings.HasPrefix(f.Text, "The state has 7") || !strings.Contains(f.Repair, repair) {
					r.T.Errorf("%+v", f)
				}
				r.Must(c.do(r))
				time.Sleep(3 * time.Minute)
				if f := findingWith(r.T, r.Scheduler, "room-low"); f.Code != "" {
					r.T.Errorf("after the repair: %s", f.Text)
				}
			})
		})
	}
}

func TestSchedulesRunBesideAStateAboveItsLimit(t *testing.T) {
	onSmallDisk(t, func(r *rig.Node, _ *atomic.Int64) {
		r.MustHandle(fetchPage)
		r.MustHandleAs("fail", rig.Fail)
		r.MustPut(chronos.Job{ID: "pages", Schedule: chronos.Every(time.Second)})
		r.MustPut(chronos.Job{ID: "fails", Handler: "fail", Schedule: chronos.Every(time.Second)})
		growBeyondLimits(r, 50)
		r.Start()
		time.Sleep(20 * time.Second)
		if n := len(r.Calls()); n < 2*20 {
			r.T.Errorf("%d runs; %v", n, r.Status().Warnings)
		}
	})
}

func TestClusterShedsByTheRoomOfItsMajority(t *testing.T) {
	for name, crowded := range map[string]string{"one disk": "a", "two disks": "ab"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sharedDisks(t, func(node string) int64 {
				if strings.Contains(crowded, node) {
					return smallRoom
				}
				return 1 << 40
			})
			rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
				c.MustPut(chronos.Job{ID: "job", Handler: "page", Parallel: 1})
				s := c.Nodes["a"]
				err := s.Handle("page", fetchPage)
				var first chronos.Execution
				for i := 0; i < manyPages+10 && err == nil; i++ {
					var x chronos.Execution
					if x, err = s.Trigger(t.Context(), "job", chronos.TriggerRequest{}); i == 0 {
						first = x
					}
					time.Sleep(100 * time.Millisecond)
				}
				time.Sleep(2 * time.Second)
				if x, _ := s.Execution(t.Context(), first.ID); err != nil || x.OutputTruncated != (crowded == "ab") {
					t.Errorf("the first output has %d bytes; %v", len(x.Output), err)
				}
			})
		})
	}
}

func TestCallDoesNotWaitForHistoryThatCannotBeShed(t *testing.T) {
	onSmallDisk(t, func(r *rig.Node, room *atomic.Int64) {
		r.MustHandle(fetchPage)
		r.MustPut(chronos.Job{ID: "pages"})
		r.Start()
		r.Must(runItems(r, "pages", manyPages/2, chronos.TriggerRequest{}))
		room.Store(manyPages / 4 * pageBytes) // another program fills the volume
		time.Sleep(2 * time.Minute)
		began := time.Now()
		rig.WantError(r.T, runItems(r, "pages", 1, chronos.TriggerRequest{}), chronos.ErrDiskFull)
		if waited := time.Since(began); waited > time.Second {
			r.T.Errorf("Trigger has waited for %v", waited)
		}
		room.Store(smallRoom)
		time.Sleep(2 * time.Second)
		r.MustTrigger("pages", chronos.TriggerRequest{})
	})
}
