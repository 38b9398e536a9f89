package backups

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/store"
)

// claim commits the claim for the next backup, and puts it into v.
func (k *Keeper) claim(ctx context.Context, v *view) error {
	number := v.claims.GetNumber()
	if len(v.files) > 0 {
		if unused := v.hasOwnClaim() && number > v.files[0].number; unused {
			return k.Claim(ctx, number, v.ticket()) // again, because the backup must include all that is acknowledged
		}
		number = max(number, v.files[0].number)
	}
	ticket := rand.Uint64()
	if err := k.Claim(ctx, number+1, ticket); err != nil {
		if errors.Is(err, store.ErrDiskFull) && v.canReuseClaim() { // a full disk is a good reason for a backup
			return nil
		}
		return err
	}
	v.claims = &store.BackupClaims{Number: number + 1, Tickets: append(v.claims.GetTickets(), ticket)}
	return nil
}

// hasOwnClaim reports whether the newest claim was made in this state's log.
func (v *view) hasOwnClaim() bool { return len(v.claims.GetTickets()) > 0 && !v.claims.Inherited }

// canReuseClaim reports whether a backup under the newest claim would be the newest in the store.
func (v *view) canReuseClaim() bool {
	next := File{number: v.claims.GetNumber()}
	return v.hasOwnClaim() && (len(v.claimed) == 0 || v.ownsNewest()) && (len(v.files) == 0 || v.files[0].rank() <= next.rank())
}

// ticket returns the ticket of the newest claim.
func (v *view) ticket() uint64 { return v.claims.Tickets[len(v.claims.Tickets)-1] }

// writeCurrent writes the applied state under the newest claim.
func (k *Keeper) writeCurrent(ctx context.Context, v view, list lister) error {
	content := k.State.Snapshot()
	defer content.Release()
	f, err := k.fileFor(content, v, false)
	if err != nil {
		return err
	}
	return k.write(ctx, f, content, v, k.yield, list)
}

// write uploads a state as f, releases it, and reads the file back. Only then does it remove old backups. It calls
// throttle between two pieces of work.
func (k *Keeper) write(ctx context.Context, f File, content *store.Snapshot, v view, throttle func(), list lister) error {
	began := time.Now()
	err := k.upload(ctx, f, content, &store.Backup{At: v.at.UnixNano()}, throttle)
	content.Release()
	if err != nil {
		return err
	}
	k.written[f.Name] = false
	k.unlisted.stored = append(k.unlisted.stored, f)
	if err := k.readBack(ctx, f, throttle); IsDamage(err) {
		return errors.Join(err, k.removeBackup(ctx, f))
	} else if err != nil {
		return err
	}
	if k.writesFrom.IsZero() {
		k.writesFrom = began
	}
	k.mu.Lock()
	k.status.Newest = f
	k.savedAt = began
	k.mu.Unlock()
	k.Lock.setOwnership(owner)
	k.Logger.Debug("chronos: wrote a backup", "name", f.Name, "duration", time.Since(began))
	if !v.isNew { // there is no time for a listing, so the next process removes the old backups
		return nil
	}
	listed, isNew, err := k.inLogOrder(list)(ctx) // again, because another writer may have come meanwhile
	if err == nil && isNew {
		k.prune(ctx, listed.files)
	}
	return nil
}

// An upload is a backup on its way to the store.
type upload struct {
	began  time.Time
	digest uint64
	sent   atomic.Int64 // how many pieces the store has been offered
	done   chan struct{}
}

// upload stores a state as f.
func (k *Keeper) upload(ctx context.Context, f File, content *store.Snapshot, head *store.Backup, throttle func()) error {
	u := &upload{began: time.Now(), digest: f.digest, done: make(chan struct{})}
	k.uploading.Store(u)
	defer close(u.done)
	defer k.uploading.Store(nil)
	head.Until = u.began.UnixNano()
	countAndThrottle := func() {
		u.sent.Add(1)
		throttle()
	}
	err := put(ctx, k.Store, f.Name, func(w io.Writer) error { return k.Write(ctx, content, head, throttledWriter{w, countAndThrottle}) })
	if err == nil {
		k.uploadTook.Store(max(int64(time.Since(u.began)), 1)) // 0 would mean that there was none
	}
	return err
}

// fileFor returns the file under which a state is stored. It has the newest claim, unless unclaimed is set.
func (k *Keeper) fileFor(content *store.Snapshot, v view, unclaimed bool) (File, error) {
	digest, err := content.ContentDigest()
	f := File{
		Time: v.at, number: v.claims.GetNumber(), index: content.Applied().GetIndex(), ticket: rand.Uint64(),
		since: max(k.ownedSince.UnixMilli(), 0), digest: digest, unclaimed: unclaimed,
	}
	if !unclaimed {
		f.ticket = v.ticket()
	}
	return f.named(), err
}

// throttledWriter calls throttle before each write.
type throttledWriter struct {
	w        io.Writer
	throttle func()
}

func (p throttledWriter) Write(b []byte) (int, error) {
	p.throttle()
	return p.w.Write(b)
}

// A backup pauses for attempts that are about to start, for at most yieldMax at a time.
const (
	yieldAhead = 50 * time.Millisecond
	yieldMax   = 100 * time.Millisecond
	yieldStep  = 5 * time.Millisecond
)

// yield pauses the backup while many attempts are about to start. It gives up soon, so that a scheduler that is
// always busy has backups, too.
func (k *Keeper) yield() {
	for began := time.Now(); time.Since(began) < yieldMax && k.Busy(yieldAhead); {
		time.Sleep(yieldStep)
	}
}
