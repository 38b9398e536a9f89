package browsertest

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos"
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
	b.has("#group-schedule", "At 09:00")
	b.button("Remove schedule " + odd)
	b.confirm()

	b.visit("week")
	b.has("main", "70 due times")
	b.visit("jobs/book")
	b.button("Delete book")
	b.has("dialog", "Also drop 10 group schedules for good")
}
