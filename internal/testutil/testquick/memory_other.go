//go:build !linux

package testquick

// memoryDir returns "", because only Linux has a well-known directory whose files are in memory.
func memoryDir() string { return "" }
