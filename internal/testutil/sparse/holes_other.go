//go:build !linux

package sparse

import "os"

// dataEnd returns size: here the whole file is read.
func dataEnd(_ *os.File, size int64) int64 { return size }
