package storederr

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"syscall"
	"testing"
)

type bankError struct{ Code int }

func (e *bankError) Error() string { return fmt.Sprint("code ", e.Code) }

func TestIs(t *testing.T) {
	rec := Record(fmt.Errorf("paying: %w", errors.Join(errors.New("declined"), &bankError{51}, syscall.ENOENT)))
	for target, want := range map[error]bool{
		errors.New("declined"): true, // as in another process
		fs.ErrNotExist:         true,
		errors.New("code 51"):  false,
		errors.New("paying"):   false,
		io.EOF:                 false,
	} {
		if Is(rec, target) != want {
			t.Errorf("Is(%v) is not %v", target, want)
		}
	}
}

func TestAs(t *testing.T) {
	rec := Record(&fs.PathError{Op: "open", Err: &bankError{51}})
	if bank := (*bankError)(nil); !As(rec, &bank) || bank.Code != 51 {
		t.Errorf("the bank's error is %v", bank)
	}
	if path := (*fs.PathError)(nil); As(rec, &path) {
		t.Errorf("JSON cannot restore an interface, but As gives %#v", path)
	}
}

func TestMethodsThatPanic(t *testing.T) {
	if rec := Record(fmt.Errorf("paying: %w", (*fs.PathError)(nil))); rec.Text != "paying: <nil>" {
		t.Errorf("the text is %q", rec.Text)
	}
}

// Sleeping executions keep their fingerprints through an upgrade.
func TestFingerprintIsFrozen(t *testing.T) {
	if got := fingerprint(io.EOF); got != 0x9f345a48d6abbdb1 {
		t.Errorf("the fingerprint is %#x", got)
	}
}
