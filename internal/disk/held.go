package disk

import (
	"os"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
)

// On Windows, a file cannot be renamed or removed while another program holds it open, as virus
// scanners and indexers do with each new file.
const (
	heldPatience = 5 * time.Second // a missing permission looks the same, and has to fail in the end
	heldMaxPause = 100 * time.Millisecond
)

// Rename is [os.Rename]. On Windows, it waits up to five seconds for a program that holds either file.
func Rename(oldpath, newpath string) error {
	return retryWhile(IsHeld, func() error { return os.Rename(oldpath, newpath) })
}

// Remove is [os.Remove]. On Windows, it waits up to five seconds for a program that holds the file.
func Remove(name string) error {
	return retryWhile(IsHeld, func() error { return os.Remove(name) })
}

// RemoveAll is [os.RemoveAll]. On Windows, it waits up to five seconds for programs that hold files.
func RemoveAll(path string) error {
	return retryWhile(isHeldInTree, func() error { return os.RemoveAll(path) })
}

// WhileHeld repeats an operation for as long as Rename would. It is for an operation that takes a lock, which is then
// free between the tries.
func WhileHeld(operation func() error) error { return retryWhile(IsHeld, operation) }

// retryWhile repeats an operation while its error is temporary, for at most heldPatience. It returns
// the last result.
func retryWhile(temporary func(error) bool, operation func() error) error {
	start := time.Now()
	backoff := sleep.Backoff{First: time.Millisecond, Max: heldMaxPause}
	for {
		err := operation()
		left := heldPatience - time.Since(start)
		if err == nil || !temporary(err) || left <= 0 {
			return err
		}
		time.Sleep(min(backoff.Next(), left))
	}
}
