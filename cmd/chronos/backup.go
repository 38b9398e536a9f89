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
	var withoutLeader bool
	cmd := &cobra.Command{
		Use: "backup FILE", Short: "Write a backup",
		Long: `Write a backup of all jobs and their history. Scheduler.Restore reads it.

The file is a secret: it has payloads, outputs and the secrets of webhooks. It
replaces an older one only when it is complete. A running program has to allow
backups (chronoshttp.Config.AllowBackup).

A cluster needs a leader for a backup. If it has lost its majority,
--without-leader saves what the node that answers has. That may lack the newest
writes, so give it a file of its own.`,
		Example: `  chronos backup jobs.backup
  chronos backup rescued.backup --without-leader
  chronos backup jobs.backup --dir /var/lib/billing/chronos`,
		Args: needs("a file to write"),
		RunE: func(cmd *cobra.Command, args []string) error {
			a, err := c.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer a.close()
			path := "/backup"
			if withoutLeader {
				path += "?without_leader=true"
			}
			resp, err := a.send(cmd.Context(), http.MethodGet, path, nil, nil)
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			size, err := replaceFile(args[0], resp.Body)
			if err != nil {
				return fmt.Errorf("the backup is not complete, and was removed: %w", err)
			}
			if withoutLeader {
				c.warn("This is the state of one node. It lacks the writes that have not reached that node.")
			}
			if c.json {
				return c.printJSON(map[string]any{"file": args[0], "bytes": size})
			}
			return c.say("%s has %d bytes", args[0], size)
		},
	}
	cmd.Flags().BoolVar(&withoutLeader, "without-leader", false, "save what one node has; it may lack the newest writes")
	return cmd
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
