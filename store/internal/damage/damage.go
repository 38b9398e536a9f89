// Package damage distinguishes damaged state from a machine that refuses to read it. A full disk or
// a missing permission must not send good state to quarantine.
package damage

import (
	"errors"
	"fmt"
	"strings"
	"syscall"

	"github.com/chronos-go/chronos/internal/disk"
)

// ErrCorrupt means that the data on disk is not what was written, or a check could not prove that it is.
var ErrCorrupt = errors.New("data is damaged")

// Errorf returns an ErrCorrupt with a text.
func Errorf(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrCorrupt, fmt.Errorf(format, args...))
}

// machineErrors are errors of the machine. Badger turns them into text, so the text has to do.
var machineErrors = []syscall.Errno{
	syscall.ENOSPC, syscall.EACCES, syscall.EPERM, syscall.EMFILE,
	syscall.ENFILE, syscall.ENOMEM, syscall.EROFS,
}

// Classify returns an error of opening or reading state as an ErrCorrupt, because most such errors
// mean damage. Errors of the machine stay as they are, such as a missing permission or a full disk.
func Classify(err error) error {
	if err == nil || errors.Is(err, ErrCorrupt) || disk.IsHeld(err) {
		return err
	}
	for _, e := range machineErrors {
		if !errors.Is(err, e) && !strings.Contains(err.Error(), e.Error()) { // Badger may keep only the text
			continue
		}
		if e == syscall.ENOSPC {
			return fmt.Errorf("%w: %w", disk.ErrFull, err)
		}
		return err
	}
	return fmt.Errorf("%w: %w", ErrCorrupt, err)
}

// Recover turns a panic into an ErrCorrupt. Defer it around calls into Badger, which panics on
// some damaged files, and never around a callback, whose panics are faults of the program.
func Recover(err *error) {
	if p := recover(); p != nil {
		*err = Errorf("reading it panicked: %v", p)
	}
}
