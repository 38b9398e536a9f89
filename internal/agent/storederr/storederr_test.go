package storederr

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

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
	if hidden := (hiddenError{}); !As(Record(hiddenError{51}), &hidden) || hidden.code != 51 {
		t.Errorf("the error with an unexported field is %#v", hidden)
	}
}

type hiddenError struct{ code int }

func (e hiddenError) Error() string { return fmt.Sprint("code ", e.code) }

type richError struct {
	hiddenError
	shown, unshown, large string
	tagged                string `json:"-"`
	final                 bool
	codes                 []string
	at                    time.Time
	cause                 error
	client                *struct{ Key string }
}

func (e *richError) Error() string { return e.shown }

func TestUnexportedFields(t *testing.T) {
	original := &richError{
		hiddenError{51}, "no funds", "wallet", strings.Repeat("x", maxValues), "secret", true,
		[]string{"a"}, time.Unix(7, 0).UTC(), io.EOF, &struct{ Key string }{"secret"},
	}
	rec := Record(fmt.Errorf("paying: %w", original))
	want := &richError{hiddenError: hiddenError{51}, shown: "no funds", final: true}
	var got *richError
	if !As(rec, &got) || !reflect.DeepEqual(got, want) || len(rec.Values) != 1 {
		t.Errorf("%d values give %#v", len(rec.Values), got)
	}
	AddValue(rec, &original)
	want.unshown, want.codes, want.at, want.cause = "wallet", original.codes, original.at, io.EOF
	if !As(rec, &got) || !reflect.DeepEqual(got, want) || strings.Contains(rec.String(), "secret") {
		t.Errorf("after the handler has asked, %v gives %#v", rec, got)
	}
}

type callbackError struct {
	Code  int
	Retry func()
}

func (callbackError) Error() string { return "call back" }

func TestTypeThatJSONRefuses(t *testing.T) {
	if got := (callbackError{}); !As(Record(callbackError{51, func() {}}), &got) || got.Code != 51 {
		t.Errorf("got %#v", got)
	}
}

type pointingError struct{ code *int }

func (e pointingError) Error() string { return fmt.Sprint(*e.code) }

func TestAsGivesNoValueThatPanics(t *testing.T) {
	if As(Record(pointingError{new(int)}), &pointingError{}) {
		t.Error("As has found it")
	}
}

type redactedError struct{ pin int }

func (redactedError) Error() string                { return "wrong PIN" }
func (redactedError) MarshalJSON() ([]byte, error) { return []byte("{}"), nil }

func TestTypeThatChoosesItsFields(t *testing.T) {
	if got := (redactedError{}); !As(Record(redactedError{1234}), &got) || got.pin != 0 {
		t.Errorf("got %#v", got)
	}
}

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
