package backups

import (
	"cmp"
	"context"
	"io"
	"math"
	"slices"

	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/store"
)

// position is the last log entry that a backup has.
type position struct{ term, index uint64 }

// compare orders positions by term and then by index, as an election does. The index alone would not do: a leader that
// is cut off goes on appending entries that nobody commits.
func (p position) compare(other position) int {
	return cmp.Or(cmp.Compare(p.term, other.term), cmp.Compare(p.index, other.index))
}

// headOf reads the head of a file.
func headOf(ctx context.Context, s backup.Store, f File) (head *store.Backup, err error) {
	err = Read(ctx, s, f.Name, func(r io.Reader) (err error) {
		head, err = store.ReadBackup(r)
		return err
	})
	return head, err
}

// positionOf reads the position of a file from its head, because the name has no term.
func positionOf(ctx context.Context, s backup.Store, f File) (position, error) {
	head, err := headOf(ctx, s, f)
	return position{head.GetTerm(), head.GetIndex()}, err
}

// List returns the backups in a store, newest first.
func List(ctx context.Context, s backup.Store) ([]File, error) {
	l, err := new(listCache).listOnce(ctx, s)
	if err != nil {
		return nil, err
	}
	return breakTies(ctx, s, l.files)
}

// breakTies returns files in their true order. If several nodes have written different states under the newest
// claim, the names do not tell that order, so it reads the head of each of these files.
func breakTies(ctx context.Context, s backup.Store, files []File) ([]File, error) {
	tied := files
	if i := slices.IndexFunc(files, func(f File) bool { return !f.hasSameRank(files[0]) }); i >= 0 {
		tied = files[:i]
	}
	if !slices.ContainsFunc(tied, func(f File) bool { return f.digest != files[0].digest }) {
		return files, nil
	}
	positions := map[string]position{}
	for _, f := range tied {
		p, err := positionOf(ctx, s, f)
		if IsDamage(err) {
			p = position{term: math.MaxUint64} // it may be the newest, so a restore must report it
		} else if err != nil {
			return nil, err
		}
		positions[f.Name] = p
	}
	files = slices.Clone(files)
	slices.SortStableFunc(files[:len(tied)], func(a, b File) int { return positions[b.Name].compare(positions[a.Name]) })
	return files, nil
}
