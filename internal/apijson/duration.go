package apijson

import (
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
)

// Duration is a time.Duration that is written as text: "1m30s".
type Duration time.Duration

// MarshalText writes the duration in Go's form.
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText reads every form of a duration that job files may have.
func (d *Duration) UnmarshalText(text []byte) error {
	v, err := schedule.ParseDuration(string(text))
	if err != nil {
		return err
	}
	*d = Duration(v)
	return nil
}
