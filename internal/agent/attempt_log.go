package agent

import (
	"bytes"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/chronos-go/chronos/dispatch"
)

// An attempt keeps its first and its newest lines, within these limits in bytes.
const (
	firstBytesMax = 4 << 10
	lastBytesMax  = 12 << 10
	lineMax       = 2 << 10
)

// attemptLog is what an attempt has logged.
type attemptLog struct {
	mu       sync.Mutex
	first    []byte
	last     [][]byte
	lastSize int // of last
	missing  int // lines between first and last
	taken    bool

	output       []byte // for interim logs
	outputCut    bool
	awaitsCommit atomic.Bool
}

// Log adds a line to what an attempt has logged. After the attempt has ended, it does nothing.
func (a *Agent) Log(at *dispatch.Attempt, line []byte) {
	if state, ok := at.Tag.(*attemptState); ok {
		state.log.add(line)
		a.noteInterim(at, &state.log)
	}
}

// add keeps a copy of a line. The log keeps its first and its newest lines; when it is full, it drops
// lines between them.
func (l *attemptLog) add(line []byte) {
	line = bytes.ToValidUTF8(line[:min(len(line), lineMax)], nil)
	line = append(bytes.TrimSuffix(line, []byte("\n")), '\n')
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.taken: // the attempt has ended
		return
	case len(l.last) == 0 && l.missing == 0 && len(l.first)+len(line) <= firstBytesMax:
		l.first = append(l.first, line...)
		return
	}
	l.last = append(l.last, line)
	l.lastSize += len(line)
	for l.lastSize > lastBytesMax {
		l.missing++
		l.lastSize -= len(l.last[0])
		l.last = l.last[1:]
	}
}

// closeAndRead closes an attempt's log, so that later lines are ignored, and returns its text. A log that grew too
// long has only its first and last lines, with a note of how many were dropped between them.
func (l *attemptLog) closeAndRead() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.taken = true
	l.output = nil
	return l.textLocked()
}

// textLocked returns a copy of the log. The caller holds l.mu.
func (l *attemptLog) textLocked() []byte {
	text := bytes.Clone(l.first)
	if l.missing > 0 {
		text = fmt.Appendf(text, "(%d lines are missing here)\n", l.missing)
	}
	return append(text, bytes.Join(l.last, nil)...)
}

// takeLog returns what the attempt of a result has logged.
func takeLog(res dispatch.Result) []byte {
	if state, ok := res.Tag.(*attemptState); ok {
		return state.log.closeAndRead()
	}
	return nil
}
