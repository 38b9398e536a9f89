package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/chronos-go/chronos/internal/disk"
)

// Dir returns the Store that keeps its files in a directory, readable only by this user. Choose one that
// outlives the machine, such as a network volume. In a cluster, all nodes must see the same directory.
//
// The volume must rename a file atomically, and each machine must see the new files of the others at once. On a mount
// that caches its listings, as "rclone mount" does for 5 minutes, two schedulers can both get the lock on the
// backups, and run each job twice. For object storage, use the module github.com/chronos-go/chronos/backup/s3store
// instead of a mount.
//
// Dir syncs each file, and then the directory. It also works on a mount that cannot sync a directory, where a power
// cut of the file server can lose the newest files.
//
// The directory must exist; Dir does not create it. Name a subdirectory of the volume, such as
// /mnt/backups/chronos, and create it once, by hand. If the volume is not mounted, the missing subdirectory then
// causes an error, whereas the empty mount point would look like a store without backups.
func Dir(path string) Store { return dir(path) }

type dir string

const (
	// partialPrefix begins the name of a file while it is written.
	partialPrefix = ".chronos-partial-"
	// abandonedAfter is how long such a file has not grown when it counts as that of a killed process.
	abandonedAfter = time.Hour
)

// pathOf returns where the file with a name is.
func (d dir) pathOf(ctx context.Context, name string) (string, error) {
	if d == "" {
		return "", errors.New("the path of the directory for backups is empty")
	}
	if !filepath.IsLocal(name) || filepath.Base(name) != name || strings.HasPrefix(name, ".") {
		return "", fmt.Errorf("%q is not a name for a backup", name)
	}
	return filepath.Join(string(d), name), ctx.Err()
}

func (d dir) Put(ctx context.Context, name string, r io.Reader) error {
	return d.put(ctx, name, r, disk.SyncDir)
}

// put is Put with the function that syncs a directory, which tests replace.
func (d dir) put(ctx context.Context, name string, r io.Reader, syncDir func(string) error) error {
	path, err := d.pathOf(ctx, name)
	if err != nil {
		return err
	}
	f, err := d.createPartial()
	if err != nil {
		return err
	}
	if _, err = io.Copy(f, r); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close(), ctx.Err()); err == nil {
		err = disk.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, disk.Remove(f.Name()))
	}
	if err := syncDir(string(d)); !cannotSyncDir(err) {
		return err
	}
	return nil
}

// cannotSyncDir reports whether an error means that the mount offers no sync of a directory, as with some SMB and
// FUSE mounts. The file is then as durable as that mount can make it, and an error would prevent every backup.
func cannotSyncDir(err error) bool {
	return errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported)
}

// createPartial creates a partial file, and removes abandoned ones. It takes the current time from the new file,
// because the clock of a network volume may differ from that of this process. Only a volume that is too full for a
// new file leaves no choice but the process's clock.
func (d dir) createPartial() (*os.File, error) {
	f, err := os.CreateTemp(string(d), partialPrefix+"*")
	if disk.IsFull(err) { // abandoned files may have filled the volume
		d.removeAbandoned(time.Now())
		return os.CreateTemp(string(d), partialPrefix+"*")
	}
	if err != nil {
		return nil, err
	}
	if info, err := os.Lstat(f.Name()); err == nil { // not f.Stat, for which a mount may answer from its cache
		d.removeAbandoned(info.ModTime())
	}
	return f, nil
}

// removeAbandoned removes the partial files of killed processes. What it cannot remove, the next call does.
func (d dir) removeAbandoned(now time.Time) {
	entries, _ := os.ReadDir(string(d))
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), partialPrefix) {
			continue
		}
		if info, err := e.Info(); err == nil && now.Sub(info.ModTime()) > abandonedAfter {
			_ = disk.Remove(filepath.Join(string(d), e.Name()))
		}
	}
}

func (d dir) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	path, err := d.pathOf(ctx, name)
	if err != nil {
		return nil, err
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (d dir) List(ctx context.Context) ([]string, error) {
	entries, err := os.ReadDir(string(d))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w; mount or create the directory for backups", err)
	}
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if !e.IsDir() && !strings.HasPrefix(e.Name(), ".") {
			names = append(names, e.Name())
		}
	}
	return names, ctx.Err()
}

func (d dir) Delete(ctx context.Context, name string) error {
	path, err := d.pathOf(ctx, name)
	if err != nil {
		return err
	}
	if err := disk.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
