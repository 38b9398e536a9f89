package autobackup

import (
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/internal/backups"
	"github.com/chronos-go/chronos/internal/errs"
)

// Status has the fields of chronos.BackupStatus.
type Status struct {
	Newest  time.Time
	Name    string
	Overdue bool
	Err     error
}

// Status returns what this node knows of the backups, nil unless it writes some.
func (l *LifeCycle) Status() *Status {
	if l.keeper == nil {
		return nil
	}
	st := l.keeper.Status()
	if errors.Is(st.Err, backups.ErrOtherWriter) {
		st.Err = fmt.Errorf("%w: %w", errs.ErrConflict, st.Err)
	}
	return &Status{Newest: st.Newest.Time, Name: st.Newest.Name, Overdue: st.Overdue, Err: st.Err}
}

// IsDisplaced reports whether another scheduler has taken the store of backups, and this scheduler should get
// no more work. That is so if the other scheduler still runs, or if the next start depends on backups that this
// scheduler cannot write.
func (l *LifeCycle) IsDisplaced() bool {
	return l.keeper != nil && l.keeper.Status().Displaced && (l.options.startNeedsBackup() || l.lock.HasOtherHolder())
}

// ListingTime returns how long a listing of the store takes, 0 unless the scheduler writes backups.
func (l *LifeCycle) ListingTime() time.Duration {
	if l.lock == nil {
		return 0
	}
	return l.lock.ListingTime()
}
