package link

import (
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Raft gives each request a fixed time, and sends it again from its beginning if that is over. So on a slow link or
// disk, a large request would never arrive. The streams limit only the time without progress.

const (
	// snapshotRequest is the first byte of Raft's encoding of an InstallSnapshot request.
	snapshotRequest = 2
	// progressStep is how many bytes of entries must be sent within RaftTimeout.
	progressStep = 32 << 10
	// installLimit is how long a follower may take to store a part of a snapshot, or to load all of it. The
	// SilenceWatch notices much sooner if the follower or the connection is gone.
	installLimit = time.Hour
)

// outgoingStream is a connection that Raft has made. Requests and answers alternate on it.
type outgoingStream struct {
	*watchedConn
	inRequest  bool // bytes have gone since the last answer
	isSnapshot bool // they are of a snapshot
}

// Write implements net.Conn.
func (s *outgoingStream) Write(b []byte) (sent int, err error) {
	if !s.inRequest && len(b) > 0 {
		s.inRequest = true
		s.isSnapshot = b[0] == snapshotRequest
	}
	s.asked(len(b))
	if s.isSnapshot {
		return s.writeWithin(installLimit, b)
	}
	for part := range slices.Chunk(b, progressStep) {
		n, err := s.writeWithin(RaftTimeout, part)
		sent += n
		if err != nil {
			return sent, err
		}
	}
	return sent, nil
}

// writeWithin writes a part of a request. If it is the last, the answer must come within limit, too.
func (s *outgoingStream) writeWithin(limit time.Duration, part []byte) (int, error) {
	defer s.noteProgress()
	_ = s.SetDeadline(time.Now().Add(limit))
	return s.watchedConn.Write(part)
}

// Read implements net.Conn.
func (s *outgoingStream) Read(b []byte) (int, error) {
	s.inRequest = false
	defer s.answered(math.MaxInt64)
	return s.watchedConn.Read(b)
}

// incomingStream is a connection that Raft has accepted. It fails if a request breaks off: Raft does nothing
// else while it reads a snapshot, and would wait for the rest without a limit.
type incomingStream struct {
	net.Conn
	receiving  *busyTime
	inRequest  bool        // bytes have come since the last answer
	inSnapshot atomic.Bool // and they are of a snapshot
}

// Read implements net.Conn.
func (s *incomingStream) Read(b []byte) (int, error) {
	if s.inRequest {
		return s.readRest(b)
	}
	s.inRequest = true
	n, err := s.Conn.Read(b)
	if n > 0 && b[0] == snapshotRequest {
		s.receiving.begin()
		s.inSnapshot.Store(true)
	}
	return n, err
}

// readRest reads more of a request that has begun.
func (s *incomingStream) readRest(b []byte) (int, error) {
	s.receiving.begin()
	defer s.receiving.end()
	_ = s.SetReadDeadline(time.Now().Add(RaftTimeout))
	defer func() { _ = s.SetReadDeadline(time.Time{}) }()
	return s.Conn.Read(b)
}

// Write implements net.Conn.
func (s *incomingStream) Write(b []byte) (int, error) {
	s.inRequest = false
	s.endSnapshot()
	return s.Conn.Write(b)
}

// Close implements net.Conn.
func (s *incomingStream) Close() error {
	s.endSnapshot()
	return s.Conn.Close()
}

func (s *incomingStream) endSnapshot() {
	if s.inSnapshot.Swap(false) {
		s.receiving.end()
	}
}

// busyTime adds up the time in which at least one of several operations runs.
type busyTime struct {
	mu      sync.Mutex
	running int
	sum     time.Duration
	summed  time.Time // up to when
}

func (b *busyTime) begin()               { b.add(1) }
func (b *busyTime) end()                 { b.add(-1) }
func (b *busyTime) total() time.Duration { return b.add(0) }

// add changes the number of running operations, and returns the sum so far.
func (b *busyTime) add(operations int) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	if b.running > 0 {
		b.sum += now.Sub(b.summed)
	}
	b.summed = now
	b.running += operations
	return b.sum
}
