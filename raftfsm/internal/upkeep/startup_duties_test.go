package upkeep

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/chronos-go/chronos/store"
)

func TestStartFlushesALongReplay(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.start(t)
		for _, wantFlushed := range []bool{false, true} {
			payload := make([]byte, replayBytesMax*2/3)
			_, _ = rand.Read(payload)
			f.commit(t, func(tx *store.Tx) error { return tx.PutPayload("job", rand.Text(), payload) })
			f.CatchUp(t.Context(), t.Context())
			time.Sleep(200 * time.Millisecond)
			if pending := f.dir.State.PendingBytes(); (pending == 0) != wantFlushed {
				t.Errorf("%d bytes are pending", pending)
			}
		}
	})
}

func TestStartsShrinkBloatedFiles(t *testing.T) {
	for name, c := range map[string]struct {
		mayBeCopied bool
		starts      int
	}{"a member": {false, 1}, "a single node": {true, 2}} {
		t.Run(name, func(t *testing.T) {
			withKeeper(t, func(t *testing.T, f *fixture) {
				f.cfg.MayBeCopied = c.mayBeCopied
				for !f.dir.Measure().IsBloated() {
					must(t, f.files.Commit(make([]byte, 4<<20), nil))
				}
				f.start(t)
				for start := 1; start <= c.starts; start++ {
					f.commit(t, nil)
					f.CatchUp(t.Context(), t.Context())
					time.Sleep(200 * time.Millisecond)
					if files := f.dir.Measure(); files.IsBloated() != (start < c.starts) {
						t.Errorf("after start %d: %+v", start, files)
					}
				}
			})
		})
	}
}
