package command

import "github.com/chronos-go/chronos/store"

// InForce reports whether a job is paused as x asks, so that x changes nothing. A job that has paused
// itself can still become overdue (SucceedFrom), which a requested pause ends.
func (x *Pause) InForce(st *store.Schedule) bool {
	holdsEnough := !x.HoldAll || st.GetPauseHoldsAll()
	return st.GetPaused() && st.PauseUntil == x.Until && st.SucceedFrom == 0 && holdsEnough
}
