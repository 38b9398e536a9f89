// Package jobseries has the names under which earlier releases of the modules prometheus and otel use package metrics.
// A program that upgrades only this module still compiles with them.
package jobseries

import "github.com/chronos-go/chronos/internal/metrics"

// These are the types of package metrics.
type (
	Chooser = metrics.Chooser
	Choice  = metrics.Choice
	Job     = metrics.Job
)

// New is metrics.NewChooser.
var New = metrics.NewChooser
