package votes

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
		members := []Member{{Node: "leader", Self: true, Voter: true, Managed: true, Present: true, Confirmed: true}}
		for i := range random.IntN(10) {
			m := Member{Node: fmt.Sprint(i), Voter: !often(), Managed: often(), Present: often(), Leaving: !often()}
			m.Ephemeral, m.Confirmed, m.Dead = m.Managed && often(), m.Present, !m.Present && often()
			if m.Fit = m.Present && often(); m.Fit {
				m.FitFor = time.Duration(random.IntN(4)) * time.Second
			}
			members = append(members, m)
		}
		if !KeepsMajority(members, Change{}) {
			continue
		}
		before, wanted := slices.Clone(members), 1+2*random.IntN(3)
		for steps := 0; ; steps++ {
			c := Next(members, wanted, 2*time.Second)
			if c.Action == NoAction {
				break
			}
			i := slices.IndexFunc(members, func(m Member) bool { return m.Node == c.Node })
			if steps > 30 || members[i].Self || !members[i].Managed || c.Action == Dismiss && !members[i].Ephemeral {
				t.Fatalf("step %d is %+v, from %+v", steps, c, before)
			}
			if members[i].Voter = c.Action == Promote; c.Action == Dismiss {
				members = slices.Delete(members, i, i+1)
			}
			if present := Count(members, func(m Member) bool { return m.Voter && m.Present }); 2*present <= Count(members, func(m Member) bool { return m.Voter }) {
				t.Fatalf("%+v loses the majority, from %+v", c, before)
			}
		}
		spare := slices.ContainsFunc(members, func(m Member) bool { return m.MayGetVote() && m.Fit })
		if absent := slices.ContainsFunc(members, func(m Member) bool { return m.Managed && m.Voter && !m.Present }); absent && spare {
			t.Fatalf("%d voters are wanted, and %+v ends as %+v", wanted, before, members)
		}
	}
}

// settle applies steps until there are none, and calls check after each.
func settle(t *testing.T, members []Member, wanted int, check func(before, after []Member, c Change)) []Member {
	t.Helper()
	for steps, first := 0, members; ; steps++ {
		c := Next(WithLastResort(members), wanted, 2*time.Second)
		if c.Action == NoAction {
			return members
		}
		i := slices.IndexFunc(members, func(m Member) bool { return m.Node == c.Node })
		if steps > 30 || members[i].Self || !members[i].Managed {
			t.Fatalf("step %d is %+v, from %+v", steps, c, first)
		}
		after := slices.Clone(members)
		if after[i].Voter = c.Action == Promote; c.Action == Dismiss {
			after = slices.Delete(after, i, i+1)
		}
		check(members, after, c)
		members = after
	}
}

// survives reports whether most voters are left after the loss of some members.
func survives(members []Member, lost func(Member) bool) bool {
	return Count(members, func(m Member) bool { return m.Voter && m.Present && !lost(m) }) > Count(members, func(m Member) bool { return m.Voter })/2
}

func soundMember(i int) Member {
	return Member{Node: fmt.Sprint(i), Self: i == 0, Managed: true, Present: true, Confirmed: true, Fit: true, FitFor: time.Minute}
}

// Whoever stops, the steps end and keep a majority. A stopping node gets a vote only if no other can, and a kill of
// all those but the leader, which hands over separately, takes no majority that others could have had.
func TestVotesLeaveNodesThatStop(t *testing.T) {
	random := testseed.Rand(t)
	for range 1000 {
		wanted, ephemeral := 1+2*random.IntN(3), random.IntN(2) == 0
		var members []Member
		for i := range wanted + random.IntN(6) {
			m := soundMember(i)
			m.Voter, m.Ephemeral, m.Stopping, m.Leaving = i < wanted, ephemeral, random.IntN(2) == 0, random.IntN(6) == 0
			if i > 0 && random.IntN(8) == 0 {
				m.Present, m.Confirmed, m.Fit, m.FitFor = false, false, false, 0
			}
			members = append(members, m)
		}
		if !KeepsMajority(members, Change{}) {
			continue
		}
		running := Count(members, Member.runsOn)
		end := settle(t, members, wanted, func(before, after []Member, c Change) {
			m := before[slices.IndexFunc(before, func(m Member) bool { return m.Node == c.Node })]
			otherCan := slices.ContainsFunc(before, func(m Member) bool { return m.runsOn() && (!m.Voter || ephemeral) })
			if !survives(after, func(Member) bool { return false }) || c.Action == Promote && m.Stopping && otherCan {
				t.Fatalf("%+v at %+v", c, before)
			}
		})
		staying, nobodyCloses := Count(end, Member.Stays), Count(members, func(m Member) bool { return m.Leaving || !m.Present }) == 0
		switch {
		case staying != min(running, wanted) && (staying > 1 || running > 2),
			running == 0 && nobodyCloses && !slices.Equal(end, members),
			running > 0 && !members[0].Stopping && !members[0].Leaving && (ephemeral && nobodyCloses || running > wanted/2) && !survives(end, func(m Member) bool { return !m.runsOn() }),
			!ephemeral && Count(end, Member.StillVotes) < min(wanted, Count(end, func(m Member) bool { return m.Present && !m.Leaving })),
			ephemeral && nobodyCloses && staying > wanted/2 && Count(end, Member.StillVotes) < wanted:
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
		var members []Member
		for i := range wanted + random.IntN(7) {
			m := soundMember(i)
			m.Voter, m.Ephemeral, m.Zone = i < wanted, random.IntN(2) == 0, zones[min(random.IntN(len(zones)), random.IntN(len(zones)))]
			members = append(members, m)
		}
		fatal := func(members []Member) (zones []string) {
			for _, m := range members {
				if m.Zone != "" && !survives(members, func(other Member) bool { return other.Zone == m.Zone }) {
					zones = append(zones, m.Zone)
				}
			}
			return zones
		}
		end := settle(t, members, wanted, func(before, after []Member, c Change) {
			was := fatal(before)
			if voters := Count(after, Member.Stays); voters < wanted || voters > wanted+1 || len(fatal(members)) == 0 ||
				slices.ContainsFunc(fatal(after), func(zone string) bool { return !slices.Contains(was, zone) }) {
				t.Fatalf("%+v at %+v", c, before)
			}
		})
		possible := 0 // votes, with less than half of them in each zone
		for _, zone := range zones {
			if there := Count(members, func(m Member) bool { return m.Zone == zone }); zone == "" {
				possible += there
			} else {
				possible += min(there, wanted/2)
			}
		}
		if Count(end, Member.Stays) != wanted || wanted > 1 && possible >= wanted && len(fatal(end)) > 0 {
			t.Fatalf("%d voters are wanted, and\n%+v ends as\n%+v", wanted, members, end)
		}
	}
}

func TestVotesMoveBetweenZonesOnlyInCalmTimes(t *testing.T) {
	for name, c := range map[string]struct {
		change func(members []Member)
		want   Change
	}{
		"calm":                    {func([]Member) {}, Change{Action: Promote, Node: "3"}},
		"the spare has just come": {func(m []Member) { m[3].FitFor = 3 * time.Second }, Change{}},
		"it is not confirmed":     {func(m []Member) { m[3].Confirmed = false }, Change{}},
		"it stops":                {func(m []Member) { m[3].Stopping = true }, Change{}},
		"a voter is in doubt":     {func(m []Member) { m[2].Confirmed = false }, Change{}},
		"no vote can be taken":    {func(m []Member) { m[1].Managed = false }, Change{}},
	} {
		var members []Member
		for i, zone := range []string{"a", "a", "b", "c"} {
			m := soundMember(i)
			m.Voter, m.Zone, m.FitFor = i < 3, zone, 4*time.Second
			members = append(members, m)
		}
		if c.change(members); Next(members, 3, 2*time.Second) != c.want {
			t.Errorf("%s: %+v", name, Next(members, 3, 2*time.Second))
		}
	}
}

func TestStoppingSpareWaitsForOneThatCatchesUp(t *testing.T) {
	members := []Member{soundMember(0), soundMember(1), {Node: "2", Managed: true}, soundMember(3), soundMember(4)}
	members[0].Voter, members[1].Voter, members[2].Voter = true, true, true
	members[3].Stopping, members[4].Fit, members[4].FitFor = true, false, 0
	if c := Next(members, 3, time.Second); c.Action != NoAction {
		t.Errorf("%+v", c)
	}
	if c := Next(members[:4], 3, time.Second); c != (Change{Action: Promote, Node: "3"}) {
		t.Errorf("without another spare: %+v", c)
	}
}

func TestOnlyVoterSharesItsVoteWithTwoSparesAtOnce(t *testing.T) {
	for name, c := range map[string]struct {
		second func(*Member)
		voters int
	}{
		"sound":       {func(*Member) {}, 3},
		"behind":      {func(m *Member) { m.Fit = false }, 1},
		"unconfirmed": {func(m *Member) { m.Confirmed = false }, 1},
		"stopping":    {func(m *Member) { m.Stopping = true }, 1},
	} {
		members := []Member{soundMember(0), soundMember(1), soundMember(2)}
		members[0].Voter, members[1].FitFor, members[2].FitFor = true, 0, 0
		c.second(&members[2])
		end := settle(t, members, 3, func(_, _ []Member, _ Change) {})
		if got := Count(end, func(m Member) bool { return m.Voter }); got != c.voters {
			t.Errorf("the second spare is %s: %d voters, want %d", name, got, c.voters)
		}
	}
}

// An ephemeral node that drains gets no vote, unless all drain: they still need a majority for their results.
func TestLostVoterIsReplacedWhileAllDrain(t *testing.T) {
	for othersDrain, wantVote := range map[bool]bool{true: true, false: false} {
		members := []Member{soundMember(0), soundMember(1), {Node: "2", Managed: true}, soundMember(3)}
		for i := range members {
			members[i].Voter, members[i].Ephemeral, members[i].Stopping = i < 3, true, othersDrain || i == 3
		}
		end := settle(t, members, 3, func(_, _ []Member, _ Change) {})
		if spare := end[len(end)-1]; spare.Voter != wantVote {
			t.Errorf("the others drain: %t; %+v", othersDrain, end)
		}
	}
}
