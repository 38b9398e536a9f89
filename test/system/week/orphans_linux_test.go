//go:build week

package week

import "syscall"

// endsWithTest has the system kill a program if the test dies without its cleanups, as at a panic or its timeout.
func endsWithTest() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
