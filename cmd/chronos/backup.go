package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/internal/disk"
)

// backupCommand writes a backup to a file.
func (c *command) backupCommand() *cobra.Command {
	return &cobra.Command{
		Use: "backup FILE", Short: "Write a backup",
		Long: `Write a backup of all jobs and their history. Scheduler.Restore reads it.

The file is a secret: it has payloads, outputs and the secrets of webhooks. It
replaces an older one only when it is complete. A running program has to allow
backups (chronoshttp.Config.AllowBackup).

If three requests reach no node that has a leader, the command warns, and saves
the state of the node itself. That may lack the newest writes, so it replaces no
file.`,
		Example: `  chronos backup jobs.backup
  chronos backup jobs.backup --dir /var/lib/billing/chronos`,
		Args: needs("a file to write"),
		RunE: func(cmd *cobra.Command, args []string) error {
			a, err := c.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer a.close()
			return c.saveBackup(cmd.Context(), a, args[0])
		},
	}
}

// saveBackup writes a backup to a file. A backup that may be stale replaces no file.
func (c *command) saveBackup(ctx context.Context, a *api, path string) error {
	resp, err := a.requestBackup(ctx)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err := os.Lstat(path); err == nil && isOwnState(resp) {
		return fmt.Errorf("the node has no leader, so its state may be older than %s; ask a node that has one, or name a file that does not exist", path)
	}
	size, err := replaceFile(path, resp.Body)
	if err != nil {
		return fmt.Errorf("the backup is not complete, and was removed: %w", err)
	}
	result := map[string]any{"file": path, "bytes": size}
	if isOwnState(resp) {
		result["own_state"] = true
		c.warn("WARNING: THIS BACKUP MAY BE OUT OF DATE.\n" +
			"The node has no leader. The backup lacks the writes that have not reached it.\n" +
			"Keep your other backups. If another node has a leader, ask that node instead.")
	}
	if c.json {
		return c.printJSON(result)
	}
	return c.say("%s has %d bytes", path, size)
}

// backupTries is how often the command asks for a current backup. An election may end meanwhile, or a load balancer may
// choose a node that has a leader.
const backupTries = 3

// requestBackup returns an answer with a current backup. If no request reaches a node that has a leader, it asks for
// the node's own state.
func (a *api) requestBackup(ctx context.Context) (*http.Response, error) {
	noReuse := http.Header{"Connection": {"close"}} // a load balancer ties a connection to one node
	for range backupTries {
		resp, err := a.send(ctx, http.MethodGet, "/backup", nil, noReuse)
		if refused, ok := errors.AsType[*apiError](err); !ok || refused.Code != "no-leader" {
			return resp, err
		}
	}
	return a.send(ctx, http.MethodGet, "/backup?own_state=true", nil, nil)
}

// isOwnState reports whether a backup has only what the answering node has received.
func isOwnState(resp *http.Response) bool { return resp.Header.Get("Chronos-Without-Leader") != "" }

// replaceFile writes a file that only this user can read. If that fails, the earlier file stays.
func replaceFile(path string, content io.Reader) (size int64, err error) {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*.new")
	if err != nil {
		return 0, err
	}
	size, err = io.Copy(f, content)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = disk.Rename(f.Name(), path)
	}
	if err != nil {
		_ = disk.Remove(f.Name())
	}
	return size, err
}
