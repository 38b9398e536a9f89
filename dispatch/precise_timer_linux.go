package dispatch

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// kernelTimer is a timerfd(2). epoll reports it as soon as it fires, not in whole milliseconds.
type kernelTimer struct {
	fd   int
	file *os.File
}

func newKernelTimer() (*kernelTimer, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	return &kernelTimer{fd, os.NewFile(uintptr(fd), "timerfd")}, nil
}

// wait blocks until the given time, on a Linux timerfd. It returns false if the timer failed.
func (k *kernelTimer) wait(at time.Time) bool {
	left := time.Until(at)
	if left <= 0 {
		return true
	}
	if err := unix.TimerfdSettime(k.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(left))}, nil); err != nil {
		return false
	}
	var fired [8]byte // the read blocks until the timer fires, and yields a count
	_, err := k.file.Read(fired[:])
	return err == nil
}

func (k *kernelTimer) close() { _ = k.file.Close() }
