package operation

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// flipBitOf damages some bytes where the files of the state have them.
func flipBitOf(r *rig.Node, data []byte) {
	paths, _ := filepath.Glob(filepath.Join(r.Opts.Dir, "state", "*", "*.values"))
	for _, path := range paths {
		content, err := os.ReadFile(path)
		r.Must(err)
		if at := bytes.Index(content, data); at >= 0 {
			f, err := os.OpenFile(path, os.O_WRONLY, 0)
			r.Must(err)
			r.Must(errorOf(f.WriteAt([]byte{data[0] ^ 1}, int64(at))))
			r.Must(f.Close())
			return
		}
	}
	r.T.Fatal("no file has the data")
}

func TestOneStartRepairsAFlippedBit(t *testing.T) {
	for name, read := range map[string]func(r *rig.Node, id string) error{
		"a backup meets it": func(r *rig.Node, _ string) error { return r.Backup(r.Ctx, io.Discard) },
		"a read meets it":   func(r *rig.Node, id string) error { return errorOf(r.Payload(r.Ctx, id)) },
		"nothing meets it":  nil,
	} {
		t.Run(name, func(t *testing.T) {
			onSmallDisk(t, func(r *rig.Node, _ *atomic.Int64) {
				const items = 20
				var last chronos.Execution
				var req chronos.TriggerRequest
				for range items {
					req = largeItem()
					last = r.MustTrigger("job", req)
				}
				time.Sleep(15 * time.Second)
				flipBitOf(r, req.Payload)
				if read != nil {
					rig.WantError(r.T, read(r, last.ID), chronos.ErrCorrupt)
					time.Sleep(time.Second)
					if findingWith(r.T, r.Scheduler, "scheduler-error").Code == "" {
						r.T.Error("no finding")
					}
				}
				_ = r.Close() // it may report the damage
				r.Open()
				r.Must(r.Backup(r.Ctx, io.Discard))
				r.StopFor(time.Second)
				if kept, _ := os.ReadDir(filepath.Join(r.Opts.Dir, "quarantine")); len(kept) != 1 || r.CountRecords("job") != items {
					r.T.Errorf("%d items, and in quarantine %v", r.CountRecords("job"), kept)
				}
				if all := items*itemBytes + fillWithItems(r.Ctx, r.T, r.Scheduler); all < smallRoom/4-itemBytes {
					r.T.Errorf("the disk takes only %d bytes", all)
				}
				growBeyondLimits(r, 10)
				if kept, _ := os.ReadDir(filepath.Join(r.Opts.Dir, "quarantine")); len(kept) > 0 {
					r.T.Errorf("on a tight disk, the quarantine has %v", kept)
				}
			})
		})
	}
}
