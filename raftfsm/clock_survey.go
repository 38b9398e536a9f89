package raftfsm

import (
	"context"
	"encoding/binary"
	"time"
)

// An election says nothing about a clock, and a leader's time makes jobs due on all nodes. So an elected node asks the
// voters what their machines' clocks show before it leads, and uses the clock that most of them agree with. In a tie,
// the clock nearest to the cluster's time so far wins, so the previous leader's time breaks the tie. But that time
// alone never counts, or a cluster would keep a wrong time after the node with the wrong clock has gone.

// surveyMax is how long a node waits for the clocks of the others. A slower answer would prove nothing.
const surveyMax = skewTolerance / 2

// answerClock answers the question askClock.
func (n *Node) answerClock() []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(n.cfg.Clock.own().UnixNano()))
}

// chooseClock decides which clock this node uses as the leader. Without answers from a majority, it changes nothing.
func (n *Node) chooseClock() {
	c := n.cfg.Clock
	offsets, conclusive := n.surveyClocks()
	if !conclusive {
		return
	}
	soFar := c.Now().Sub(c.own())
	offset := mostAgreedOffset(offsets, soFar)
	if offset.Abs() <= skewTolerance {
		n.useOwnClock()
		return
	}
	if (offset - soFar).Abs() > surveyMax/2 { // less is the error of the measurement
		c.leaders.Store(&clockReading{shows: c.own().Add(offset), at: time.Now()})
	}
	c.skew.Store(int64(-offset))
	c.differs.Warn(n.log, "chronos: this node's clock differs from those of other voters; leading by their time", "skew", (-offset).Round(time.Millisecond),
		"advice", "run NTP on all nodes; Member.ClockSkew in Status shows which clock is wrong")
}

// reviewClock is called at intervals on the leader. A leader that uses the time of other voters keeps asking them,
// because their clocks or its own may be set.
func (n *Node) reviewClock() {
	c := n.cfg.Clock
	if !c.Corrected() {
		n.useOwnClock()
	} else if c.reviewing.CompareAndSwap(false, true) {
		n.tasks.Go(func() {
			defer c.reviewing.Store(false)
			n.chooseClock()
		})
	}
}

// surveyClocks returns how far the clocks of the voters are ahead of this machine's, which comes first, and
// whether a majority has answered. It waits for no more answers once a majority agrees on a time.
func (n *Node) surveyClocks() (offsets []time.Duration, conclusive bool) {
	ctx, cancel := context.WithTimeout(context.Background(), surveyMax)
	defer cancel()
	members := n.HasVoteByMember()
	voters := 1
	answers := make(chan clockAnswer, len(members))
	for node, votes := range members {
		if votes && node != n.id {
			voters++
			n.tasks.Go(func() { answers <- n.askForClock(ctx, node) })
		}
	}
	offsets = []time.Duration{0}
	for range voters - 1 {
		a := <-answers
		if a.heard {
			offsets = append(offsets, a.offset)
			if countAgreeing(offsets, a.offset) > voters/2 {
				break
			}
		}
	}
	return offsets, len(offsets) > voters/2
}

// clockAnswer is what a voter has said about its clock.
type clockAnswer struct {
	heard  bool
	offset time.Duration
}

func (n *Node) askForClock(ctx context.Context, node string) clockAnswer {
	sent := time.Now()
	reply, _, err := n.controlClient.Ask(ctx, node, askClock, nil)
	if err != nil || reply.Code != replyDone || len(reply.Body) != 8 {
		return clockAnswer{}
	}
	shows := time.Unix(0, int64(binary.BigEndian.Uint64(reply.Body))).Add(time.Since(sent) / 2)
	return clockAnswer{heard: true, offset: shows.Sub(n.cfg.Clock.own())}
}

// mostAgreedOffset returns the offset with which most others agree, and of several the nearest to soFar.
func mostAgreedOffset(offsets []time.Duration, soFar time.Duration) time.Duration {
	best := offsets[0]
	for _, o := range offsets[1:] {
		more := countAgreeing(offsets, o) - countAgreeing(offsets, best)
		if more > 0 || (more == 0 && (o-soFar).Abs() < (best-soFar).Abs()) {
			best = o
		}
	}
	return best
}

func countAgreeing(offsets []time.Duration, with time.Duration) (n int) {
	for _, o := range offsets {
		if (o - with).Abs() <= skewTolerance {
			n++
		}
	}
	return n
}
