package chronoshttp

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// scheduleMany gives a schedule to n jobs with the label set=name, and to n groups of the job name.
func (r *rig) scheduleMany(name, schedule string, n int) {
	r.t.Helper()
	r.put(chronos.Job{ID: name})
	for i := range n {
		id := fmt.Sprint(name, "-", i)
		r.put(chronos.Job{ID: id, Schedule: chronos.Cron(schedule), Labels: map[string]string{"set": name}})
		if _, err := r.s.Schedule(r.t.Context(), name, id, chronos.Cron(schedule), nil); err != nil {
			r.t.Fatal(err)
		}
	}
}

func TestListsDescribeASharedScheduleOnce(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		const n = 50
		r.scheduleMany("plain", "@every 24h", n)
		r.scheduleMany("wordy", "CRON_TZ=Europe/Berlin 0 9,12,15 1-7 JAN,JUL MON", n)
		for _, path := range []string{"/jobs?label=set=%s", "/jobs/%s:schedules"} {
			plain, wordy := r.allocations(fmt.Sprintf(path, "plain")), r.allocations(fmt.Sprintf(path, "wordy"))
			if wordy-plain > 10*n {
				t.Errorf("%s allocates %v times for a plain schedule, and %v times for a wordy one", path, plain, wordy)
			}
		}
	})
}

func TestListsDescribeEachChoiceOfH(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.scheduleMany("hashed", "H H * * *", 5)
		for _, shown := range decode[apijson.Jobs](r.get(base + "/jobs")).Items {
			j, err := r.s.Get(t.Context(), shown.ID)
			equal(t, "error", err, nil)
			equal(t, shown.ID, shown.InWords, j.Schedule.Describe())
		}
		for _, shown := range decode[apijson.GroupSchedules](r.get(base + "/jobs/hashed:schedules")).Items {
			g, err := r.s.ScheduleOf(t.Context(), "hashed", shown.Group)
			equal(t, "error", err, nil)
			equal(t, shown.Group, shown.InWords, g.Schedule.Describe())
		}
	})
}
