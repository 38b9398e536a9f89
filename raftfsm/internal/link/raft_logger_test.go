package link

import (
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// A Raft that has applied nothing has nothing to put into a snapshot. That is no error, whatever
// the version of Raft says.
func TestEmptySnapshotLogsNoError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		config := raft.DefaultConfig()
		config.LocalID, config.Logger = "a", RaftLogger(slog.New(slog.NewTextHandler(&out, nil)))
		_, transport := raft.NewInmemTransport("a")
		log := raft.NewInmemStore()
		r, err := raft.NewRaft(config, &raft.MockFSM{}, log, log, raft.NewInmemSnapshotStore(), transport)
		if err != nil {
			t.Fatal(err)
		}
		err = r.Snapshot().Error()
		if err := r.Shutdown().Error(); err != nil {
			t.Fatal(err)
		}
		if !errors.Is(err, raft.ErrNothingNewToSnapshot) || out.Len() > 0 {
			t.Errorf("got %v, and the log %q", err, &out)
		}
		config.Logger.Error("failed to take snapshot", "error", io.ErrShortWrite)
		if !strings.Contains(out.String(), "level=ERROR") {
			t.Errorf("another failure is logged as %q", &out)
		}
	})
}

func TestSnapshotThatCloseInterruptsLogsNoError(t *testing.T) {
	closing := make(chan struct{})
	logs := func(message string) bool {
		var out strings.Builder
		UntilClosing(RaftLogger(slog.New(slog.NewTextHandler(&out, nil))), closing).Error(message)
		return out.Len() > 0
	}
	before := logs("failed to take snapshot")
	close(closing)
	if after, other := logs("failed to take snapshot"), logs("failed to commit logs"); !before || after || !other {
		t.Errorf("logged before Close: %v; after it: %v; another error: %v", before, after, other)
	}
}
