package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store"
)

// purgedName is the file with the time of the last purge. Data that was erased before that time has left this node's
// files.
const purgedName = "purged"

// PurgedAt returns the time that NotePurged has written. It is zero if the file is missing or damaged, which costs
// one more purge.
func (d *Directory) PurgedAt() time.Time {
	text, _ := os.ReadFile(filepath.Join(d.path, purgedName))
	at, _ := time.Parse(time.RFC3339Nano, strings.TrimSpace(string(text)))
	return at
}

// NotePurged notes that the files have nothing that was erased before a time.
func (d *Directory) NotePurged(at time.Time) error {
	if err := d.State.Displaced(); err != nil {
		return err
	}
	return store.WriteDurably(filepath.Join(d.path, purgedName), []byte(at.UTC().Format(time.RFC3339Nano)+"\n"))
}

// CheckQuarantine returns an error if files went to quarantine before a purge, and so may have erased data. A purge
// leaves such files alone, because they may be all that is left of some writes.
func (d *Directory) CheckQuarantine(purgedAt time.Time) error {
	if path := disk.QuarantineBefore(d.path, purgedAt); path != "" {
		return fmt.Errorf("%q may have some; delete it", path)
	}
	return nil
}

// RemoveOldSnapshots removes all snapshots but the two that a purge has taken. Windows cannot remove a snapshot that
// Raft has open for a follower, so RemoveOldSnapshots waits until Raft closes it, or until ctx ends. Purging again
// later would not help: while a follower is down, Raft nearly always has a snapshot open.
func (d *Directory) RemoveOldSnapshots(ctx context.Context) error {
	s := d.snapshots()
	for {
		if err := s.removeOld(); err != nil {
			return err
		}
		err := s.checkOldRemoved()
		if !errors.Is(err, errOldSnapshot) {
			return err
		}
		if sleep.For(ctx, time.Second) != nil {
			return err
		}
	}
}

// AwaitOldStateGone waits until the files of a replaced state are removed, or until ctx ends. The store removes them in
// the background, once their last reader, such as a backup, has left.
func (d *Directory) AwaitOldStateGone(ctx context.Context) error {
	backoff := sleep.Backoff{First: 10 * time.Millisecond, Max: time.Minute}
	for {
		generations, err := disk.Generations(d.Path())
		if err != nil || len(generations) <= 1 {
			return err
		}
		if err := sleep.For(ctx, backoff.Next()); err != nil {
			return err
		}
	}
}

// BeginsAt returns when a leader wrote the oldest entry of the log, if the directory has exactly one snapshot, which
// ends just before that entry. Otherwise it returns the zero time. For a node that has just joined with an empty
// directory, the files have no data that was erased before this time.
func (d *Directory) BeginsAt() time.Time {
	first, err := d.Log.FirstIndex()
	if err != nil {
		return time.Time{}
	}
	snapshots, err := d.Snapshots.List()
	if err != nil || len(snapshots) != 1 || snapshots[0].Index+1 != first {
		return time.Time{}
	}
	l, err := d.Log.readEntry(first)
	if err != nil {
		return time.Time{}
	}
	return l.AppendedAt
}
