package clock

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// moveZone gives the zone Test/Moving another offset from UTC, as an update of
// the machine's time-zone data does.
func moveZone(t *testing.T, offset time.Duration) {
	t.Helper()
	var b bytes.Buffer
	b.WriteString("TZif")
	b.Write(make([]byte, 16))
	for _, v := range []any{[6]int32{4: 1, 5: 4}, int32(offset.Seconds()), [2]byte{}, []byte("MOV\x00")} {
		if err := binary.Write(&b, binary.BigEndian, v); err != nil {
			t.Fatal(err)
		}
	}
	dir := filepath.Join(os.Getenv("ZONEINFO"), "Test")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "Moving"), b.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}

// A new version of the time-zone data moves the next instants, whether the
// process was down or running when it came, and fires nothing in retrospect.
func TestTimeZoneDataChanges(t *testing.T) {
	if testing.Short() {
		t.Skip("long, and its scheduler is under the race detector in other tests, too")
	}
	const hour = time.Hour
	for i, tc := range []struct {
		name   string
		when   string // the data changes
		offset time.Duration
		want   string
	}{
		{"not at all", "03:00:00", hour, "01:00:00 succeeded, 05:00:00 succeeded"},
		{"earlier", "01:30:00", 2 * hour, "01:00:00 succeeded, 04:00:00 succeeded"},
		{"later", "01:30:00", 0, "01:00:00 succeeded, 02:00:00 succeeded, 06:00:00 succeeded"},
		{"earlier, after what would have been", "04:30:00", 2 * hour, "01:00:00 succeeded, 04:00:00 missed(zone)"},
		{"later, shortly before", "04:45:00", 0, "01:00:00 succeeded, 02:00:00 missed(zone), 06:00:00 succeeded"},
		{"later, shortly after: once more", "05:15:00", 0, "01:00:00 succeeded, 05:00:00 succeeded, 06:00:00 succeeded"},
	} {
		for _, running := range testlong.Size([]bool{i%2 == 1}, []bool{true, false}) {
			t.Run(tc.name+map[bool]string{true: ", running", false: ", down"}[running], func(t *testing.T) {
				moveZone(t, hour)
				rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
					r.MustHandle(rig.Succeed)
					r.MustPut(chronos.Job{Schedule: chronos.Cron("0 2,6 * * *").In(rig.Zone("Test/Moving"))})
					r.MustPut(chronos.Job{ID: "other", Schedule: chronos.Cron("0 2,6 * * *").In(rig.Zone("Europe/Berlin"))})
					r.Start()
					r.AdvanceTo(tc.when)
					if running {
						moveZone(t, tc.offset)
					} else {
						r.Stop()
						moveZone(t, tc.offset)
						time.Sleep(10 * time.Second)
						r.Open()
						r.MustHandle(rig.Succeed)
						r.Start()
					}
					r.AdvanceTo("07:00:00")
					if got := strings.Join(r.LedgerText("job"), ", "); got != tc.want {
						t.Errorf("got %s, want %s", got, tc.want)
					}
					if n := len(r.Ledger("other")); n != 2 {
						t.Errorf("the other job has %d rows", n)
					}
				})
			})
		}
	}
}

// Put goes by the same data as the planner, whatever a value was compiled with
// before, and whether or not the planner has seen the change yet.
func TestTimeZoneDataAndPut(t *testing.T) {
	moveZone(t, time.Hour)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		sched := chronos.Cron("0 2,6 * * *").In(rig.Zone("Test/Moving"))
		r.MustPut(chronos.Job{Schedule: sched})
		r.Start()
		r.AdvanceTo("03:00:00")
		moveZone(t, 2*time.Hour)
		r.AdvanceTo("03:10:00")
		r.MustPut(chronos.Job{Schedule: sched, Description: "edited"}) // compiled with the old data
		r.AdvanceTo("07:00:00")
		r.WantLedger("01:00:00 succeeded", "04:00:00 succeeded")
	})
	moveZone(t, time.Hour)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{ID: "other", Schedule: chronos.Cron("0 2,6 * * *").In(rig.Zone("Test/Moving"))})
		r.Start()
		r.AdvanceTo("03:59:10")
		moveZone(t, 2*time.Hour)
		sched := chronos.Cron("30,45 59 5 * * *").In(rig.Zone("Test/Moving")) // by the new data in 20 seconds
		r.MustPut(chronos.Job{Schedule: sched})
		r.AdvanceTo("07:00:00")
		rows := 0
		for _, x := range r.Ledger("job") {
			rows += x.Count
		}
		if rows != 2 {
			t.Errorf("%d instants are accounted for, of two: %v", rows, r.LedgerText("job"))
		}
	})
}

// What was due by old data while the process was down, and is not by the new, is
// not run; a pause and its end account for what is due by the new data.
func TestTimeZoneDataChangesOver(t *testing.T) {
	moveZone(t, time.Hour)
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Cron("0 6 * * *").In(rig.Zone("Test/Moving"))})
		r.Start()
		r.AdvanceTo("04:30:00")
		r.Stop()
		moveZone(t, 0)
		time.Sleep(time.Until(rig.At("05:10:00")))
		r.Open()
		r.MustHandle(rig.Succeed)
		r.Start()
		r.AdvanceTo("07:00:00")
		r.WantLedger("06:00:00 succeeded")
	})
	moveZone(t, time.Hour)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Schedule: chronos.Cron("0 6 * * *").In(rig.Zone("Test/Moving"))})
		r.Start()
		r.AdvanceTo("04:30:00")
		r.Must(r.Pause(r.Ctx, "job", ""))
		moveZone(t, 0)
		r.AdvanceTo("05:30:00")
		r.Must(r.Resume(r.Ctx, "job"))
		r.AdvanceTo("07:00:00")
		r.WantLedger("06:00:00 succeeded")
	})
}

// A clock that is behind when the process starts anew moves no job back: what
// had passed when the job was put is not made up for when the clock is right.
func TestClockBehindAtStart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	rig.InMemory(t, chronos.Options{Dir: dir}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.Start()
		r.AdvanceTo("03:30:00")
		r.MustPut(chronos.Job{Schedule: chronos.Cron("0 * * * *")})
	})
	rig.InMemory(t, chronos.Options{Dir: dir}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.Start()
		r.AdvanceTo("00:10:00")
		if due := r.MustGet("job").State.NextDue; !due.Equal(rig.At("04:00:00")) {
			t.Errorf("next due %v", due)
		}
		r.StopRun() // a step of the clock, as far as the scheduler can tell
		time.Sleep(time.Until(rig.At("03:40:00")))
		r.Start()
		r.AdvanceTo("04:10:00")
		r.WantLedger("04:00:00 succeeded")
	})
}
