package backups

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/chronos-go/chronos/store"
)

// lastClaimLimit is how long the last backup of a cluster node waits for a claim, unless that is more than half of its
// time. Its leader may be gone.
const lastClaimLimit = time.Second

// lastPause is the time between two tries of a last backup. It gives the second another name.
const lastPause = time.Second

// StopForLast is Stop before WriteLast with the same context. An upload that is under way may end first.
func (k *Keeper) StopForLast(ctx context.Context) {
	defer k.Stop()
	u := k.uploading.Load()
	if u == nil {
		return
	}
	content := k.State.Snapshot()
	digest, err := content.ContentDigest()
	content.Release()
	deadline, _ := ctx.Deadline()
	wait := waitForUpload(time.Since(u.began), time.Duration(k.uploadTook.Load()), time.Until(deadline), err == nil && digest == u.digest)
	sent := u.sent.Load()
	select {
	case <-u.done:
	case <-time.After(wait):
	}
	if wait > 0 && u.sent.Load() > sent { // the store still reads it, so a new one would be just as slow
		select {
		case <-u.done:
		case <-ctx.Done():
		}
	}
}

// waitForUpload returns how much of the time that is left an upload gets, before a new one replaces it. usual is the
// duration of the one before, 0 if there was none, and hasAll says that this one has all changes.
func waitForUpload(elapsed, usual, left time.Duration, hasAll bool) time.Duration {
	expected := usual
	if elapsed > usual { // the store has become slower, or the connection hangs
		expected = 2 * elapsed
	}
	if !hasAll && expected < left {
		return 0
	}
	// If it still runs when a new one has to begin, and has taken far too long by then, it probably hangs.
	if wait := left - max(2*usual, left/4); usual > 0 && wait >= 0 && elapsed+wait > 2*usual {
		return wait
	}
	return left
}

// WriteLast writes a backup at a stop, if something has changed and the store has nothing newer. Call Stop first.
// Unless the node is alone, it needs no leader, because the last nodes of a cluster have none. It returns an error
// only if the store may lack something that this node has applied.
func (k *Keeper) WriteLast(ctx context.Context, alone bool) error {
	defer func() { k.Lock.noteNewest(k.Status().Newest) }()
	applied := k.State.Applied()
	err := k.writeLast(ctx, alone)
	for k.isWorthAnotherTry(err, alone) && sleep(ctx, lastPause) == nil {
		earlier := err
		if err = k.writeLast(ctx, alone); err != nil && ctx.Err() != nil {
			err = fmt.Errorf("%w; before that: %w", err, earlier)
		}
	}
	if err == nil {
		return nil
	}
	if !errors.Is(err, ErrOtherWriter) || !k.displaced.Holds() {
		k.Logger.Warn("chronos: cannot complete a last backup while stopping", "error", err)
	}
	switch {
	case store.NeverUsed(applied):
		return nil
	case errors.Is(err, errMayBeBehind) && !k.Status().Displaced && k.newestHas(ctx, applied):
		return nil
	case !errors.Is(err, ErrOtherWriter) && k.HasAll():
		return nil
	}
	return err
}

// isWorthAnotherTry reports whether a last backup has failed in a way that may pass, and the next start may miss it.
// A node of a cluster can have more in its log than it has applied.
func (k *Keeper) isWorthAnotherTry(err error, alone bool) bool {
	mayPass := errors.As(err, new(storeError)) || IsDamage(err)
	return mayPass && k.Vital && !store.NeverUsed(k.State.Applied()) && (!alone || !k.HasAll())
}

// errMayBeBehind means that another node of the cluster may have written a backup that this one must not outrank.
var errMayBeBehind = errors.New("may be newer")

// newestHas reports whether the newest backup has all that a node of its cluster has applied.
func (k *Keeper) newestHas(ctx context.Context, applied *store.Applied) bool {
	listed, _, err := k.inLogOrder(k.listForLast)(ctx)
	if err != nil || len(listed.files) == 0 {
		return false
	}
	head, err := headOf(ctx, k.Store, listed.files[0])
	return err == nil && head.GetLogId() == k.State.LogID() &&
		position{head.GetTerm(), head.GetIndex()}.compare(position{applied.GetTerm(), applied.GetIndex()}) >= 0
}

// WriteOnlyLast is WriteLast for a cluster node that has not completed its start, and so has no Keeper.
func WriteOnlyLast(ctx context.Context, cfg Config) {
	k := &Keeper{Config: cfg, written: map[string]bool{}, logged: cfg.WholeLog(ctx)}
	defer k.logged.Release()
	_ = k.WriteLast(ctx, false) // the start fails anyway, and the log has this error
}

// addLoggedClaim takes the claim of the newest file from the log, if the state lacks it. After a kill, the state can
// be far behind, and stays so without a leader. The file proves that this claim was committed; later ones may not be.
func (v *view) addLoggedClaim(logged *store.Snapshot) error {
	if logged == nil || len(v.claimed) == 0 || v.ownsNewest() {
		return nil
	}
	claims, err := logged.BackupClaims()
	if i := slices.Index(claims.GetTickets(), v.claimed[0].ticket); i >= 0 {
		v.claims = &store.BackupClaims{
			Number: v.claimed[0].number, Tickets: claims.Tickets[:i+1], Inherited: claims.Inherited, RestoredAt: claims.RestoredAt,
		}
	}
	return err
}

func (k *Keeper) writeLast(ctx context.Context, alone bool) error {
	v, err := k.look(ctx, k.inLogOrder(k.listForLast))
	if errors.Is(err, ErrOtherWriter) && !alone && len(v.claimed) > 0 && !v.ownsNewest() { // which may be its own cluster
		return fmt.Errorf("%w, or the cluster has gone on without this node: %s %w", ErrOtherWriter, v.claimed[0].Name, errMayBeBehind)
	}
	if err != nil {
		return err
	}
	if v.saved && k.doubts(v.files[0]) { // the stop has interrupted its check
		if err := k.readBack(ctx, v.files[0], func() {}); err != nil && !IsDamage(err) {
			return err
		}
		v.saved = !k.doubts(v.files[0])
		k.noteFiles(v)
	}
	content := k.WholeLog(ctx)
	defer func() { content.Release() }()
	if needed, err := v.lacks(content); err != nil || !needed {
		return err
	}
	unclaimed := false
	if alone || !v.canReuseClaim() {
		if unclaimed, err = k.claimLast(ctx, &v, alone); err != nil {
			return err
		}
		content.Release()
		content = k.WholeLog(ctx)
	}
	f, err := k.fileFor(content, v, unclaimed)
	if err != nil {
		return err
	}
	isNewest, err := k.wouldBeNewest(ctx, v, f, content.Applied())
	if err != nil {
		return err
	}
	if !isNewest {
		k.Logger.Info("chronos: the newest backup is not older than the state of this node; writing no last one", "name", v.files[0].Name)
	} else if err := k.write(ctx, f, content, v, func() {}, k.listForLast); err != nil {
		return err
	}
	k.unsavedFrom = f.index + 1
	return nil
}

// lacks reports whether a state has something to save that the newest backup does not have.
func (v *view) lacks(content *store.Snapshot) (bool, error) {
	restore, err := content.Loading()
	if err != nil || restore != nil || store.NeverUsed(content.Applied()) {
		return false, err
	}
	digest, err := content.ContentDigest()
	return !v.saved || digest != v.files[0].digest, err
}

// claimLast claims the last backup. If a cluster cannot commit that, and has never claimed one, it reports that the
// backup goes without.
func (k *Keeper) claimLast(ctx context.Context, v *view, alone bool) (unclaimed bool, err error) {
	if alone {
		return false, k.claim(ctx, v)
	}
	limit := lastClaimLimit
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err = k.claim(ctx, v); err == nil {
		return false, nil
	}
	if len(v.claimed) > 0 && (v.hasOwnClaim() || !v.ownsNewest()) {
		return false, fmt.Errorf("%s %w than the state of this node: %w", v.claimed[0].Name, errMayBeBehind, err)
	}
	return true, nil
}

// wouldBeNewest reports whether a restore would prefer f, which has a state up to an entry, to all files in the store.
func (k *Keeper) wouldBeNewest(ctx context.Context, v view, f File, upTo *store.Applied) (bool, error) {
	if len(v.files) == 0 {
		return true, nil
	}
	newest := v.files[0]
	if !f.rivals(newest) {
		return compareFiles(f, newest) < 0, nil
	}
	theirs, err := positionOf(ctx, k.Store, newest)
	isGone := !v.isNew && errors.Is(err, fs.ErrNotExist)
	if isGone || IsDamage(err) || newest.Name == k.damaged {
		return true, nil
	}
	return theirs.compare(position{upTo.GetTerm(), upTo.GetIndex()}) < 0, err
}
