package chronos

import (
	"time"

	"github.com/chronos-go/chronos/internal/disk/duties"
	"github.com/chronos-go/chronos/store"
)

func (s *Scheduler) notes() *duties.Notebook { return s.node.Notes() }

// notePreviousLife completes the notes from what the previous process has stored. Call it before this one replaces that.
func (s *Scheduler) notePreviousLife() {
	var previous *store.Session
	var logTime int64
	_ = s.viewStore(func(r *store.Reader) (err error) { // joining reports a state that cannot be read
		logTime = r.Applied().GetLogTime()
		previous, err = r.Session(s.options.Node)
		return err
	})
	s.notes().Edit(func(n *duties.Notes) {
		if n.NewReading.IsZero() && logTime != 0 { // retention needs an earlier time, to notice a clock that has jumped ahead
			n.NewReading = time.Unix(0, logTime)
		}
	})
	s.notePreviousRun(previous, logTime)
	if b := s.options.Backups; previous == nil && b != nil && b.Restore != nil {
		s.notes().Edit(func(n *duties.Notes) { n.ShortRuns = 1 }) // without a volume, no process can tell the next
	}
}

// noteTimeOfBackup gives retention the time of a restored backup to check the clock against, unless the notes have one.
func (s *Scheduler) noteTimeOfBackup() {
	restored := s.restored()
	s.notes().Edit(func(n *duties.Notes) {
		if restored != nil && n.OldReading.IsZero() {
			n.NewReading = restored.Backup
		}
	})
}

// logFindingsAfterShortRuns logs the findings at once in some of the runs that would end before the first regular look.
func (s *Scheduler) logFindingsAfterShortRuns(shortRuns int) {
	const runsPerLook = 20 // a command that runs each minute must not fill its log
	if shortRuns > 0 && shortRuns%runsPerLook == 0 {
		s.findingsLog.LookNow()
	}
}

// shortRuns returns how many calls of Run in a row have not lasted a minute. That includes the current one, once it plans.
func (s *Scheduler) shortRuns() (count int) {
	s.notes().Edit(func(n *duties.Notes) { count = n.ShortRuns })
	return count
}
