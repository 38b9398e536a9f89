package raftfsm

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/link"
	"github.com/chronos-go/chronos/store"
)

func FuzzPermit(f *testing.F) {
	f.Add(encodePermitted(permit{leaderTime{2, time.Second}, 3, 4}, link.Frame{Code: askCommands, Body: []byte("x")}))
	f.Add(encodeTimed(leaderTime{2, time.Second}, link.Frame{Code: replyDone}))
	f.Add(make([]byte, permitBytes))
	f.Add(make([]byte, leaderTimeBytes))
	f.Fuzz(func(t *testing.T, data []byte) {
		if p, question, err := decodePermitted(data); err == nil && !bytes.Equal(encodePermitted(p, question), data) {
			t.Errorf("%x is read as %v, %v", data, p, question)
		}
		if now, reply, err := decodeTimed(data); err == nil && !bytes.Equal(encodeTimed(now, reply), data) {
			t.Errorf("%x is read as %v, %v", data, now, reply)
		}
	})
}

func TestPermitOffice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var step time.Duration
		o := newPermitOffice(func() time.Time { return time.Now().Add(step) })
		lasting := func(d time.Duration, request, attempt uint64) permit {
			return permit{leaderTime{1, o.stopwatch() + d}, request, attempt}
		}
		want := func(what string, p permit, holds bool) {
			t.Helper()
			if o.holds(p) != holds {
				t.Errorf("%s: holds is %v", what, !holds)
			}
		}
		plain, extended, replaced := lasting(time.Second, 1, 0), lasting(time.Second, 2, 0), lasting(permitMax, 3, 0)
		want("in time", plain, true)
		o.note(lasting(3*time.Second, 2, 0))
		o.note(extended) // it was overtaken
		o.note(lasting(time.Second, 3, 1))
		o.note(replaced)
		want("after the next attempt", replaced, false)
		step = -time.Hour
		time.Sleep(time.Second)
		want("at its end", plain, false)
		want("extended", extended, true)
		step += 2 * time.Second
		want("after a suspend", extended, false)
		time.Sleep(permitMax - 4*time.Second)
		o.note(lasting(time.Second, 4, 0))
		want("long after the next attempt", replaced, false)
		time.Sleep(2 * permitMax)
		o.note(lasting(time.Second, 5, 0))
		if len(o.newest) != 1 {
			t.Errorf("%d permits are remembered", len(o.newest))
		}
	})
}

// The sender waits until the permit has ended on the slowest clock that a leader may have.
func TestFailureOutlastsPermit(t *testing.T) {
	for _, roundTrip := range []time.Duration{time.Second, 10 * time.Second, time.Hour} {
		for _, patience := range []time.Duration{0, time.Hour} {
			synctest.Test(t, func(t *testing.T) {
				reading := &leaderReading{arrived: time.Now()}
				slowClock := func(at time.Time) time.Duration { return at.Sub(reading.arrived) * (driftParts - 1) / driftParts }
				time.Sleep(readingLasts)
				first := (*attempt)(nil).next(func() bool { return true })
				p, _ := first.grant(reading, roundTrip)
				first.finish(true)
				if _, err := first.grant(reading, roundTrip); !errors.Is(err, errWithdrawn) {
					t.Errorf("an extension after the end: %v", err)
				}
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				began := time.Now()
				err := first.next(nil).failAfterPermits(ctx, ErrNoLeader)
				later := time.Now()
				if errors.Is(err, context.DeadlineExceeded) {
					later = later.Add(lateBound)
				}
				if left := p.until.elapsed - slowClock(later); left > time.Microsecond || !errors.Is(err, ErrNoLeader) {
					t.Errorf("round trip %v: %v, and the permit lasts for %v more", roundTrip, err, left)
				}
				if took := time.Since(began); took > 2*permitMax || (patience == 0 && roundTrip == time.Second && took > 0) {
					t.Errorf("round trip %v, patience %v: it took %v", roundTrip, patience, took)
				}
			})
		}
	}
}

// tapped is a connection whose questions a test sees before they are sent.
type tapped struct {
	net.Conn
	tap *atomic.Pointer[tapFunc]
}

// A tapFunc takes the place of conn.Write for an encoded frame.
type tapFunc func(conn net.Conn, frame []byte) (int, error)

const codeAt = 12 // in an encoded frame

// Write implements net.Conn.
func (c tapped) Write(b []byte) (int, error) {
	isFrame := len(b) > codeAt && int(binary.BigEndian.Uint32(b)) == len(b)-4
	if tap := c.tap.Load(); tap != nil && isFrame {
		return (*tap)(c.Conn, b)
	}
	return c.Conn.Write(b)
}

func carriesCommands(frame []byte) bool {
	_, question, _ := decodePermitted(frame[codeAt+1:])
	return frame[codeAt] == askPermitted && question.Code == askCommands
}

// tappedTrio is a cluster in which a follower has just written.
type tappedTrio struct {
	*trio
	leader, follower *Node
	tap              atomic.Pointer[tapFunc]
	logDelay         atomic.Int64 // of each write to a log
}

func withTappedTrio(t *testing.T, test func(t *testing.T, c *tappedTrio)) {
	synctest.Test(t, func(t *testing.T) {
		c := &tappedTrio{trio: newTrio(t, "a", "b", "c")}
		c.change = func(cfg *Config) {
			dial := cfg.Cluster.Dial
			cfg.Cluster.Dial = func(ctx context.Context, to string) (net.Conn, error) {
				conn, err := dial(ctx, to)
				return tapped{conn, &c.tap}, err
			}
			cfg.LogWrite = func() error {
				time.Sleep(time.Duration(c.logDelay.Load()))
				return nil
			}
		}
		c.start("a", "b", "c")
		defer c.close()
		c.leader = c.nodes[c.trio.leader()]
		c.follower = c.nodes[c.other(c.leader.id)]
		c.describe(c.follower, "first")
		test(t, c)
	})
}

func (c *tappedTrio) setTap(tap tapFunc) { c.tap.Store(&tap) }

// described returns a command without an ID, so each of its copies takes effect.
func described(text string) []*Command {
	return []*Command{{Now: 1_000, Body: &Command_Put{Put: &Put{Job: "job", Definition: &store.Definition{Handler: "h", Description: text}}}}}
}

func (c *tappedTrio) describe(n *Node, text string) {
	c.t.Helper()
	cmds := described(text)
	_ = n.st.View(func(r *store.Reader) error {
		job, err := r.Job("job")
		cmds[0].GetPut().BaseVersion = job.GetVersion()
		return err
	})
	if res, err := n.Propose(c.t.Context(), cmds); err != nil || res[0].Code != Code_CODE_OK {
		c.t.Errorf("%s: %v, %v", text, res, err)
	}
}

// holdNextCommands keeps the next request with commands in the network, until deliver is called. If breaks is set, its
// sender takes the connection for broken. deliver reports whether the leader has put the request into its log.
func (c *tappedTrio) holdNextCommands(breaks bool) (deliver func() (isInLog bool)) {
	var held []byte
	c.setTap(func(conn net.Conn, frame []byte) (int, error) {
		if !carriesCommands(frame) {
			return conn.Write(frame)
		}
		c.tap.Store(nil)
		held = slices.Clone(frame)
		if breaks {
			return 0, net.ErrClosed
		}
		return len(frame), nil
	})
	return func() bool {
		synctest.Wait()
		before := c.leader.raft.LastIndex()
		_, _, err := c.follower.commandClient.Ask(c.t.Context(), c.leader.id, askPermitted, held[codeAt+1:])
		if err != nil {
			c.t.Error(err)
		}
		return c.leader.raft.LastIndex() > before
	}
}

func TestRequestThatArrivesLate(t *testing.T) {
	t.Parallel()
	giveUp := func(c *tappedTrio) {
		ctx, cancel := context.WithTimeout(c.t.Context(), 10*time.Millisecond)
		defer cancel()
		if _, err := c.follower.Propose(ctx, []*Command{barrier()}); !errors.Is(err, ErrUncertain) {
			c.t.Errorf("got %v", err)
		}
	}
	for name, way := range map[string]struct {
		meanwhile       func(c *tappedTrio)
		breaks, isInLog bool
	}{
		"control: its permit lasts": {meanwhile: giveUp, isInLog: true},
		"its caller has given up": {meanwhile: func(c *tappedTrio) {
			giveUp(c)
			time.Sleep(lateBound)
		}},
		"a second attempt has succeeded": {breaks: true, meanwhile: func(c *tappedTrio) {
			began := time.Now()
			if c.describe(c.follower, "second"); time.Since(began) > time.Second {
				c.t.Errorf("it took %v", time.Since(began))
			}
		}},
		"the leader has lost and regained the lead": {meanwhile: func(c *tappedTrio) {
			giveUp(c)
			for _, step := range [][2]*Node{{c.leader, c.follower}, {c.follower, c.leader}} {
				seat, _ := step[0].seatOf(step[1].id)
				if err := step[0].raft.LeadershipTransferToServer(raft.ServerID(step[1].id), seat.Address()).Error(); err != nil {
					c.t.Error(err)
				}
				time.Sleep(300 * time.Millisecond)
			}
			if !c.leader.IsLeader() {
				c.t.Error("it does not lead again")
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withTappedTrio(t, func(t *testing.T, c *tappedTrio) {
				deliver := c.holdNextCommands(way.breaks)
				way.meanwhile(c)
				if isInLog := deliver(); isInLog != way.isInLog {
					t.Errorf("it is in the log: %v", isInLog)
				}
			})
		})
	}
}

func TestRequestOnSlowLinkIsSentOnce(t *testing.T) {
	t.Parallel()
	withTappedTrio(t, func(t *testing.T, c *tappedTrio) {
		var sent atomic.Int32
		c.setTap(func(conn net.Conn, frame []byte) (int, error) {
			if carriesCommands(frame) {
				sent.Add(1)
				time.Sleep(8 * time.Second)
			}
			return conn.Write(frame)
		})
		if _, err := c.follower.Propose(t.Context(), []*Command{largestTrigger()}); err != nil || sent.Load() != 1 {
			t.Errorf("%v; it was sent %d times", err, sent.Load())
		}
	})
}

// Each permit has aged by more than its usual length when it arrives, and nothing has told the sender that before.
func TestPermitGrowsUntilItSuffices(t *testing.T) {
	t.Parallel()
	withTappedTrio(t, func(t *testing.T, c *tappedTrio) {
		c.setTap(func(conn net.Conn, frame []byte) (int, error) {
			if p, question, err := decodePermitted(frame[codeAt+1:]); err == nil {
				p.until.elapsed -= 3 * permitUsual
				copy(frame[codeAt+1:], encodePermitted(p, question))
			}
			return conn.Write(frame)
		})
		c.describe(c.follower, "slow")
	})
}

func TestFollowersWriteBesideASlowDisk(t *testing.T) {
	t.Parallel()
	withTappedTrio(t, func(t *testing.T, c *tappedTrio) {
		c.logDelay.Store(int64(250 * time.Millisecond))
		defer c.logDelay.Store(0)
		var calls sync.WaitGroup
		heavy := []*Command{noted("", command.MaxBytes*2/3)} // each needs an entry of its own
		for i := range 60 {
			n := c.leader
			if i >= 56 { // they wait behind the others for longer than a permit lasts
				n = c.follower
			}
			calls.Go(func() {
				if _, err := n.Propose(t.Context(), heavy); err != nil {
					t.Errorf("call %d: %v", i, err)
				}
			})
			synctest.Wait()
		}
		calls.Wait()
	})
}

func TestSteadyWritesAskOnlyOnce(t *testing.T) {
	t.Parallel()
	withTappedTrio(t, func(t *testing.T, c *tappedTrio) {
		var asked atomic.Int32
		c.setTap(func(conn net.Conn, frame []byte) (int, error) {
			if frame[codeAt] == askPermitted {
				asked.Add(1)
			}
			return conn.Write(frame)
		})
		for _, step := range []struct {
			idle      time.Duration
			questions int32
		}{{0, 1}, {readingLasts - time.Second, 1}, {readingLasts - time.Second, 1}, {readingLasts + time.Second, 2}} {
			time.Sleep(step.idle)
			if c.describe(c.follower, "next"); asked.Swap(0) != step.questions {
				t.Errorf("after %v, a write has not taken %d questions", step.idle, step.questions)
			}
		}
	})
}

// An older leader refuses askPermitted as unknown, and an older follower sends none.
func TestWriteWithoutPermit(t *testing.T) {
	t.Parallel()
	withTappedTrio(t, func(t *testing.T, c *tappedTrio) {
		var refused atomic.Int32
		c.setTap(func(conn net.Conn, frame []byte) (int, error) {
			if frame[codeAt] == askPermitted {
				refused.Add(1)
				frame[codeAt] = 255
			}
			return conn.Write(frame)
		})
		c.describe(c.follower, "second")
		c.describe(c.follower, "third")
		if err := c.follower.Remove(t.Context(), c.otherThan(c.leader.id, c.follower.id)); err != nil || refused.Load() != 1 {
			t.Errorf("%v after %d refusals", err, refused.Load())
		}
	})
}

// A node that closes is the quickest to give up.
func TestCallOnClosingNodeOutlastsItsPermit(t *testing.T) {
	t.Parallel()
	withTappedTrio(t, func(t *testing.T, c *tappedTrio) {
		deliver := c.holdNextCommands(false)
		time.AfterFunc(time.Millisecond, func() { c.follower.proposer.close(0) })
		if _, err := c.follower.Propose(t.Context(), []*Command{barrier()}); !errors.Is(err, ErrUncertain) || deliver() {
			t.Errorf("%v, and the leader may have taken it afterwards", err)
		}
	})
}

func TestLeaderWithAbandonedWriteConfirmsNothing(t *testing.T) {
	t.Parallel()
	withTappedTrio(t, func(t *testing.T, c *tappedTrio) {
		c.logDelay.Store(int64(100 * time.Millisecond))
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		_, _ = c.leader.Propose(ctx, []*Command{barrier()})
		if c.leader.ConfirmCurrent(t.Context()) || c.follower.ConfirmCurrent(t.Context()) {
			t.Error("a state counts as current that a failed write may still change")
		}
		time.Sleep(time.Second)
		if !c.leader.ConfirmCurrent(t.Context()) || !c.follower.ConfirmCurrent(t.Context()) {
			t.Error("no state counts as current after the write")
		}
	})
}
