package moving

import (
	"time"

	"github.com/chronos-go/chronos"
)

// robfigAfter shows a report and a polling job after their move from robfig/cron to Chronos. The caller
// then calls s.Run, with a context that ends on os.Interrupt or SIGTERM. Run also reports mistakes in these calls.
func robfigAfter(s *chronos.Scheduler) {
	s.Func("report", chronos.Cron("CRON_TZ=Europe/Berlin 30 2 * * *"), report)
	s.Func("poll", chronos.Every(90*time.Second), poll)
}
