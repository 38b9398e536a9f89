package backups

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/store"
)

// lastClaimLimit is how long the last backup of a cluster node waits for a claim, because the leader may be gone. The wait
// never takes more than half of the backup's time.
const lastClaimLimit = time.Second

// lastPause is the time between two tries of a last backup. Names have whole seconds, so each try gets another name.
const lastPause = time.Second

// StopForLast stops the Keeper, but first lets a running upload end if that is better than a new upload. Pass it the
// context of the WriteLast that follows.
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
	hasAll := err == nil && digest == u.digest
	wait := waitForUpload(time.Since(u.began), time.Duration(k.uploadTook.Load()), time.Until(deadline), hasAll)
	sent := u.sent.Load()
	select {
	case <-u.done:
	case <-time.After(wait):
	}
	if wait > 0 && u.sent.Load() > sent { // the upload makes progress, so a new upload would be just as slow
		select {
		case <-u.done:
		case <-ctx.Done():
		}
	}
}

// waitForUpload returns how long a stop waits for an upload that has run for elapsed, before it begins a new upload.
// usual is the duration of the previous upload, or 0 if there was none. left is the time that the stop has, and hasAll
// says whether the running upload has all changes.
func waitForUpload(elapsed, usual, left time.Duration, hasAll bool) time.Duration {
	expected := usual
	if elapsed > usual { // the store has become slower, or the connection hangs
		expected = 2 * elapsed
	}
	if !hasAll && expected < left {
		return 0
	}
	// lastMoment is the latest time at which a new upload can begin. If the running upload has taken twice the usual
	// time by then, it probably hangs.
	lastMoment := left - max(2*usual, left/4)
	if usual > 0 && lastMoment >= 0 && elapsed+lastMoment > 2*usual {
		return lastMoment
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
	for k.isWorthAnotherTry(err, alone) && sleep.For(ctx, lastPause) == nil {
		earlier := err
		err = k.writeLast(ctx, alone)
		if err != nil && ctx.Err() != nil {
			err = fmt.Errorf("%w; before that: %w", err, earlier)
		}
	}
	if err == nil {
		return nil
	}
	if !errors.Is(err, ErrOtherWriter) || !k.displaced.Holds() {
		k.Logger.Warn("chronos: cannot complete a last backup while stopping", "error", err,
			"advice", "unless another node has written a newer backup, repair the backup store, and start again with this directory")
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

// isWorthAnotherTry reports whether a last backup has failed with an error that may be transient, and the next start
// may need it.
func (k *Keeper) isWorthAnotherTry(err error, alone bool) bool {
	mayBeTransient := errors.As(err, new(storeError)) || IsDamage(err)
	if !mayBeTransient || !k.StartNeedsBackup || store.NeverUsed(k.State.Applied()) {
		return false
	}
	return !alone || !k.HasAll() // a node of a cluster can have more in its log than HasAll compares
}

// errMayBeBehind means that another node may have written a newer backup, so this node must not write one that sorts after it.
var errMayBeBehind = errors.New("may be newer")

// newestHas reports whether the newest backup comes from this cluster, and includes the log up to applied.
func (k *Keeper) newestHas(ctx context.Context, applied *store.Applied) bool {
	listed, _, err := k.inLogOrder(k.listForLast)(ctx)
	if err != nil || len(listed.files) == 0 {
		return false
	}
	head, err := headOf(ctx, k.Store, listed.files[0])
	if err != nil || head.GetLogId() != k.State.LogID() {
		return false
	}
	saved := position{head.GetTerm(), head.GetIndex()}
	return saved.compare(position{applied.GetTerm(), applied.GetIndex()}) >= 0
}

// WriteOnlyLast writes the last backup of a cluster node that has not completed its start, and so has no Keeper.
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

// writeLast makes one try of the last backup.
func (k *Keeper) writeLast(ctx context.Context, alone bool) error {
	v, err := k.poll(ctx, k.inLogOrder(k.listForLast))
	hasUnknownClaim := len(v.claimed) > 0 && !v.ownsNewest()
	if errors.Is(err, ErrOtherWriter) && hasUnknownClaim && !alone { // the other writer may be this node's own cluster
		return fmt.Errorf("%w, or the cluster has gone on without this node: %s %w", ErrOtherWriter, v.claimed[0].Name, errMayBeBehind)
	}
	if err != nil {
		return err
	}
	_ = k.recordUnusedUndo(ctx, v.listing)  // the backup matters more
	if v.saved && k.isSuspect(v.files[0]) { // the stop has interrupted the verification of that file
		if err := k.readBack(ctx, v.files[0], func() {}); err != nil && !IsDamage(err) {
			return err
		}
		v.saved = !k.isSuspect(v.files[0])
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

// claimLast commits a claim for the last backup. If a cluster cannot commit it, and has never claimed a backup, claimLast
// returns true: the backup is then written without a claim.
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

// wouldBeNewest reports whether a restore would prefer f to all files in the store. upTo is the last log entry in f.
func (k *Keeper) wouldBeNewest(ctx context.Context, v view, f File, upTo *store.Applied) (bool, error) {
	if len(v.files) == 0 {
		return true, nil
	}
	newest := v.files[0]
	if !f.hasSameRank(newest) {
		return compareFiles(f, newest) < 0, nil
	}
	theirs, err := positionOf(ctx, k.Store, newest)
	isGone := !v.isNew && errors.Is(err, fs.ErrNotExist)
	if isGone || IsDamage(err) || newest.Name == k.damaged {
		return true, nil
	}
	return theirs.compare(position{upTo.GetTerm(), upTo.GetIndex()}) < 0, err
}
