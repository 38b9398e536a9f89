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

// settle applies steps until there are none, and calls check after each.
func settle(t *testing.T, members []standing, wanted int, check func(before, after []standing, c seatChange)) []standing {
	t.Helper()
	for steps, first := 0, members; ; steps++ {
		c := nextSeatChange(withLastResort(members), wanted, 2*time.Second)
		if c.action == noAction {
			return members
		}
		i := slices.IndexFunc(members, func(m standing) bool { return m.node == c.node })
		if steps > 30 || members[i].self || !members[i].managed {
			t.Fatalf("step %d is %+v, from %+v", steps, c, first)
		}
		after := slices.Clone(members)
		if after[i].voter = c.action == promote; c.action == dismiss {
			after = slices.Delete(after, i, i+1)
		}
		check(members, after, c)
		members = after
	}
}

// survives reports whether most voters are left after the loss of some members.
func survives(members []standing, lost func(standing) bool) bool {
	return count(members, func(m standing) bool { return m.voter && m.present && !lost(m) }) > count(members, func(m standing) bool { return m.voter })/2
}

func soundMember(i int) standing {
	return standing{node: fmt.Sprint(i), self: i == 0, managed: true, present: true, confirmed: true, fit: true, fitFor: time.Minute}
}

// Whoever stops, the steps end and keep a majority. A stopping node gets a vote only if no other can, and a kill of
// all those but the leader, which hands over separately, takes no majority that others could have had.
func TestVotesLeaveNodesThatStop(t *testing.T) {
	random := testseed.Rand(t)
	for range 1000 {
		wanted, ephemeral := 1+2*random.IntN(3), random.IntN(2) == 0
		var members []standing
		for i := range wanted + random.IntN(6) {
			m := soundMember(i)
			m.voter, m.ephemeral, m.stopping, m.leaving = i < wanted, ephemeral, random.IntN(2) == 0, random.IntN(6) == 0
			if i > 0 && random.IntN(8) == 0 {
				m.present, m.confirmed, m.fit, m.fitFor = false, false, false, 0
			}
			members = append(members, m)
		}
		if !keepsMajority(members, seatChange{}) {
			continue
		}
		running := count(members, standing.runsOn)
		end := settle(t, members, wanted, func(before, after []standing, c seatChange) {
			m := before[slices.IndexFunc(before, func(m standing) bool { return m.node == c.node })]
			otherCan := slices.ContainsFunc(before, func(m standing) bool { return m.runsOn() && (!m.voter || ephemeral) })
			if !survives(after, func(standing) bool { return false }) || c.action == promote && m.stopping && otherCan {
				t.Fatalf("%+v at %+v", c, before)
			}
		})
		staying, nobodyCloses := count(end, standing.stays), count(members, func(m standing) bool { return m.leaving || !m.present }) == 0
		switch {
		case staying != min(running, wanted) && (staying > 1 || running > 2),
			running == 0 && nobodyCloses && !slices.Equal(end, members),
			running > 0 && !members[0].stopping && !members[0].leaving && (ephemeral && nobodyCloses || running > wanted/2) && !survives(end, func(m standing) bool { return !m.runsOn() }),
			!ephemeral && count(end, standing.stillVotes) < min(wanted, count(end, func(m standing) bool { return m.present && !m.leaving })),
			ephemeral && nobodyCloses && staying > wanted/2 && count(end, standing.stillVotes) < wanted:
			t.Fatalf("%d voters are wanted, and\n%+v ends as\n%+v", wanted, members, end)
		}
	}
}

// From any voters, the moves end where the loss of each zone leaves a majority, if some choice of voters does. No
// step makes a loss fatal that was not, and nothing moves without need.
func TestVotesSpreadOverZones(t *testing.T) {
	random := testseed.Rand(t)
	for range 1000 {
		wanted, zones := 1+2*random.IntN(5), []string{"a", "b", "c", "d", ""}[:1+random.IntN(5)]
		var members []standing
		for i := range wanted + random.IntN(7) {
			m := soundMember(i)
			m.voter, m.ephemeral, m.zone = i < wanted, random.IntN(2) == 0, zones[min(random.IntN(len(zones)), random.IntN(len(zones)))]
			members = append(members, m)
		}
		fatal := func(members []standing) (zones []string) {
			for _, m := range members {
				if m.zone != "" && !survives(members, func(other standing) bool { return other.zone == m.zone }) {
					zones = append(zones, m.zone)
				}
			}
			return zones
		}
		end := settle(t, members, wanted, func(before, after []standing, c seatChange) {
			was := fatal(before)
			if voters := count(after, standing.stays); voters < wanted || voters > wanted+1 || len(fatal(members)) == 0 ||
				slices.ContainsFunc(fatal(after), func(zone string) bool { return !slices.Contains(was, zone) }) {
				t.Fatalf("%+v at %+v", c, before)
			}
		})
		possible := 0 // votes, with less than half of them in each zone
		for _, zone := range zones {
			if there := count(members, func(m standing) bool { return m.zone == zone }); zone == "" {
				possible += there
			} else {
				possible += min(there, wanted/2)
			}
		}
		if count(end, standing.stays) != wanted || wanted > 1 && possible >= wanted && len(fatal(end)) > 0 {
			t.Fatalf("%d voters are wanted, and\n%+v ends as\n%+v", wanted, members, end)
		}
	}
}

func TestVotesMoveBetweenZonesOnlyInCalmTimes(t *testing.T) {
	for name, c := range map[string]struct {
		change func(members []standing)
		want   seatChange
	}{
		"calm":                    {func([]standing) {}, seatChange{promote, "3"}},
		"the spare has just come": {func(m []standing) { m[3].fitFor = 3 * time.Second }, seatChange{}},
		"it is not confirmed":     {func(m []standing) { m[3].confirmed = false }, seatChange{}},
		"it stops":                {func(m []standing) { m[3].stopping = true }, seatChange{}},
		"a voter is in doubt":     {func(m []standing) { m[2].confirmed = false }, seatChange{}},
		"no vote can be taken":    {func(m []standing) { m[1].managed = false }, seatChange{}},
	} {
		var members []standing
		for i, zone := range []string{"a", "a", "b", "c"} {
			m := soundMember(i)
			m.voter, m.zone, m.fitFor = i < 3, zone, 4*time.Second
			members = append(members, m)
		}
		if c.change(members); nextSeatChange(members, 3, 2*time.Second) != c.want {
			t.Errorf("%s: %+v", name, nextSeatChange(members, 3, 2*time.Second))
		}
	}
}

func TestStoppingSpareWaitsForOneThatCatchesUp(t *testing.T) {
	members := []standing{soundMember(0), soundMember(1), {node: "2", managed: true}, soundMember(3), soundMember(4)}
	members[0].voter, members[1].voter, members[2].voter = true, true, true
	members[3].stopping, members[4].fit, members[4].fitFor = true, false, 0
	if c := nextSeatChange(members, 3, time.Second); c.action != noAction {
		t.Errorf("%+v", c)
	}
	if c := nextSeatChange(members[:4], 3, time.Second); c != (seatChange{promote, "3"}) {
		t.Errorf("without another spare: %+v", c)
	}
}

func TestOnlyVoterSharesItsVoteWithTwoSparesAtOnce(t *testing.T) {
	for name, c := range map[string]struct {
		second func(*standing)
		voters int
	}{
		"sound":       {func(*standing) {}, 3},
		"behind":      {func(m *standing) { m.fit = false }, 1},
		"unconfirmed": {func(m *standing) { m.confirmed = false }, 1},
		"stopping":    {func(m *standing) { m.stopping = true }, 1},
	} {
		members := []standing{soundMember(0), soundMember(1), soundMember(2)}
		members[0].voter, members[1].fitFor, members[2].fitFor = true, 0, 0
		c.second(&members[2])
		end := settle(t, members, 3, func(_, _ []standing, _ seatChange) {})
		if got := count(end, func(m standing) bool { return m.voter }); got != c.voters {
			t.Errorf("the second spare is %s: %d voters, want %d", name, got, c.voters)
		}
	}
}

// An ephemeral node that drains gets no vote, unless all drain: they still need a majority for their results.
func TestLostVoterIsReplacedWhileAllDrain(t *testing.T) {
	for othersDrain, wantVote := range map[bool]bool{true: true, false: false} {
		members := []standing{soundMember(0), soundMember(1), {node: "2", managed: true}, soundMember(3)}
		for i := range members {
			members[i].voter, members[i].ephemeral, members[i].stopping = i < 3, true, othersDrain || i == 3
		}
		end := settle(t, members, 3, func(_, _ []standing, _ seatChange) {})
		if spare := end[len(end)-1]; spare.voter != wantVote {
			t.Errorf("the others drain: %t; %+v", othersDrain, end)
		}
	}
}
