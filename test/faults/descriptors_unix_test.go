//go:build unix

package faults

import "syscall"

// limitDescriptors lets this process have few enough files that it can quickly take them all.
func limitDescriptors() error {
	return syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 1024, Max: 1024})
}
