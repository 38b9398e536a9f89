package browsertest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

func TestSchedulesOfGroups(t *testing.T) {
	const odd = "<b>../x+100%</b>"
	b := newBrowser(t)
	s, _ := newBank(t, chronos.Job{})
	all := []chronos.GroupSchedule[[]byte]{{Group: odd, Schedule: chronos.Cron("0 9 * * MON")}}
	for n := range 10 {
		all = append(all, chronos.GroupSchedule[[]byte]{Group: fmt.Sprint("tenant-", n), Schedule: chronos.Cron("0 8 * * *")})
	}
	_, err := s.ScheduleAll(t.Context(), "book", all)
	s.must(err)
	s.trigger("book", chronos.TriggerRequest{Group: odd})
	b.open(s.base, "jobs/book")
	b.has(".head", "11 group schedules")
	b.has("#schedules", "failed")
	b.inspect("schedules", 1300)
	b.button("Next schedules")
	b.has("#schedules", "tenant-9")
	b.set("#scheduled-group", odd)
	b.has("#schedules", odd)
	b.click("#schedules a.group")
	b.has(".group-schedule", "At 09:00")
	b.button("Remove schedule " + odd)
	b.confirm()

	b.visit("week")
	b.has("main", "70 due times")
	b.visit("jobs/book")
	b.button("Delete book")
	b.has("dialog", "Also drop 10 group schedules for good")
}

func TestHelpACustomer(t *testing.T) {
	const ann = "<b>ann</b>"
	const old = "CRON_TZ=Asia/Tokyo 0 9 1 1 *; jitter=5s"
	b := newBrowser(t)
	s, _ := newBank(t, chronos.Job{})
	s.must(s.Handle("echo", func(_ context.Context, x chronos.Execution) error { return fmt.Errorf("got %s", x.Payload) }))
	_, err := s.Put(t.Context(), chronos.Job{ID: "digest", Handler: "echo"})
	s.must(err)
	_, err = s.Schedule(t.Context(), "digest", ann, chronos.Cron(old), []byte("news"))
	s.must(err)
	b.open(s.base, "jobs?q=ann")
	b.has("#results", ann)
	b.click("#results a")
	b.has(".group-schedule", "At 09:00")
	b.inspect("customer", 800)

	b.button("Edit schedule of " + ann)
	b.has("#schedule-preview", "At 09:00")
	b.set("#reschedule [name=schedule]", "30 10 1 1 *")
	for _, text := range []string{"At 10:30", "Asia/Tokyo", "drops jitter=5s"} {
		b.has("#schedule-preview", text)
	}
	b.inspect("customer-edit", 800)
	b.click("#reschedule [type=submit]")
	b.has(".group-schedule", "At 10:30")
	b.has(".group-schedule", "Asia/Tokyo")
	b.button("Add an extra run for " + ann)
	b.confirm()
	b.has("#runs", "got news")

	_, err = s.Schedule(t.Context(), "book", ann, chronos.Cron(old), nil)
	s.must(err)
	b.visit("changes")
	b.has("#changelist", old)
	b.click("#changelist a[data-key^=group]")
	b.has("[data-job=book] .group-schedule", "At 09:00")
	b.has("[data-job=digest] .group-schedule", "At 10:30")
}

func TestCustomerPaysAndLeaves(t *testing.T) {
	b := newBrowser(t)
	rig.StoreOldFormat(t, 9) // whose pauses skip bills
	st := newStage(t)
	play := st.start(t)
	play(func(s *troubles.Service) {
		s.MustHandle(func(context.Context, chronos.Execution) error {
			if len(s.Calls()) <= 1 {
				return rig.ErrBoom
			}
			return nil
		})
		s.MustPut(chronos.Job{ID: "bill", Handler: "h", Misfire: chronos.MisfireAll})
		s.Pass(time.Second)
		_, err := s.Schedule(s.Ctx, "bill", "ann", chronos.Cron("* * * * *; until=2050-01-01; except=2049-12-24"), nil)
		s.Must(err)
		s.Pass(time.Minute)
		s.Must(s.Pause(s.Ctx, "bill", ""))
		s.Pass(2 * time.Minute)
		s.Must(s.Resume(s.Ctx, "bill"))
	})
	b.open(st.base, "groups/ann")
	b.has(".group-owed", "2 due times that never ran and 1 failed execution")
	b.has("#group-jobs button:first-child", "Run failed and missed work")
	b.lacks("main", "Run now")
	b.inspect("customer-owes", 800)
	b.button("Add an extra run for ann")
	b.has("dialog", "does not settle")
	b.click("dialog button[type=button]")
	b.dialogClosed()
	b.button("Run failed and missed work of ann")
	b.confirm()
	b.has("#toasts", "Started 3 executions")
	b.lacks("#group-jobs", "Not done yet")

	b.button("Edit schedule of ann")
	b.has("#schedule-preview", "keeps")
	b.set("#reschedule [name=schedule]", "0 9 1 * *")
	b.has("#schedule-preview", "keeps until=2050-01-01; except=2049-12-24")
	b.click("#reschedule [name=except]")
	b.has("#schedule-preview", "drops except")
	b.inspect("customer-drop", 800)
	b.click("#reschedule [type=submit]")
	b.has(".group-schedule", "At 09:00")
	b.has(".group-schedule", "2050")
	b.lacks(".group-schedule", "2049")

	b.button("Pause group ann")
	b.confirm()
	b.has("#group-jobs", "Paused by ann")
	b.button("End in this job the group ann")
	b.has("dialog", "What the program does about an earlier failure goes on")
	b.has("dialog", "customer who leaves")
	b.inspect("customer-end", 800)
	b.confirm()
	b.lacks("#group-jobs", "Its schedule")
	b.lacks("#group-jobs", "Paused by ann")
}
