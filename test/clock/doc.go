// Package clock tests what depends on the wall clock: clocks that step or differ between nodes,
// time-zone data that changes, and jobs that have not succeeded in time.
package clock
