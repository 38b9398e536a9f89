package chronos

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// This file finds the periods in which no program was running, whose due times an absent job does not skip.

// A longDowntime is the time before the start of a cluster's node. Any leader would have ended the session of that node, so
// if none has, the whole cluster was down.
type longDowntime struct {
	endedAt    time.Time // zero if the node was not down for long, or has not run before
	wasNoticed atomic.Bool
}

// observe looks for the end of a node's session. A state that another node has sent can hide that.
func (d *longDowntime) observe(eff *raftfsm.Effects, node string) {
	isNoticed := eff.Restored
	for _, session := range eff.Expired {
		isNoticed = isNoticed || session.Node == node
	}
	if isNoticed {
		d.wasNoticed.Store(true)
	}
}

// notePreviousRun notes when the previous process has stopped running. previous is its session, or nil.
func (s *Scheduler) notePreviousRun(previous *store.Session, logTime int64) {
	last, assumed := timeFrom(logTime), s.now() // a process that was killed during Run may have been idle for long
	if previous != nil && previous.Capacity == 0 {
		last, assumed = timeFrom(previous.At), timeFrom(previous.At)
	}
	ranUntil := s.notes().NotePreviousLife(last, assumed)
	c := s.options.Cluster
	if c != nil && previous != nil && !previous.Expired && !ranUntil.IsZero() && s.now().Sub(ranUntil) > lateGrace+c.Lease {
		s.downtime.endedAt = time.Now()
	}
}

// noteRunning notes until when Run goes on. A process may be killed, so it does that at each full minute, when most jobs are
// due. After an hour, it spares the disk of an idle service, and goes by full hours.
func (s *Scheduler) noteRunning(ctx context.Context) {
	for began := time.Now(); ; {
		step := time.Minute
		if time.Since(began) >= time.Hour {
			step = time.Hour
		}
		now := s.now()
		if sleep.For(ctx, now.Truncate(step).Add(step).Sub(now)) != nil {
			s.notes().EndRunning(s.now())
			return
		}
		s.notes().NoteRunning(s.now())
	}
}

// othersWereDown reports whether no other node has run a program since the last Run of this one.
func (s *Scheduler) othersWereDown() bool {
	if s.options.Cluster == nil || len(s.node.HasVoteByMember()) == 1 {
		return true
	}
	d := &s.downtime
	return !d.wasNoticed.Load() && time.Since(d.endedAt) < lateGrace
}

// downtimes returns the periods in which this node knows that no program was running. A late call may still come
// within lateGrace, so until then this program does not count as one without its job.
func (s *Scheduler) downtimes(now time.Time) (periods []store.Period) {
	for _, d := range s.notes().Downtimes(now, lateGrace, s.othersWereDown()) {
		periods = append(periods, store.Period{From: d.From.UnixNano() + 1, To: d.To.UnixNano()})
	}
	return periods
}
