// Package cluster tests what only several nodes have: leaders, failover, placement and
// members that die.
package cluster
