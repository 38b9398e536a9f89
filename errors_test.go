package chronos

import (
	"errors"
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// TestTranslatedErrorSaysItOnce: an error from within has its public name, and the text does not
// repeat the problem.
func TestTranslatedErrorSaysItOnce(t *testing.T) {
	for _, c := range []struct {
		err, name error
		text      string
	}{
		{fmt.Errorf("%w: 3 MiB free", store.ErrDiskFull), ErrDiskFull, "chronos: disk full: 3 MiB free"},
		{fmt.Errorf("%w: bad block", store.ErrCorrupt), ErrCorrupt, "chronos: data is damaged: bad block"},
		{fmt.Errorf("restore: %w", store.ErrDiskFull), ErrDiskFull, "chronos: disk full: restore: disk full"},
		{store.ErrClosed, ErrClosed, "chronos: closed"},
		{raftfsm.ErrNoLeader, ErrNoLeader, "chronos: no leader"},
		{raftfsm.ErrWrongNode, ErrConflict, "chronos: conflict: " + raftfsm.ErrWrongNode.Error()},
	} {
		err := errs.Translate(c.err)
		if err.Error() != c.text || !errors.Is(err, c.name) || !errors.Is(err, c.err) {
			t.Errorf("%v is translated to %q, want %q", c.err, err, c.text)
		}
	}
}

// Package errs cannot make a FieldError, so the start does that for the options that only the cluster can check.
func TestStartNamesAWrongPeersFileOrAddress(t *testing.T) {
	for field, cause := range map[string]error{
		"data/peers.json":           &raftfsm.PeersError{Path: "data/peers.json", Reason: "is empty"},
		"Options.Cluster.Advertise": &raftfsm.AdvertiseError{Addr: "b:1", Node: "b"},
	} {
		err := startError(fmt.Errorf("open: %w", cause))
		var bad *FieldError
		if !errors.As(err, &bad) || bad.Field != field {
			t.Errorf("got %v, want a FieldError for %s", err, field)
		}
	}
}
