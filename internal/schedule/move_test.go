package schedule

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

// However a job moves, its n-th due time shows the same time on the clock as if it had stayed in UTC.
func TestContinuingHasEachClockTimeOnce(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.Seed(t), 0))
	zones := []string{"UTC", "Europe/Berlin", "America/New_York", "Pacific/Kiritimati", "Etc/GMT+12", "Asia/Kathmandu", "Australia/Lord_Howe"}
	texts := []string{"30 2 * * *", "15 2,8,23 * * *; repeat=last", "0 0 * * SUN", "0 9 L * *", "H 2 * * *", "0 9 * * *; business-day=-1"}
	var cache Cache
	in := func(zone, text string) *Schedule {
		s, err := cache.Get("CRON_TZ="+zone+" "+text, "job")
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	for range 500 {
		text := texts[random.IntN(len(texts))]
		home := in("UTC", text)
		want, _ := home.Next(time.Date(2027, []time.Month{3, 10}[random.IntN(2)], 1+random.IntN(28), 0, 0, 0, 0, time.UTC))
		sched, due := home, want
		for range 40 {
			if random.IntN(2) == 0 {
				sched = in(zones[random.IntN(len(zones))], text).Continuing(sched, due, due.Add(-time.Hour))
				due, _ = sched.Next(time.Unix(0, 0))
				continue
			}
			r := &sched.rules[0]
			clock := r.clockAt(due.UnixNano())
			if afterGap := r.clockAt(due.UnixNano()-1) < want.Unix() && want.Unix() < clock; clock != want.Unix() && !afterGap {
				t.Fatalf("%s is due at %v, want %s on that clock", text, due.In(r.zone), want.Format(time.DateTime))
			}
			due, _ = sched.Next(due)
			want, _ = home.Next(want)
		}
	}
}
