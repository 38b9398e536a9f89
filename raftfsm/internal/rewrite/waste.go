package rewrite

import "context"

// Shrink writes bloated files anew. There is room, so it leaves two snapshots.
func (w *Rewriter) Shrink(ctx context.Context) error {
	if w.dir.Measure().IsMostlyGarbage() {
		if err := w.rewriteState(ctx); err != nil {
			return err
		}
	}
	if err := w.ShortenLog(ctx); err != nil {
		return err
	}
	return w.snapshotAgain(ctx)
}

// Renew takes a snapshot, and writes the files of the state and of the log anew if they are mostly waste.
func (w *Rewriter) Renew(ctx context.Context) error {
	files := w.dir.Measure()
	if files.HasOutgrownState() {
		if err := w.rewriteState(ctx); err != nil {
			return err
		}
	}
	sinceOlder := w.dir.Log.Growth()
	if err := w.snapshotAgain(ctx); err != nil {
		return err
	}
	if err := w.dir.MarkRunning(); err != nil {
		return err
	}
	if sinceOlder.SnapshotIndex == 0 || !files.HasOutgrownLog(sinceOlder.Bytes) {
		return nil
	}
	return w.dir.RewriteLog(ctx, sinceOlder.SnapshotIndex-1)
}
