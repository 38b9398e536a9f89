package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/backups"
	"github.com/chronos-go/chronos/store"
)

// backupsCommand lists and checks backups.
func (c *command) backupsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "backups", Short: "List and verify backups",
		Long:    `List and verify backups.`,
		Example: `  chronos backups list /mnt/backups`,
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(&cobra.Command{
		Use: "list [DIRECTORY]", Short: "List the automatic backups",
		Long: `List the automatic backups (chronos.Options.Backups) of the running program,
whatever its store, or those in a directory. The first is the newest. A new
scheduler with Backups.Restore loads the first that is not set aside.

To go back, stop all nodes, and start them with empty directories and with
Backups.RestoreBefore. That takes the newest backup from before its time, so
to get a listed backup, give it the time in the line above. The newer backups
are then set aside.`,
		Example: `  chronos backups list
  chronos backups list /mnt/backups`,
		Args: mayHave("the directory of the backups"),
		RunE: c.listBackups,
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
	apijson.StoredBackup
	Bytes *int64 `json:"bytes,omitempty"` // nil in a server's list, which has no sizes
}

func (c *command) listBackups(cmd *cobra.Command, args []string) (err error) {
	var list []listedBackup
	where := "the store"
	if len(args) == 0 {
		list, err = c.backupsOfServer(cmd.Context())
	} else {
		where = args[0]
		list, err = backupsInDirectory(cmd.Context(), where)
	}
	switch {
	case err != nil:
		return err
	case c.json:
		return c.printJSON(list)
	case len(list) == 0:
		return c.say("%s has no automatic backups", where)
	}
	t := c.table(nil, "TIME", "AGE", "BYTES", "STATE", "FILE")
	for _, b := range list {
		var size, state cell
		if b.SetAside {
			state.text = "set aside"
		}
		if b.Bytes != nil {
			size.text = strconv.FormatInt(*b.Bytes, 10)
		}
		t.add(cell{text: b.Time.In(c.zone).Format(time.RFC3339)}, cell{text: fromNow(b.Time)}, size, state, cell{text: b.Name})
	}
	if len(args) == 0 {
		t.remove("BYTES")
	}
	if !slices.ContainsFunc(list, func(b listedBackup) bool { return b.SetAside }) {
		t.remove("STATE")
	}
	return t.print()
}

func (c *command) backupsOfServer(ctx context.Context) ([]listedBackup, error) {
	hasServer := c.server != "" || c.env("CHRONOS_SERVER") != ""
	if c.dir != "" || !hasServer {
		return nil, usageError("list needs the directory of the backups, or the --server of a running program")
	}
	a, err := c.connectToServer()
	if err != nil {
		return nil, err
	}
	var answer apijson.StoredBackups
	err = a.get(ctx, "/backups", &answer)
	list := []listedBackup{}
	for _, b := range answer.Items {
		list = append(list, listedBackup{StoredBackup: b})
	}
	return list, err
}

func backupsInDirectory(ctx context.Context, dir string) ([]listedBackup, error) {
	files, err := backups.List(ctx, backup.Dir(dir))
	if err != nil {
		return nil, err
	}
	list := []listedBackup{}
	for _, f := range files {
		info, err := os.Stat(filepath.Join(dir, f.Name))
		if errors.Is(err, os.ErrNotExist) { // its scheduler has just removed it
			continue
		} else if err != nil {
			return nil, err
		}
		size := info.Size()
		list = append(list, listedBackup{apijson.StoredBackup{Name: f.Name, Time: f.Time, SetAside: f.SetAside}, &size})
	}
	return list, nil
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
