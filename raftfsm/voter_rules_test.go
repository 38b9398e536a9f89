package raftfsm

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

// From any list of members, the steps end, keep a majority, touch only those that ask for it, and leave no
// vote with an absent member that a spare one could have.
func TestSeatChangesConverge(t *testing.T) {
	random := testseed.Rand(t)
	often := func() bool { return random.IntN(4) > 0 }
	for range 5000 {
		members := []standing{{node: "leader", self: true, voter: true, managed: true, present: true, confirmed: true}}
		for i := range random.IntN(10) {
			m := standing{node: fmt.Sprint(i), voter: !often(), managed: often(), present: often(), leaving: !often()}
			m.ephemeral, m.confirmed, m.dead = m.managed && often(), m.present, !m.present && often()
			if m.fit = m.present && often(); m.fit {
				m.fitFor = time.Duration(random.IntN(4)) * time.Second
			}
			members = append(members, m)
		}
		if !keepsMajority(members, seatChange{}) {
			continue
		}
		before, wanted := slices.Clone(members), 1+2*random.IntN(3)
		for steps := 0; ; steps++ {
			c := nextSeatChange(members, wanted, 2*time.Second)
			if c.action == noAction {
				break
			}
			i := slices.IndexFunc(members, func(m standing) bool { return m.node == c.node })
			if steps > 30 || members[i].self || !members[i].managed || c.action == dismiss && !members[i].ephemeral {
				t.Fatalf("step %d is %+v, from %+v", steps, c, before)
			}
			if members[i].voter = c.action == promote; c.action == dismiss {
				members = slices.Delete(members, i, i+1)
			}
			if present := count(members, func(m standing) bool { return m.voter && m.present }); 2*present <= count(members, func(m standing) bool { return m.voter }) {
				t.Fatalf("%+v loses the majority, from %+v", c, before)
			}
		}
		spare := slices.ContainsFunc(members, func(m standing) bool { return m.mayGetVote() && m.fit })
		if absent := slices.ContainsFunc(members, func(m standing) bool { return m.managed && m.voter && !m.present }); absent && spare {
			t.Fatalf("%d voters are wanted, and %+v ends as %+v", wanted, before, members)
		}
	}
}
