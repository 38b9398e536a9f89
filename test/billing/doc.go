// Package billing tests that scheduled work survives pauses, outages and rollbacks, and that customers with schedules do
// not affect each other. It runs whole schedulers on a fake clock.
package billing
