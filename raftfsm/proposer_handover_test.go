package raftfsm

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// holdUpFirstEntry lets the first entry take a time to reach Raft, as in a process that freezes just then.
func holdUpFirstEntry(f *fakeRaft, by time.Duration) func(*proposer) {
	var hasBegun atomic.Bool
	return func(p *proposer) {
		p.apply = func(data []byte, timeout time.Duration) raft.ApplyFuture {
			if !hasBegun.Swap(true) {
				time.Sleep(by)
			}
			return f.apply(data, timeout)
		}
	}
}

// notes returns the note of the first command of each entry.
func (f *fakeRaft) notes() (all []string) {
	for _, entry := range f.seen() {
		all = append(all, entry.Commands[0].Note)
	}
	return all
}

func TestNoEntryOvertakesAnAbandonedOne(t *testing.T) {
	for name, way := range map[string]struct {
		patience, heldUp time.Duration
		want             []string
	}{
		"its caller waits":        {time.Hour, 5 * time.Second, []string{"later", "first"}},
		"its caller has given up": {time.Second, 5 * time.Second, []string{"first", "later"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &fakeRaft{}
			p := startProposer(f, holdUpFirstEntry(f, way.heldUp))
			defer f.end(p)
			ctx, cancel := context.WithTimeout(t.Context(), way.patience)
			defer cancel()
			go func() { _, _ = p.propose(ctx, []*Command{noted("first", 0)}) }()
			time.Sleep(2 * time.Second)
			_, err := p.propose(t.Context(), []*Command{noted("later", 0)})
			time.Sleep(way.heldUp)
			if !slices.Equal(f.notes(), way.want) || err != nil {
				t.Errorf("%s: the log has %q, %v", name, f.notes(), err)
			}
		})
	}
}

func TestFirstCopyOfAnEntryPrecedesTheAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeRaft{}
		p := startProposer(f, holdUpFirstEntry(f, 15*time.Second)) // longer than an attempt may take
		defer f.end(p)
		for _, note := range []string{"first", "later"} {
			if _, err := p.propose(t.Context(), []*Command{noted(note, 0)}); err != nil {
				t.Error(err)
			}
		}
		time.Sleep(time.Minute)
		if want := []string{"first", "first", "later"}; !slices.Equal(f.notes(), want) {
			t.Errorf("the log has %q", f.notes())
		}
	})
}

// A Raft that waits for its disk takes no entries. That is no lack of a leader.
func TestEntryWaitsForRaftWhileItsCallerDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeRaft{}
		isFreeAt := time.Now().Add(8 * time.Second)
		p := startProposer(f, func(p *proposer) {
			p.apply = func(data []byte, timeout time.Duration) raft.ApplyFuture {
				if time.Sleep(min(timeout, time.Until(isFreeAt))); time.Now().Before(isFreeAt) {
					return &fakeFuture{f: f, err: raft.ErrEnqueueTimeout, ok: true}
				}
				return f.apply(data, timeout)
			}
		})
		defer f.end(p)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, gaveUp := p.propose(ctx, []*Command{noted("given up", 0)})
		_, err := p.propose(t.Context(), []*Command{noted("wanted", 0)})
		if !errors.Is(gaveUp, context.DeadlineExceeded) || err != nil || !slices.Equal(f.notes(), []string{"wanted"}) {
			t.Errorf("%v, %v; the log has %q", gaveUp, err, f.notes())
		}
	})
}
