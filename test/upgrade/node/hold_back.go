//go:build holdback

package main

import "github.com/chronos-go/chronos/internal/testhook/storehook"

// Only this tree has the hook, so older ones are built without the tag.
func init() { storehook.HoldBackAlways.Store(true) }
