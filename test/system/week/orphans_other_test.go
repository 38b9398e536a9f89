//go:build week && !linux

package week

import "syscall"

// endsWithTest asks for nothing: here, only the cleanups of the test end a program.
func endsWithTest() *syscall.SysProcAttr { return nil }
