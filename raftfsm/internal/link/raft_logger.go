package link

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/store"
)

// RaftLogger returns a logger that passes Raft's messages to log: Info as Debug, and Debug not at all,
// because Raft logs a lot.
func RaftLogger(log *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Level: hclog.Off, Output: io.Discard})
	l.RegisterSink(&raftLogSink{log: log, last: map[string]time.Time{}})
	return l
}

// raftLogSink logs the same warning or error at most every 30 s, and in between at level Debug.
// While a follower is down, a leader logs one several times a second.
type raftLogSink struct {
	log *slog.Logger

	mu   sync.Mutex
	last map[string]time.Time // when it was passed on, by message
}

const (
	repeatAfter = 30 * time.Second
	messagesMax = 200 // Raft has fewer
)

// isNew reports whether a message was not passed on in the last 30 s.
func (s *raftLogSink) isNew(msg string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at, ok := s.last[msg]; ok && time.Since(at) < repeatAfter {
		return false
	}
	if len(s.last) >= messagesMax {
		clear(s.last)
	}
	s.last[msg] = time.Now()
	return true
}

// Accept passes a message of Raft on to the node's log, unless it is one of Raft's debug messages.
func (s *raftLogSink) Accept(name string, level hclog.Level, msg string, args ...any) {
	if level < hclog.Info {
		return
	}
	to := s.levelFor(level, msg, args)
	if !s.log.Enabled(context.Background(), to) {
		return
	}
	for i, a := range args {
		if f, ok := a.(hclog.Format); ok && len(f) > 0 { // a format string and its arguments
			args[i] = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
	}
	s.log.Log(context.Background(), to, "chronos: "+name+": "+msg, args...)
}

// routineMessages are warnings of Raft about what happens in each rollout.
var routineMessages = map[string]bool{
	"found temporary snapshot":                   true, // one that is being written or removed
	"failed to get previous log":                 true, // a follower is behind
	"appendEntries rejected, sending older logs": true, // and its leader finds out how far
	"failed to get log":                          true, // so it gets a snapshot; the log itself reports damage
	"skipping application of old log":            true, // a follower has started with all that is committed
	"peer has newer term, stopping replication":  true, // the next leader has taken over
}

// levelFor returns the level at which a message of Raft is logged. Warnings and errors keep theirs, unless
// they are harmless or were logged already. All else gets Debug.
func (s *raftLogSink) levelFor(level hclog.Level, msg string, args []any) slog.Level {
	isProblem := level == hclog.Warn || level == hclog.Error
	switch {
	case !isProblem, routineMessages[msg], aboutKnownCause(args), !s.isNew(msg):
		return slog.LevelDebug
	case level == hclog.Warn:
		return slog.LevelWarn
	}
	return slog.LevelError
}

// aboutKnownCause reports whether the arguments of a Raft log message contain an error that needs no
// line: a full disk, which its node logs already, a snapshot with nothing new, which Raft logs as an
// error before v1.8.0, or a connection that this node has closed itself.
func aboutKnownCause(args []any) bool {
	for _, a := range args {
		if err, ok := a.(error); ok && (store.DiskFull(err) || errors.Is(err, raft.ErrNothingNewToSnapshot) || errors.Is(err, net.ErrClosed)) {
			return true
		}
	}
	return false
}

// peerHandler lowers Raft's errors about connections to other nodes to warnings. Raft tries again
// by itself, and even a planned restart of a node causes some of them.
type peerHandler struct {
	slog.Handler
	allAboutPeers bool // all messages are about connections
}

// PeerErrorsAsWarnings returns a logger that lowers Raft's errors about other nodes to warnings,
// because Raft tries again by itself.
func PeerErrorsAsWarnings(log *slog.Logger) *slog.Logger {
	return slog.New(peerHandler{Handler: log.Handler()})
}

// allErrorsAsWarnings returns a logger for Raft's transport. All its errors are about connections to
// other nodes, which Raft tries again by itself.
func allErrorsAsWarnings(log *slog.Logger) *slog.Logger {
	return slog.New(peerHandler{Handler: log.Handler(), allAboutPeers: true})
}

// Handle implements slog.Handler. It lowers errors about other nodes to warnings, because Raft tries
// again by itself.
func (p peerHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level > slog.LevelWarn && (p.allAboutPeers || aboutPeer(r)) {
		r.Level = slog.LevelWarn
	}
	if !p.Enabled(ctx, r.Level) {
		return nil
	}
	return p.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (p peerHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return peerHandler{p.Handler.WithAttrs(attrs), p.allAboutPeers}
}

// WithGroup implements slog.Handler.
func (p peerHandler) WithGroup(name string) slog.Handler {
	return peerHandler{p.Handler.WithGroup(name), p.allAboutPeers}
}

// aboutPeer reports whether a message names another node.
func aboutPeer(r slog.Record) (found bool) {
	r.Attrs(func(a slog.Attr) bool {
		found = found || a.Key == "peer" || a.Key == "target"
		return !found
	})
	return found
}

// UntilClosing returns a logger for Raft that leaves out the failure of a snapshot once closing is closed. Close
// interrupts snapshots, and Raft turns that cause into text.
func UntilClosing(log hclog.Logger, closing <-chan struct{}) hclog.Logger {
	return closingLogger{log, closing}
}

type closingLogger struct {
	hclog.Logger
	closing <-chan struct{}
}

func (l closingLogger) Error(msg string, args ...any) {
	select {
	case <-l.closing:
		if msg == "failed to take snapshot" {
			return
		}
	default:
	}
	l.Logger.Error(msg, args...)
}
