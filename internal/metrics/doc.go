// Package metrics has what the modules prometheus and otel report: the names and texts of the metrics, how to read their
// values, and which jobs get series of their own.
//
// A program may combine those modules with a later release of this one, so the exported names keep their meaning.
package metrics
