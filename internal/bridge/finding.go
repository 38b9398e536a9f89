package bridge

import "time"

// Finding is chronos.Finding, with what the dashboard, the command and the metrics need beyond it.
type Finding struct {
	Code, Severity      string
	Subject             Subject
	Since               time.Time
	Text, Repair, Error string
	// OnList says that a warning can wait until somebody looks.
	OnList bool
	// Selection has the executions of the bulk redrive or dismissal in Repair. It is nil if there is none.
	Selection *Selection
}

// Subject is chronos.Subject.
type Subject struct{ Node, Kind, Job, Group, Execution string }

// A Selection selects ended executions of a job or of a kind, as chronos.Query and Narrowing do.
type Selection struct {
	Job, Kind      string // one of them is set
	NeverRan, Owed bool
	Origin         string
	Status         []string
	EndedFrom      time.Time
	ErrorGroup     string
	Expired        *bool
	KeptSteps      bool
}
