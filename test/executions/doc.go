// Package executions tests how jobs run: on time and late, one after the other, again after
// a failure, and as handlers and webhooks.
package executions
