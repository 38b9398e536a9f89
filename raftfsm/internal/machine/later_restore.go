package machine

import (
	"fmt"

	"github.com/chronos-go/chronos/store"
)

// settleTriggers ends the waiting triggers of a job whose time has passed, and keeps the others. It
// counts the job's triggers anew.
func (s *settler) settleTriggers(id string) error {
	for more := true; more; {
		var err error
		if more, err = s.missTriggers(id); err != nil {
			return err
		}
	}
	sub, err := s.e.loadJob(id)
	if err != nil {
		return err
	}
	before := sub.st.Triggers
	sub.st.Triggers, sub.st.Keyed, sub.st.Timed = 0, 0, 0
	count := func(n *uint64) func(store.TriggerEntry) (bool, error) {
		return func(store.TriggerEntry) (bool, error) {
			*n++
			return true, nil
		}
	}
	if err := s.tx.Later(id, store.TriggerEntry{At: s.now + 1}, count(&sub.st.Triggers)); err != nil {
		return err
	}
	if sub.st.Triggers != before {
		return fmt.Errorf("%w: it counts %d triggers that wait for their time, and has %d", store.ErrCorrupt, before, sub.st.Triggers)
	}
	if err := s.tx.Kept(id, store.KeptForKey, count(&sub.st.Keyed)); err != nil {
		return err
	}
	if err := s.tx.Kept(id, store.KeptByEnd, count(&sub.st.Timed)); err != nil {
		return err
	}
	if err := s.e.watchFirstTrigger(sub); err != nil {
		return err
	}
	return s.e.saveJob(sub)
}

// missTriggers ends the triggers of a job that should have started by now, or all if the job was
// deleted, as many as one transaction may. It reports whether there may be more.
func (s *settler) missTriggers(id string) (more bool, err error) {
	sub, err := s.e.loadJob(id)
	if err != nil || sub.st.Triggers == 0 {
		return false, err
	}
	passed, err := s.e.listTriggers(sub, func(x *store.Execution) bool {
		return (x.ReadyAt <= s.now || sub.job == nil) && s.e.withinBounds(x)
	})
	if err != nil || len(passed) == 0 {
		return false, err
	}
	for _, one := range passed {
		if err := s.e.endQuietly(sub, one.exec, one.x, store.Status_STATUS_MISSED, store.Reason_REASON_RESTORE); err != nil {
			return false, err
		}
	}
	s.out.Missed += uint64(len(passed))
	if err := s.e.saveJob(sub); err != nil {
		return false, err
	}
	return true, s.commitTx()
}
