package ledger

// Narrowing has the conditions that need the record of an execution, or further state. The index answers only Dismissed.
// chronos.Query explains them.
type Narrowing struct {
	Replaced, Dismissed, Expired         *bool // nil selects both
	AwaitsRetry, Wanted, Owed, KeptSteps bool
	Phase                                Phase
}

// KeepsUnrepaired reports whether every unrepaired failure meets the conditions.
func (n Narrowing) KeepsUnrepaired() bool {
	isTrue := func(b *bool) bool { return b != nil && *b }
	hasNoOthers := n == Narrowing{Replaced: n.Replaced, Dismissed: n.Dismissed, Wanted: n.Wanted, Owed: n.Owed}
	return hasNoOthers && !isTrue(n.Replaced) && !isTrue(n.Dismissed)
}

// Phase is chronos.Phase.
type Phase string

// The phases.
const (
	PhaseDue      Phase = "due"
	PhaseBooked   Phase = "booked"
	PhaseSleeping Phase = "sleeping"
	PhaseRetrying Phase = "retrying"
	PhaseRunning  Phase = "running"
)

// PhaseCounts counts executions by their phases.
type PhaseCounts map[Phase]int
