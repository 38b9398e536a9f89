//go:build backups

package main

import (
	"flag"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
)

// Only trees from feature level 5 on have automatic backups.
func init() {
	store := flag.String("store", "", "the directory of the backups, from which a new node restores")
	carryOn := flag.Bool("carry-on", false, "RestoreOptions.CarryOn")
	addBackups = func(o *chronos.Options) {
		o.Backups = &chronos.Backups{Store: backup.Dir(*store), Interval: time.Second, Restore: &chronos.RestoreOptions{CarryOn: *carryOn}}
	}
}
