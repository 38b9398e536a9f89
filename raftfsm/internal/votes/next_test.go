package votes

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

const stableAfter = 2 * time.Second

// soundMember returns a member without a vote or a fault. Number 0 is the leader.
func soundMember(i int) Member {
	return Member{Node: fmt.Sprint(i), Self: i == 0, Managed: true, Present: true, Confirmed: true, Fit: true, FitFor: time.Minute}
}

// absent returns a member as the leader sees it after it has fallen silent.
func absent(m Member) Member {
	m.Present = false
	m.Confirmed = false
	m.Fit = false
	m.FitFor = 0
	return m
}

func indexOf(members []Member, node string) int {
	return slices.IndexFunc(members, func(m Member) bool { return m.Node == node })
}

// survives reports whether most voters are present after the loss of some members.
func survives(members []Member, lost func(Member) bool) bool {
	left := Count(members, func(m Member) bool { return m.Voter && m.Present && !lost(m) })
	return left > Count(members, Member.isVoter)/2
}

// takeAllSteps applies changes until Next has none, calls check after each, and returns the members at the end. The
// steps must end, keep a majority, and change only members whose options allow it.
func takeAllSteps(t *testing.T, start []Member, wanted int, check func(before, after []Member, c Change)) []Member {
	t.Helper()
	members := start
	for range 30 {
		c := Next(WithLastResort(members), wanted, stableAfter)
		if c.Action == NoAction {
			return members
		}
		i := indexOf(members, c.Node)
		if m := members[i]; m.Self || !m.Managed || (c.Action == Dismiss && !m.Ephemeral) {
			t.Fatalf("%+v is not allowed, from %+v", c, start)
		}
		after := slices.Clone(members)
		after[i].Voter = c.Action == Promote
		if c.Action == Dismiss {
			after = slices.Delete(after, i, i+1)
		}
		if !survives(after, func(Member) bool { return false }) {
			t.Fatalf("%+v loses the majority, from %+v", c, start)
		}
		check(members, after, c)
		members = after
	}
	t.Fatalf("the steps do not end, from %+v", start)
	return nil
}

// From any list of members, the steps end, and no absent member keeps a vote that a spare could have.
func TestChangesConverge(t *testing.T) {
	random := testseed.Rand(t)
	often := func() bool { return random.IntN(4) > 0 }
	for range 5000 {
		members := []Member{{Node: "leader", Self: true, Voter: true, Managed: true, Present: true, Confirmed: true}}
		for i := range random.IntN(10) {
			m := Member{Node: fmt.Sprint(i), Voter: !often(), Managed: often(), Present: often(), Leaving: !often()}
			m.Ephemeral = m.Managed && often()
			m.Confirmed = m.Present
			m.Dead = !m.Present && often()
			m.Fit = m.Present && often()
			if m.Fit {
				m.FitFor = time.Duration(random.IntN(4)) * time.Second
			}
			members = append(members, m)
		}
		if !KeepsMajority(members, Change{}) {
			continue
		}
		wanted := 1 + 2*random.IntN(3)
		end := takeAllSteps(t, members, wanted, func(_, _ []Member, _ Change) {})
		hasAbsentVoter := slices.ContainsFunc(end, func(m Member) bool { return m.Managed && m.Voter && !m.Present })
		if hasAbsentVoter && slices.ContainsFunc(end, Member.IsSpare) {
			t.Fatalf("%d voters are wanted, and %+v ends as %+v", wanted, members, end)
		}
	}
}

// A stopping node gets a vote only if no other node can. A kill of all stopping nodes leaves a majority, if the
// other nodes could have one. The leader is excepted, because it hands over separately.
func TestVotesLeaveNodesThatStop(t *testing.T) {
	random := testseed.Rand(t)
	for range 1000 {
		wanted := 1 + 2*random.IntN(3)
		ephemeral := random.IntN(2) == 0
		var members []Member
		for i := range wanted + random.IntN(6) {
			m := soundMember(i)
			m.Voter = i < wanted
			m.Ephemeral = ephemeral
			m.Stopping = random.IntN(2) == 0
			m.Leaving = random.IntN(6) == 0
			if i > 0 && random.IntN(8) == 0 {
				m = absent(m)
			}
			members = append(members, m)
		}
		if !KeepsMajority(members, Change{}) {
			continue
		}
		end := takeAllSteps(t, members, wanted, func(before, _ []Member, c Change) {
			otherCan := slices.ContainsFunc(before, func(m Member) bool { return m.keepsRunning() && (!m.Voter || ephemeral) })
			if c.Action == Promote && before[indexOf(before, c.Node)].Stopping && otherCan {
				t.Fatalf("%+v at %+v", c, before)
			}
		})
		if fault := faultAfterStops(members, end, wanted); fault != "" {
			t.Fatalf("%s: %d voters are wanted, and\n%+v ends as\n%+v", fault, wanted, members, end)
		}
	}
}

// faultAfterStops says what is wrong with the voters at the end of TestVotesLeaveNodesThatStop, "" if nothing is.
func faultAfterStops(start, end []Member, wanted int) string {
	leader := start[0]
	ephemeral := leader.Ephemeral // all are, or none
	running := Count(start, Member.keepsRunning)
	allOpen := Count(start, Member.isOpen) == len(start)
	staying := Count(end, Member.Stays)
	stillVoting := Count(end, Member.StillVotes)
	couldSurviveKill := leader.keepsRunning() && (running > wanted/2 || (ephemeral && allOpen))
	switch {
	case staying != min(running, wanted) && (staying > 1 || running > 2):
		return "the wrong number of running members vote"
	case running == 0 && allOpen && !slices.Equal(end, start):
		return "votes have moved although all members drain"
	case couldSurviveKill && !survives(end, func(m Member) bool { return !m.keepsRunning() }):
		return "a kill would end the majority"
	case !ephemeral && stillVoting < min(wanted, Count(end, Member.isOpen)):
		return "a member with a disk could have a missing vote"
	case ephemeral && allOpen && staying > wanted/2 && stillVoting < wanted:
		return "a vote was dropped without need"
	}
	return ""
}

// fatalZones returns the zones whose loss would end the majority.
func fatalZones(members []Member) (zones []string) {
	for _, m := range members {
		if m.Zone != "" && !survives(members, func(other Member) bool { return other.Zone == m.Zone }) {
			zones = append(zones, m.Zone)
		}
	}
	return zones
}

// If some choice of voters survives the loss of each zone, the steps find such a choice. No step makes another zone
// fatal, and no vote moves without need.
func TestVotesSpreadOverZones(t *testing.T) {
	random := testseed.Rand(t)
	for range 1000 {
		wanted := 1 + 2*random.IntN(5)
		zones := []string{"a", "b", "c", "d", ""}[:1+random.IntN(5)]
		var members []Member
		for i := range wanted + random.IntN(7) {
			m := soundMember(i)
			m.Voter = i < wanted
			m.Ephemeral = random.IntN(2) == 0
			m.Zone = zones[min(random.IntN(len(zones)), random.IntN(len(zones)))]
			members = append(members, m)
		}
		end := takeAllSteps(t, members, wanted, func(before, after []Member, c Change) {
			voters := Count(after, Member.Stays)
			wereFatal := fatalZones(before)
			addsFatalZone := slices.ContainsFunc(fatalZones(after), func(zone string) bool { return !slices.Contains(wereFatal, zone) })
			isNeedless := len(fatalZones(members)) == 0
			if voters < wanted || voters > wanted+1 || isNeedless || addsFatalZone {
				t.Fatalf("%+v at %+v", c, before)
			}
		})
		possible := 0 // how many votes there can be if each zone has less than half of the wanted votes
		for _, zone := range zones {
			there := Count(members, func(m Member) bool { return m.Zone == zone })
			if zone != "" {
				there = min(there, wanted/2)
			}
			possible += there
		}
		canSpread := wanted > 1 && possible >= wanted
		if Count(end, Member.Stays) != wanted || (canSpread && len(fatalZones(end)) > 0) {
			t.Fatalf("%d voters are wanted, and\n%+v ends as\n%+v", wanted, members, end)
		}
	}
}
