// Package backup defines where a scheduler stores its automatic backups (chronos.Options.Backups): the interface
// [Store], and [Dir] for a directory.
//
// Object storage and encryption are modules of their own, so that other programs do not carry their
// dependencies: github.com/chronos-go/chronos/backup/s3store and …/backup/agestore.
package backup

import (
	"context"
	"errors"
	"io"
)

// Store keeps a scheduler's backups as named files. The scheduler chooses the names, which consist of at most 200
// ASCII letters, digits, hyphens and dots. It never uses a name twice, and leaves files with other names alone.
//
// The names of backups end in ".backup". The scheduler's other files are empty, and it never opens them. Most are lock
// files, of which it writes one about every ten seconds. List must show a file as soon as Put has returned, or two
// schedulers can miss each other's locks.
//
// The methods must be safe for concurrent use, and should return when their context ends. The scheduler ends the
// context after two minutes without progress, and repeats a call that has failed. List shows no progress, so it has ten
// minutes at first, and later four times its usual duration, but at least two minutes.
type Store interface {
	// Put reads r to its end, and stores the content durably. Its size is not known in advance. The name
	// must not appear in List before the file is whole, and never if reading r fails.
	Put(ctx context.Context, name string, r io.Reader) error
	// Open reads a file. ctx lasts until the reader is closed. If the transfer is cut off, the reader must
	// return another error than io.EOF, or the backup counts as damaged.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns the names of all files, in any order. A store that is missing or cannot be reached must
	// return an error: an empty list lets a new scheduler start without jobs.
	List(ctx context.Context) ([]string, error)
	// Delete removes a file. A missing file is not an error. If Delete always fails, backups still work, but old files
	// pile up and slow down each restore.
	Delete(ctx context.Context, name string) error
}

// ErrDamaged is for a Store that finds the content of a file damaged, for example while it decrypts. If Open
// or its reader returns an error that matches it, a restore goes on with the backup before. After any other
// error the restore fails, because the file may be intact.
var ErrDamaged = errors.New("the backup is damaged")
