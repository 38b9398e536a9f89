package raftfsm

import (
	"log/slog"

	"github.com/chronos-go/chronos/raftfsm/internal/link"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// Detach prepares a copy of a node's directory for a program that only reads it. OpenNode then
// opens the copy without Config.Cluster, and connects to nobody. Detach returns the name of the
// node, which OpenNode needs. The error is fs.ErrNotExist if the directory has no log.
//
// Never call it for the directory of a node itself: that node would leave its cluster.
func Detach(copied string) (node string, err error) {
	quiet := slog.New(slog.DiscardHandler)
	return storage.Detach(storage.Config{Dir: copied, Level: Level, LockTimeout: -1, NoSync: true, Logger: quiet, RaftLogger: link.RaftLogger(quiet)})
}
