//go:build unix

package main

import "syscall"

// wakeUps is how often the threads of this process have gone to sleep: its voluntary context switches.
func wakeUps() float64 {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return float64(u.Nvcsw)
}
