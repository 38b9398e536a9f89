package autobackup

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/backups/restore"
	"github.com/chronos-go/chronos/internal/errs"
)

func TestStoreOfAnotherScheduler(t *testing.T) {
	for name, c := range map[string]struct {
		options                Options
		otherRuns, isDisplaced bool
		closeErr               error
	}{
		"the other runs":          {otherRuns: true, isDisplaced: true},
		"the other has stopped":   {},
		"the next start restores": {options: Options{Restore: &restore.Options{}}, isDisplaced: true, closeErr: errs.ErrConflict},
	} {
		inBubble(t, name, func(t *testing.T) {
			other := runningNode(t, c.options)
			if st := other.Status(); st.Name == "" || st.Newest.IsZero() || st.Err != nil || other.IsDisplaced() {
				t.Errorf("the owner has the status %+v, or is displaced", st)
			}
			if !c.otherRuns {
				other.Stop()
				other.release()
			}
			n := newFakeNode(t, "b", other.files, c.options)
			n.start()
			pass(time.Minute)
			if st := n.Status(); !errors.Is(st.Err, errs.ErrConflict) || n.IsDisplaced() != c.isDisplaced {
				t.Errorf("the status is %+v, and IsDisplaced is %t", st, n.IsDisplaced())
			}
			n.Stop()
			if err := n.CloseError(); !errors.Is(err, c.closeErr) || (err != nil && !strings.Contains(err.Error(), "may lack all changes")) {
				t.Errorf("Close returns %v, want %v", err, c.closeErr)
			}
		})
	}
}
