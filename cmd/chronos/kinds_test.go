package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// shop is a scheduler with a poisoned booking, which has blocked 400 others for 37 minutes.
type shop struct {
	*terminal
	r        *rig.Node
	poisoned string
}

func inShop(t *testing.T, before func(r *rig.Node), test func(s *shop)) {
	t.Helper()
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		r.MustHandleAs("book", func(_ context.Context, x chronos.Execution) error {
			if x.Key == "poisoned" {
				return errors.New("room 0 does not exist")
			}
			return nil
		})
		r.MustPut(chronos.Job{ID: "bookings", Handler: "book", Retry: chronos.Retry{MaxAttempts: 100, Initial: 10 * time.Minute, NoJitter: true}})
		r.Start()
		if before != nil {
			before(r)
		}
		s := &shop{terminalOf(r.T, r.Scheduler), r, r.MustTrigger("bookings", chronos.TriggerRequest{Group: "hotel-17", Key: "poisoned"}).ID}
		enqueue(r, "bookings", 400, chronos.TriggerRequest{Group: "hotel-17"})
		time.Sleep(37 * time.Minute)
		test(s)
	})
}

func enqueue(r *rig.Node, job string, n int, like chronos.TriggerRequest) {
	r.T.Helper()
	all := make([]chronos.TriggerRequest, n)
	for i := range all {
		all[i] = like
	}
	_, err := r.TriggerAll(r.Ctx, job, all)
	r.Must(err)
}

// exportsOfLastWeek runs ten exports of five seconds, and lets two days pass. Later ones take 20.
func exportsOfLastWeek(r *rig.Node) {
	slowFrom := time.Now().Add(time.Hour)
	r.MustHandleAs("export", func(context.Context, chronos.Execution) error {
		if time.Sleep(5 * time.Second); time.Now().After(slowFrom) {
			time.Sleep(15 * time.Second)
		}
		return nil
	})
	r.MustPut(chronos.Job{ID: "exports", Handler: "export"})
	enqueue(r, "exports", 10, chronos.TriggerRequest{Group: "hotel-3"})
	time.Sleep(48 * time.Hour)
}

func TestStuckTranscript(t *testing.T) {
	page := readTranscript(t, "## A queue is stuck")
	inShop(t, exportsOfLastWeek, func(s *shop) {
		enqueue(s.r, "bookings", 12, chronos.TriggerRequest{Group: "hotel-5", At: time.Now().Add(time.Hour)})
		enqueue(s.r, "exports", 40, chronos.TriggerRequest{Group: "hotel-3"})
		time.Sleep(3*time.Minute + time.Second)
		var got strings.Builder
		for line := range strings.Lines(page.text) {
			if args, typed := strings.CutPrefix(line, "$ chronos "); typed {
				got.WriteString(line + s.want(exitDone, strings.Fields(args)...))
			}
		}
		asShown := strings.NewReplacer("2000-01-", "2027-03-", s.poisoned, "bookings:0d5c2e6f0b1f8000-7k2m")
		page.compare(s.t, asShown.Replace(got.String()))
		s.withoutFindings().says(exitDone, "why bookings", "400 runs are waiting, the oldest for 40m", "last in attempt 3", "Or let them go on without it")
		golden(s.t, "why_blocked.txt", asShown.Replace(s.want(exitDone, "why", "bookings")))
	})
}

// The command that status and why print is the repair.
func TestPoisonedItem(t *testing.T) {
	inShop(t, nil, func(s *shop) {
		behind := s.r.MustTrigger("bookings", chronos.TriggerRequest{Group: "hotel-17"}).ID
		s.says(exitDone, "status", "error: room 0 does not exist", "chronos retry "+s.poisoned, "chronos cancel "+s.poisoned, "!for capacity")
		s.says(exitDone, "status --json", `"code":"blocked"`, `"execution":"`+s.poisoned)
		for _, line := range []string{"why bookings", "why " + behind} {
			s.withoutFindings().says(exitDone, line, `group "hotel-17" of bookings, 401 runs are waiting, the oldest for 37m`, "attempt 3: room 0 does not exist",
				"chronos retry "+s.poisoned, "chronos cancel "+s.poisoned, "!for capacity", "!Nothing needs attention")
			s.says(exitDone, line+" --json", `"code":"blocked"`, `"execution":"`+s.poisoned)
		}
		s.says(exitDone, "cancel "+s.poisoned)
		time.Sleep(time.Minute)
		s.says(exitDone, "status", "Nothing needs attention", "401 succeeded", "!hotel-17")
	})
}

func TestStoppedTenantNeedsNoRepair(t *testing.T) {
	inShop(t, nil, func(s *shop) {
		s.says(exitDone, "pause bookings --group hotel-17")
		s.says(exitDone, "status", "hotel-17 400 37m the end of a pause", "!chronos cancel", "!for capacity")
		s.says(exitDone, "why bookings", "chronos resume bookings --group hotel-17", "!chronos cancel")
	})
}

func TestPausedGroupsHideNoBlockedOne(t *testing.T) {
	inShop(t, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "disputed", Handler: "book"})
		r.Must(r.Pause(r.Ctx, "disputed", ""))
		for i := range linesRead {
			enqueue(r, "disputed", 3, chronos.TriggerRequest{Group: fmt.Sprint(i)})
		}
		time.Sleep(time.Minute)
	}, func(s *shop) {
		_, err := s.r.CancelAll(s.r.Ctx, chronos.Query{Job: "bookings", Stage: chronos.StageWaiting, Limit: 399}) // it is not among the largest either
		s.r.Must(err)
		s.says(exitDone, "status", "chronos cancel "+s.poisoned)
	})
}

func TestFailureThatPausesItsGroup(t *testing.T) {
	inBank(t, chronos.Job{PauseGroupOnFailure: true}, func(_ *testing.T, b *bank) {
		id := b.book(chronos.TriggerRequest{Group: "ann"}, "one", "two", "three")
		b.says(exitDone, "status", "2 items waiting", "error: the bank is down", "chronos redrive "+id)
		b.says(exitDone, "why book", "2 items waiting", "chronos redrive "+id, "!Until then", "!behind one")
		b.withoutFindings().says(exitDone, "why book", "Until then, 2 runs are waiting", "!behind one")
	})
}

func TestGroupBehindAHandlerThatHangs(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		w := terminalOf(r.T, r.Scheduler)
		r.MustHandle(rig.Busy(time.Hour))
		r.MustPut(chronos.Job{TriggerOverlap: chronos.OverlapQueue})
		r.Start()
		first := r.MustTrigger("job", chronos.TriggerRequest{}).ID
		r.MustTrigger("job", chronos.TriggerRequest{})
		time.Sleep(4 * time.Minute)
		w.says(exitDone, "status", "a run on node local", "Nothing needs attention")
		time.Sleep(2 * time.Minute)
		w.says(exitDone, "status", "group-behind", "chronos why "+first)
	})
}

func TestLastDayOutlastsRetention(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		w := terminalOf(r.T, r.Scheduler)
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute), Retention: chronos.Retention{Count: 5, Age: -1}})
		r.Start()
		time.Sleep(3*time.Hour + time.Second)
		var o overview
		if err := json.Unmarshal([]byte(w.want(exitDone, "status", "--json")), &o); err != nil || o.Runs.Succeeded.Count >= 180 || o.Kinds == nil {
			r.T.Fatalf("retention has left %d runs; kinds: %s (%v)", o.Runs.Succeeded.Count, o.Kinds, err)
		}
		w.says(exitDone, "status", "180 succeeded")
	})
}

func TestManyKinds(t *testing.T) {
	inShop(t, nil, func(s *shop) {
		for i := range kindsShown + 1 {
			s.r.MustPut(chronos.Job{ID: fmt.Sprint("job-", i), Handler: fmt.Sprintf("a-%02d\u202e", i)})
		}
		s.says(exitDone, "status", "ENDS TAKES FINDING book 400 37m stalls 0ms blocked", "and 2 other handlers: chronos kinds", "!a-10")
		s.says(exitDone, "kinds", `a-10\u202e`, "!other handlers")
		s.says(exitDone, "kinds --json", `{"items":[{"name":"a-00\u202e"`)
	})
}

func TestSelectByKind(t *testing.T) {
	inShop(t, nil, func(s *shop) {
		s.r.MustHandleAs("mail", rig.Fail)
		for _, id := range []string{"digest-1", "digest-2"} {
			s.r.MustPut(chronos.Job{ID: id, Handler: "mail"})
			s.r.MustTrigger(id, chronos.TriggerRequest{})
		}
		time.Sleep(time.Second)
		s.says(exitDone, "jobs --kind mail", "digest-1", "digest-2", "!bookings")
		s.says(exitDone, "runs --kind mail", "digest-1", "digest-2", "!bookings")
		s.says(exitDone, "retry --all --kind mail", "no waiting retry matches --kind mail")
		s.says(exitDone, "cancel --all --kind mail", "no unfinished run matches --kind mail")
		s.says(exitDone, "cancel bookings --all --group hotel-17 --kind mail", "no unfinished run")
		s.says(exitDone, "redrive --all --kind book", "no run matches")
		s.says(exitDone, "redrive --all --kind mail", "2 runs are redriven")
		s.says(exitDone, "cancel --all --kind book", "401 runs are canceled")
		s.says(exitUsage, "cancel bookings --kind book", "needs --all")
		for _, line := range []string{"jobs --kind=", "cancel bookings --all --kind="} {
			s.says(exitUsage, line, "--kind is empty")
		}
	})
}

// commandsWithKinds must fail where there are no kinds, and must not select all or nothing instead.
var commandsWithKinds = []string{
	"kinds", "jobs --kind book", "jobs --unfinished --kind book", "runs --kind book", "runs --kind book --json",
	"cancel --all --kind book", "retry --all --kind book", "redrive --all --kind book",
}

func TestKindsThatAreStillBeingCounted(t *testing.T) {
	inShop(t, nil, func(s *shop) {
		server := s.transport
		s.transport = roundTripper(func(r *http.Request) (*http.Response, error) {
			query := r.URL.Query()
			asksForKind := query.Has("kind") && !query.Has("unfinished") // with a second filter, no job matches
			if !asksForKind && !strings.HasSuffix(r.URL.Path, "/kinds") {
				return server.RoundTrip(r)
			}
			return refusal(http.StatusConflict, "conflict", "the jobs are still being counted"), nil
		})
		for _, line := range commandsWithKinds {
			s.says(exitFailed, line, "still being counted")
		}
		s.says(exitDone, "status", "400 waiting", "not counted yet")
	})
}

func TestRoundedNumbers(t *testing.T) {
	got := fmt.Sprintln(roughly(9_999), roughly(999_999), roughly(1_250_000), roughly(12_000_000), percent(0, 5), percent(1, 1000), percent(999, 1000), percent(5, 5))
	if want := "9999 999k 1.2M 12M 0% <1% 99% 100%\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
