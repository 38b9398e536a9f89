// Package jobseries has the names under which earlier releases of the modules prometheus and otel use package metrics.
// A program that upgrades only this module still compiles with them.
package jobseries

import "github.com/chronos-go/chronos/internal/metrics"

type (
	// Chooser is metrics.Chooser.
	Chooser = metrics.Chooser
	// Choice is metrics.Choice.
	Choice = metrics.Choice
	// Job is metrics.Job.
	Job = metrics.Job
)

// New is metrics.NewChooser.
var New = metrics.NewChooser
