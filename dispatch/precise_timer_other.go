//go:build !linux

package dispatch

import (
	"errors"
	"time"
)

// kernelTimer is needed only on Linux: elsewhere Go's timers are as precise as those of the
// system.
type kernelTimer struct{}

func newKernelTimer() (*kernelTimer, error) { return nil, errors.ErrUnsupported }

func (*kernelTimer) wait(time.Time) bool { return false }

func (*kernelTimer) close() {}
