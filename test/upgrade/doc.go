// Package upgrade restarts processes from an older program to this one while they work, and
// back: three that are a cluster, node by node, and one that is alone.
package upgrade
