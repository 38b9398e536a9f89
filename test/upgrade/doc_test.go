// Package upgrade restarts processes from the last release to this tree while they work, and
// back: three that are a cluster, node by node, and one that is alone. It also compares what both programs make of
// the same stories.
package upgrade
