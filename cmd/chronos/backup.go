package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
)

// backupCommand writes a backup to a file.
func (c *command) backupCommand() *cobra.Command {
	return &cobra.Command{
		Use: "backup FILE", Short: "Write a backup",
		Long: `Write a backup of all jobs and their history. Scheduler.Restore reads it.

The file is a secret: it has payloads, outputs and the secrets of webhooks. It
replaces an older one only when it is complete. A running program has to allow
backups (chronoshttp.Config.AllowBackup).

A node without a leader sends what it has, which may lack the newest writes.
Such a backup replaces no file.`,
		Example: `  chronos backup jobs.backup
  chronos backup jobs.backup --dir /var/lib/billing/chronos`,
		Args: needs("a file to write"),
		RunE: func(cmd *cobra.Command, args []string) error {
			a, err := c.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer a.close()
			resp, err := a.send(cmd.Context(), http.MethodGet, "/backup", nil, nil)
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			withoutLeader := resp.Header.Get("Chronos-Without-Leader") != ""
			if _, err := os.Lstat(args[0]); withoutLeader && err == nil {
				return fmt.Errorf("the node has no leader, so its state may be older than %s; name a file that does not exist", args[0])
			}
			size, err := replaceFile(args[0], resp.Body)
			if err != nil {
				return fmt.Errorf("the backup is not complete, and was removed: %w", err)
			}
			if withoutLeader {
				c.warn("The node has no leader. The backup lacks the writes that have not reached it.")
			}
			if c.json {
				return c.printJSON(map[string]any{"file": args[0], "bytes": size})
			}
			return c.say("%s has %d bytes", args[0], size)
		},
	}
}

// replaceFile writes a file that only this user can read. If that fails, the earlier file stays.
func replaceFile(path string, content io.Reader) (size int64, err error) {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*.new")
	if err != nil {
		return 0, err
	}
	size, err = io.Copy(f, content)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name())
	}
	return size, err
}
