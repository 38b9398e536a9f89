// Package metrics has what the modules prometheus and otel report: the names and texts of the metrics, how to read their
// values, and which jobs get series of their own.
//
// A program may combine prometheus or otel with a later release of the root module, so the exported names of
// this package must keep their meaning.
package metrics
