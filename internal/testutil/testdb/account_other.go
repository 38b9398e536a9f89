//go:build !unix

package testdb

import "syscall"

func unprivileged(string) (*syscall.SysProcAttr, error) { return nil, nil }
