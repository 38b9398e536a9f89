package operation

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// folderMiB returns what a directory takes on its disk or in an archive, whichever is more.
func folderMiB(r *rig.Node) float64 {
	synctest.Wait()
	var lengths int64
	r.Must(filepath.Walk(r.Opts.Dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			lengths += info.Size()
		}
		return err
	}))
	return float64(max(lengths, disk.Usage(r.Opts.Dir))) / (1 << 20)
}

func TestTenJobsTakeEightMiB(t *testing.T) {
	t.Parallel()
	withRealFiles(t)
	rig.OnDisk(t, chronos.Options{Logger: noWarnings(t)}, func(r *rig.Node) {
		r.Handle("h", func(context.Context, chronos.Execution) error { return nil })
		for i := range 10 {
			r.MustPut(chronos.Job{ID: fmt.Sprint(i), Schedule: chronos.Cron(fmt.Sprint(i, " 3 * * *"))})
		}
		r.Start()
		first := folderMiB(r)
		most := first
		for range testlong.Size(2, 45) { // the history stops growing after 30 days
			time.Sleep(24 * time.Hour)
			most = max(most, folderMiB(r))
		}
		t.Logf("%.1f MiB at first, and at most %.1f", first, most)
		if most > 8 {
			t.Fail()
		}
	})
}

func TestReservesGrow(t *testing.T) {
	t.Parallel()
	withRealFiles(t)
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		wantWhole := func(when string) {
			synctest.Wait()
			info, err := os.Stat(filepath.Join(r.Opts.Dir, "reserve"))
			r.Must(err)
			if log := disk.Usage(filepath.Join(r.Opts.Dir, "raft.db")); info.Size() != 16<<20 || log < 16<<20 {
				t.Errorf("%s: the reserve has %d bytes, and the log %d", when, info.Size(), log)
			}
		}
		r.MustPut(chronos.Job{RunOnFullDisk: true})
		wantWhole("with RunOnFullDisk")
		r.StopFor(0)
		wantWhole("after a restart")

		r.MustPut(chronos.Job{}) // the files are as large as those of an older release
		for range 2 {
			r.StopFor(0)
			time.Sleep(time.Hour)
		}
		if size := folderMiB(r); size > 8 {
			t.Errorf("%.1f MiB without RunOnFullDisk", size)
		}
		for range 50 {
			_, err := r.Trigger(r.Ctx, "job", chronos.TriggerRequest{Payload: make([]byte, 100_000), At: time.Now().Add(time.Hour)})
			r.Must(err)
		}
		wantWhole("with a large state")
	})
}
