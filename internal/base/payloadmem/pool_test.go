package payloadmem

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

const testLimit, testSize = 4 << 20, 20_000

func ask(p *Pool, job string, kind Kind, priority int) *Claim {
	c := &Claim{Pool: p, Job: job, Kind: kind, Priority: priority, Size: testSize}
	c.Acquire(func(bool) {})
	return c
}

func TestCrowdsLeaveRoom(t *testing.T) {
	for name, c := range map[string]struct {
		of   func(i int) (string, Kind)
		want int
	}{
		"one job":    {func(int) (string, Kind) { return "j", Kind{Handler: "h"} }, testLimit * 2 / 3},
		"many jobs":  {func(i int) (string, Kind) { return fmt.Sprint(i), Kind{Handler: "h"} }, testLimit * 3 / 4},
		"many hosts": {func(i int) (string, Kind) { return fmt.Sprint(i), Kind{Host: uint32(i)} }, testLimit * 3 / 2},
	} {
		p := NewPool(testLimit)
		for i := range 1_000 {
			job, kind := c.of(i)
			ask(p, job, kind, 0)
		}
		if used := p.Used(); used < c.want || used > c.want+costOf(testSize) {
			t.Errorf("%s: %d bytes are used, want about %d", name, used, c.want)
		}
		if ask(p, "other", Kind{Handler: "other"}, 0).state != granted {
			t.Errorf("%s: another handler waits", name)
		}
	}
}

func TestUrgentAndAwaitedJobsPassACrowd(t *testing.T) {
	p, kind := NewPool(testLimit), Kind{Handler: "h"}
	first := ask(p, "first", kind, 0)
	for i := range 200 {
		ask(p, fmt.Sprint(i), kind, 0)
	}
	child, urgent := ask(p, "child", kind, 0), ask(p, "urgent", kind, 1)
	first.Release()
	if urgent.state != granted || child.state != waiting {
		t.Fatalf("the states are %d and %d", urgent.state, child.state)
	}
	p.Await(urgent, "child")
	if child.state != granted {
		t.Error("the awaited job waits")
	}
}

// After any calls, the sums are right, no claim waits that could start, and in the end nothing is left.
func TestRandomCalls(t *testing.T) {
	rnd, p := rand.New(rand.NewPCG(1, 2)), NewPool(testLimit/8)
	claims := make([]*Claim, 100)
	ends := map[int]func(){}
	for range 20_000 {
		i, n := rnd.IntN(len(claims)), rnd.IntN(24)
		switch rnd.IntN(8) {
		case 0, 1, 2:
			claims[i].Release()
			claims[i] = ask(p, fmt.Sprint(n), Kind{Handler: fmt.Sprint(n % 2)}, n%3)
		case 3:
			p.TurnAway(fmt.Sprint(n), 3)
		case 4:
			if end := ends[n%4]; end != nil {
				end()
			}
			ends[n%4] = p.Await(claims[i], fmt.Sprint(n))
		default:
			claims[i].SetSize(rnd.IntN(3) * testSize)
		}
		sum := 0
		for _, c := range claims {
			if c != nil && c.state == granted && (c.awaits <= 0 || p.awaited[c.Job] == 0) {
				sum += costOf(c.Size)
			}
			if c != nil && c.state == waiting && p.admits(c.share) {
				t.Fatalf("a claim of job %s waits needlessly", c.Job)
			}
		}
		if sum != p.Used() {
			t.Fatalf("%d bytes count as used, and claims have %d", p.Used(), sum)
		}
	}
	for _, c := range claims {
		c.Release()
	}
	for _, end := range ends {
		end()
	}
	if p.used != 0 || len(p.jobs)+len(p.kinds)+len(p.windows)+len(p.awaited)+p.turns.Len() > 0 {
		t.Errorf("something is left: %+v", p)
	}
}
