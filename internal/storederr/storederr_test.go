package storederr

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/protobuf/proto"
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
	if path := (*fs.PathError)(nil); !As(rec, &path) || path.Op != "open" || path.Err.Error() != "code 51" {
		t.Errorf("the outer error is %#v", path)
	}
	if hidden := (hiddenError{}); As(Record(hiddenError{51}), &hidden) {
		t.Errorf("JSON cannot restore the code, but As gives %#v", hidden)
	}
}

type hiddenError struct{ code int }

func (e hiddenError) Error() string { return fmt.Sprint("code ", e.code) }

func TestShortenKeepsSmallValues(t *testing.T) {
	rec := Record(&fs.PathError{Path: strings.Repeat("x", 2_000), Err: &bankError{51}})
	Shorten(rec)
	if bank := (*bankError)(nil); proto.Size(rec) > 300 || !As(rec, &bank) {
		t.Errorf("%d bytes are left, with %v", proto.Size(rec), bank)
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
