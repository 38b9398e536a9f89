// Package items checks random workloads of triggers against a model of items and groups. The model
// is written from the manual, and shares no code with the state machine.
package items
