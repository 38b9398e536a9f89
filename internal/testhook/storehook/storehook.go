// Package storehook lets tests of whole schedulers change how the store writes. It is separate from
// testhook, which imports the store.
package storehook

import "sync/atomic"

// HoldBackAlways makes the stores that are opened afterwards hold records back at every flush.
// Otherwise only large flushes do, which take thousands of executions a second.
var HoldBackAlways atomic.Bool
