package operation

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/base/fakeclock"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// TestTokensGrowThroughRestores: whichever backup is restored, and however often, attempts and locks get higher
// tokens than all before. On the fake clock, no time passes between the restores.
func TestTokensGrowThroughRestores(t *testing.T) {
	t.Parallel()
	t.Run("real clock", restoreInAnyOrder)
	t.Run("fake clock", func(t *testing.T) { synctest.Test(t, restoreInAnyOrder) })
}

func restoreInAnyOrder(t *testing.T) {
	var files [][]byte
	var highest uint64
	for life, from := range []int{-1, 0, 0, 0, 3, 1, 5, 0} {
		s, err := chronos.New(chronos.Options{InMemory: true, Logger: rig.Quiet})
		if err != nil {
			t.Fatal(err)
		}
		r := &rig.Node{Scheduler: s, T: t, Ctx: t.Context()}
		if from >= 0 {
			r.Must(s.RestoreWith(r.Ctx, bytes.NewReader(files[from]), chronos.RestoreOptions{CarryOn: life%2 == 0}))
		}
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{})
		var file bytes.Buffer
		r.Must(s.Backup(r.Ctx, &file))
		files = append(files, file.Bytes())
		done := make(chan error)
		go func() { done <- s.Run(r.Ctx) }()
		for range 3 {
			x, err := s.Wait(r.Ctx, r.MustTrigger("job", chronos.TriggerRequest{}).ID)
			r.Must(err)
			lock, err := s.Lock(r.Ctx, "lock")
			r.Must(err)
			if x.FencingToken <= highest || lock.FencingToken() <= x.FencingToken || lock.FencingToken() >= 1<<53 {
				t.Errorf("life %d: the tokens %d and %d come after %d", life, x.FencingToken, lock.FencingToken(), highest)
			}
			if !fakeclock.InUse() && lock.FencingToken() > uint64(time.Now().UnixMicro()) {
				t.Errorf("life %d: the token %d is ahead of the clock, where another process would go on", life, lock.FencingToken())
			}
			highest = lock.FencingToken()
			r.Must(lock.Unlock(r.Ctx))
		}
		r.Must(s.Close())
		<-done
	}
}

// Copies that start from the same store stand for schedulers that die before their first backup.
func TestTokensGrowThroughAutomaticRestores(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, backedUpTo(newShelf(), &logbook{}), func(r *rig.Node) {
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Second)})
		r.Opts.Backups = &chronos.Backups{Store: r.Opts.Backups.Store, Restore: &carryOn, ReadOnly: true}
		for _, life := range []time.Duration{3 * time.Second, 2 * time.Second, time.Second} {
			r.StopFor(0)
			r.MustHandle(rig.Succeed)
			r.Start()
			time.Sleep(life + time.Millisecond)
		}
		var tokens []uint64
		for _, x := range r.Calls() {
			tokens = append(tokens, x.FencingToken)
		}
		if len(tokens) < 6 || !slices.IsSorted(tokens) || len(slices.Compact(slices.Clone(tokens))) != len(tokens) {
			t.Errorf("tokens: %v", tokens)
		}
	})
}
