package stall

import (
	"runtime"
	"slices"
	"strings"

	"github.com/chronos-go/chronos/internal/base/fakeclock"
)

// Nothing tells how far Badger has got with a file, or the system with a sync. But a goroutine that computes, or waits for
// the disk in a system call or a page fault, is not parked.

const module = "github.com/chronos-go/chronos/"

// writers begin the names of the functions for which the state machine may have to wait. Readers do not count, or a busy
// dashboard would hide a stall.
var writers = []string{
	module + "raftfsm.(*fsm).",
	module + "raftfsm.(*Node).Rehearse",
	module + "raftfsm.(*Node).applyRestAside",
	module + "raftfsm/internal/machine.(*entry).", // a record has only the innermost 32 frames
	module + "raftfsm/internal/rewrite.",
	module + "store.(*generation).writeToBadger",
	module + "store.(*collection).",
}

// badger begins the names of Badger's functions. The goroutines that begin in one of them write its files.
const badger = "github.com/dgraph-io/badger/"

// isAtWork reports whether a goroutine is at work for a state machine of this process. A fake clock advances only while
// all its goroutines are parked, so those at work belong to other tests.
func isAtWork() bool { return !fakeclock.InUse() && slices.ContainsFunc(unparkedStacks(), isWriter) }

// isWriter reports whether a stack, from the innermost function outward, is that of a writer.
func isWriter(stack []string) bool {
	last := len(stack) - 1
	if last > 0 && stack[last] == "runtime.goexit" && strings.HasPrefix(stack[last-1], badger) {
		return true
	}
	return slices.ContainsFunc(stack, func(function string) bool {
		return slices.ContainsFunc(writers, func(prefix string) bool { return strings.HasPrefix(function, prefix) })
	})
}

// unparkedStacks returns the functions of each goroutine that runs, is ready to run, or is in a system call.
func unparkedStacks() (stacks [][]string) {
	var records []runtime.StackRecord
	n, fits := runtime.GoroutineProfile(nil)
	for !fits {
		records = make([]runtime.StackRecord, n+n/8+8)
		n, fits = runtime.GoroutineProfile(records)
	}
	for _, record := range records[:n] {
		frames := runtime.CallersFrames(record.Stack())
		frame, more := frames.Next()
		if frame.Function == "runtime.gopark" {
			continue
		}
		stack := []string{frame.Function}
		for more {
			frame, more = frames.Next()
			stack = append(stack, frame.Function)
		}
		stacks = append(stacks, stack)
	}
	return stacks
}
