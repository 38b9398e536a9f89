package raftfsm

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/chronos-go/chronos/raftfsm/internal/formation"
	"github.com/chronos-go/chronos/raftfsm/internal/link"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/store"
)

// Errors that callers can distinguish. A full disk is store.ErrDiskFull. Damage that could not be
// repaired is store.ErrCorrupt (see DamageError).
var (
	// ErrClosed means that the node was closed.
	ErrClosed = link.ErrClosed
	// ErrNotClosed means that Close has not ended in time. It continues, and can be called again.
	ErrNotClosed = errors.New("not closed yet")
	// ErrNoLeader means that for some time no node could commit anything.
	ErrNoLeader = errors.New("no leader")
	// ErrStopped means that the state machine found something that it must not skip, or is stuck, or that the
	// disk of the log failed. It wraps the cause. The node can still be read, but commits nothing
	// until your program opens it again.
	ErrStopped = errors.New("node stopped")
	// ErrTooLarge means that a single command exceeds what one log entry may hold.
	ErrTooLarge = errors.New("command too large")
	// ErrUncertain accompanies another error if the command may have been applied, or may be later.
	// It does not follow the commands of a later call. Propose it again with the same ID to get its result.
	ErrUncertain = errors.New("the command may still be applied")
	// ErrWrongNode means that the directory belongs to a node of another name.
	ErrWrongNode = storage.ErrWrongNode
	// ErrWrongCluster means that the directory belongs to another cluster, or to none.
	ErrWrongCluster = storage.ErrWrongCluster
	// ErrNeedsCluster means that the directory of a member was opened without Config.Cluster.
	ErrNeedsCluster = storage.ErrNeedsCluster
	// ErrRemoved means that the node was a member, and was removed from the cluster.
	ErrRemoved = errors.New("the node was removed from the cluster")
	// ErrLeftBehind means that the cluster was recovered from the loss of its majority, and that
	// this directory is from before that, or from another recovery.
	ErrLeftBehind = errors.New("the directory was left behind when the cluster was recovered")
	// ErrDiverged means that the state of this node was not that of the other members.
	ErrDiverged = errors.New("the state of this node is not that of the others")
	// ErrForgotten means that the cluster knows this node, but the node's directory is empty.
	ErrForgotten = errors.New("the cluster knows this node, whose directory is empty")
)

// ErrRefused means that a recovery or a removal was refused, because the state of the members does not allow it.
// Nothing was changed.
var ErrRefused = errors.New("refused")

// refusal is an error that matches ErrRefused. Its text may come from another node.
type refusal string

func (r refusal) Error() string { return string(r) }
func (refusal) Unwrap() error   { return ErrRefused }

func refusef(format string, args ...any) error { return refusal(fmt.Sprintf(format, args...)) }

// entryResult is the outcome of one log entry: a result for each command, or the reason why the
// state machine stopped.
type entryResult struct {
	results []*Result
	err     error
}

// DamageError reports a file that cannot be trusted and could not be rebuilt.
// It matches store.ErrCorrupt.
type DamageError = storage.DamageError

// PeersError says why a peers file was refused. Nothing was changed.
type PeersError = storage.PeersError

// AdvertiseError means that Cluster.Advertise leads to another process.
type AdvertiseError = formation.AdvertiseError

// stoppedBy returns the error for callers of a node whose state machine has stopped: ErrClosed after
// Close, and otherwise ErrStopped with the cause.
func stoppedBy(cause error) error {
	if errors.Is(cause, ErrClosed) {
		return ErrClosed
	}
	return fmt.Errorf("%w: %w", ErrStopped, cause)
}

// uncertain adds to an error that the command may be applied nevertheless.
func uncertain(err error) error { return fmt.Errorf("%w (%w)", err, ErrUncertain) }

// RetryLevel returns the level at which a caller that tries again logs err. A full disk, a missing
// leader and a node that closes get Debug. Each is logged when it begins and ends, and not again
// with every attempt.
func RetryLevel(err error) slog.Level {
	for _, lasting := range []error{store.ErrDiskFull, ErrNoLeader, ErrClosed} {
		if errors.Is(err, lasting) {
			return slog.LevelDebug
		}
	}
	return slog.LevelWarn
}
