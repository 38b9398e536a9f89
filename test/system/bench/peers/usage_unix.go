//go:build unix

package main

import (
	"syscall"
	"time"
)

// processorTime is what this process has used so far.
func processorTime() time.Duration { return usage(syscall.RUSAGE_SELF) }

// familyTime is that and what its children used that have ended.
func familyTime() time.Duration { return processorTime() + usage(syscall.RUSAGE_CHILDREN) }

// wakeUps is how often the threads of this process have gone to sleep: its voluntary context switches.
func wakeUps() float64 {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return float64(u.Nvcsw)
}

func usage(who int) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(who, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
