package rig

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// WantField checks that err is an ErrInvalid that names the field.
func WantField(t *testing.T, err error, field string) {
	t.Helper()
	var bad *chronos.FieldError
	if !errors.As(err, &bad) || !errors.Is(err, chronos.ErrInvalid) {
		t.Errorf("got error %v, want a FieldError of %s", err, field)
		return
	}
	if bad.Field != field || bad.Reason == "" || !strings.Contains(err.Error(), field) {
		t.Errorf("got field %q in %q, want %q", bad.Field, err, field)
	}
}

// WantError checks that errors.Is finds class in err.
func WantError(t *testing.T, err, class error) {
	t.Helper()
	if !errors.Is(err, class) {
		t.Errorf("got error %v, want %v", err, class)
	}
}

// Epoch is when the fake clock of every test begins.
var Epoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// Quiet is a logger that writes nothing.
var Quiet = slog.New(slog.DiscardHandler)

// At parses a time on the fake clock, which starts at Epoch. "15:04:05" is on the first day, and "2
// 15:04:05" on the second. It panics on other input.
func At(clock string) time.Time {
	day := 1
	if d, rest, ok := strings.Cut(clock, " "); ok {
		n, err := strconv.Atoi(d)
		if err != nil {
			panic(err)
		}
		day, clock = n, rest
	}
	t, err := time.Parse("15:04:05", clock)
	if err != nil {
		panic(err)
	}
	return Epoch.AddDate(0, 0, day-1).Add(t.Sub(t.Truncate(24 * time.Hour)))
}

// ClockText returns a time of the first day as At takes it, and others with their date.
func ClockText(t time.Time) string {
	format := "15:04:05"
	if t.Nanosecond() != 0 {
		format = "15:04:05.000"
	}
	if t.UTC().Sub(Epoch) >= 24*time.Hour {
		format = "2006-01-02 " + format
	}
	return t.UTC().Format(format)
}

// RecordText returns a record of the ledger as a line: due time, status, reason, attempt.
func RecordText(x chronos.Execution) string {
	var b strings.Builder
	if x.Origin != chronos.OriginSchedule {
		b.WriteString(string(x.Origin) + " ")
	}
	b.WriteString(ClockText(x.Due))
	if !x.RangeTo.IsZero() && x.Count > 1 {
		fmt.Fprintf(&b, "-%s x%d", ClockText(x.RangeTo), x.Count)
	}
	b.WriteString(" " + string(x.Status))
	if x.Reason != "" {
		b.WriteString("(" + string(x.Reason) + ")")
	}
	if x.Waiting != "" {
		b.WriteString("[" + string(x.Waiting) + "]")
	}
	if x.Attempt > 1 {
		fmt.Fprintf(&b, " #%d", x.Attempt)
	}
	return b.String()
}

// WantSame compares lines, and shows both if they differ.
func WantSame(t *testing.T, what string, got, want []string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s:\n got\n\t%s\nwant\n\t%s", what, strings.Join(got, "\n\t"), strings.Join(want, "\n\t"))
	}
}

// All overlap policies and misfire policies.
var (
	Overlaps = []chronos.Overlap{
		chronos.OverlapSkip, chronos.OverlapBufferOne, chronos.OverlapBufferAll, chronos.OverlapCancelOther, chronos.OverlapTerminateOther, chronos.OverlapAllowAll,
		chronos.OverlapQueue,
	}
	Misfires = []chronos.Misfire{chronos.MisfireLatest, chronos.MisfireEarliest, chronos.MisfireSkip, chronos.MisfireAll}
)

// Zone returns a time zone that exists.
func Zone(name string) *time.Location {
	loc, err := time.LoadLocation(name)
	if err != nil {
		panic(err)
	}
	return loc
}

// SafeBuffer is a buffer that a logger may write to while the test reads.
type SafeBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *SafeBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *SafeBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// IsAboutFinding reports whether a line of a log says that a finding begins or ends.
func IsAboutFinding(line string) bool {
	return strings.Contains(line, "chronos: needs attention") || strings.Contains(line, "chronos: needs no more attention")
}

// WithoutFindings returns a log without the lines about findings.
func (l *SafeBuffer) WithoutFindings() string {
	return strings.Join(slices.DeleteFunc(strings.SplitAfter(l.String(), "\n"), IsAboutFinding), "")
}
