package raftfsm

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/chronos-go/chronos/internal/base/container"
	"github.com/chronos-go/chronos/store"
)

// makeLarge adds records to the state of a closed node until it is compressed. Commands would take ten times as long.
func makeLarge(t *testing.T, dir string) {
	t.Helper()
	st, err := store.Open(store.Options{Dir: dir, NoSync: true, NoCompaction: true})
	if err != nil {
		t.Fatal(err)
	}
	for n := 0; !st.Compresses() && n < 1_000_000 && err == nil; {
		tx := st.Begin()
		for end := n + 10_000; n < end && err == nil; n++ {
			err = tx.PutTriggerKey("", strconv.Itoa(1_000_000+n), "")
		}
		if err == nil {
			err = tx.Commit()
		}
	}
	if closeErr := st.Close(); err != nil || closeErr != nil {
		t.Fatal(err, closeErr)
	}
}

func TestLogOfALargeStateIsCompressed(t *testing.T) {
	if store.Narrow || container.IsSmall() {
		t.Skip("nothing is compressed here")
	}
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const payload = 100_000
		cfg := simulatedConfig(t)
		// putJob returns how much of the log a job with that payload takes.
		putJob := func(id string) int64 {
			n := mustOpen(t, cfg)
			defer n.Close()
			c := put(id)
			c.GetPut().Definition.Payload = make([]byte, payload)
			before, appended := n.logs.Growth().Bytes, n.logs.Appended()
			if _, err := n.Propose(t.Context(), []*Command{c}); err != nil {
				t.Fatal(err)
			}
			if g := n.logs.Growth(); n.logs.Appended()-appended < payload || g.Bytes+g.Saved-before < payload {
				t.Errorf("%s: the log counts %d bytes of commands, and %+v", id, n.logs.Appended()-appended, g)
			}
			return n.logs.Growth().Bytes - before
		}
		if size := putJob("small"); size < payload {
			t.Errorf("with a small state, the entry has %d bytes", size)
		}
		makeLarge(t, cfg.Dir)
		if size := putJob("large"); size > payload/10 {
			t.Errorf("with a large state, the entry has %d bytes", size)
		}

		if err := os.RemoveAll(filepath.Join(cfg.Dir, "state")); err != nil {
			t.Fatal(err)
		}
		n := mustOpen(t, cfg)
		defer n.Close()
		err := n.Store().View(func(r *store.Reader) error {
			job, err := r.Job("large")
			if len(job.GetDefinition().GetPayload()) != payload {
				t.Errorf("after a replay of the log, the job is %.100v", job)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	})
}
