package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/backups"
	"github.com/chronos-go/chronos/store"
)

// backupsCommand reads the files of backups.
func (c *command) backupsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "backups", Short: "List and verify backups",
		Long:    `List and verify backups. This needs no scheduler.`,
		Example: `  chronos backups list /mnt/backups`,
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(&cobra.Command{
		Use: "list DIRECTORY", Short: "List the automatic backups in a directory",
		Long: `List the automatic backups in a directory (chronos.Options.Backups). The first
is the newest, which a new scheduler restores.`,
		Example: `  chronos backups list /mnt/backups`,
		Args:    needs("the directory of the backups"),
		RunE:    c.listBackups,
	}, &cobra.Command{
		Use: "verify FILE", Short: "Check that a backup is whole",
		Long: `Read a backup to its end, and check all its checksums. The exit code is 3 if it
is damaged or cut off. FILE may be - for standard input.`,
		Example: `  chronos backups verify jobs.backup
  age -d -i key.txt jobs.backup | chronos backups verify -`,
		Args: needs("the file of a backup"),
		RunE: c.verifyBackup,
	})
	return cmd
}

// listedBackup is a line of the list.
type listedBackup struct {
	Name  string    `json:"name"`
	Time  time.Time `json:"time"`
	Bytes int64     `json:"bytes"`
}

func (c *command) listBackups(cmd *cobra.Command, args []string) error {
	files, err := backups.List(cmd.Context(), backup.Dir(args[0]))
	if err != nil {
		return err
	}
	list := []listedBackup{}
	for _, f := range files {
		info, err := os.Stat(filepath.Join(args[0], f.Name))
		if errors.Is(err, os.ErrNotExist) { // its scheduler has just removed it
			continue
		} else if err != nil {
			return err
		}
		list = append(list, listedBackup{f.Name, f.Time, info.Size()})
	}
	if c.json {
		return c.printJSON(list)
	}
	if len(list) == 0 {
		return c.say("%s has no automatic backups", args[0])
	}
	t := c.table(nil, "TIME", "AGE", "BYTES", "FILE")
	for _, b := range list {
		t.add(cell{text: c.formatTime(b.Time)}, cell{text: fromNow(b.Time)}, cell{text: strconv.FormatInt(b.Bytes, 10)}, cell{text: b.Name})
	}
	return t.print()
}

func (c *command) verifyBackup(_ *cobra.Command, args []string) error {
	in := c.in
	if args[0] != "-" {
		f, err := os.Open(args[0])
		if err != nil {
			return err
		}
		defer f.Close()
		in = f
	}
	head, applied, err := store.VerifyBackup(bufio.NewReader(in))
	if errors.Is(err, store.ErrCorrupt) {
		return badResult(fmt.Sprintf("%s: %v", args[0], err))
	} else if err != nil {
		return err
	}
	at := time.Unix(0, head.At).UTC()
	if c.json {
		return c.printJSON(map[string]any{"file": args[0], "time": at, "node": head.Node, "cluster": head.Cluster, "records": applied.Records})
	}
	return c.say("the backup is whole: %d records, written by node %s at %s", applied.Records, head.Node, c.formatTime(at))
}
