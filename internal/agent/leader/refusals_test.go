package leader

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
)

// A suspect is dead only if this leader and a majority of the voters were refused for a second, and
// nobody got another answer in that time.
func TestSuspectIsDead(t *testing.T) {
	type answer struct {
		voter   string
		ago     time.Duration
		contact raftfsm.Contact
		refused time.Duration
	}
	refused := func(voter string, length time.Duration) answer {
		return answer{voter, 0, raftfsm.ContactRefused, length}
	}
	for _, c := range []struct {
		name    string
		answers []answer // the oldest first
		dead    bool
	}{
		{"two of three, for a second", []answer{refused("a", time.Second), refused("b", time.Second)}, true},
		{"too short", []answer{refused("a", 900*time.Millisecond), refused("b", 900*time.Millisecond)}, false},
		{"only the leader", []answer{refused("a", time.Minute)}, false},
		{"not the leader", []answer{refused("b", time.Minute), refused("c", time.Minute)}, false},
		{"who has no vote does not count", []answer{refused("a", time.Minute), refused("worker", time.Minute)}, false},
		{"another voter has just got through", []answer{{"c", 900 * time.Millisecond, raftfsm.ContactMade, 0}, refused("a", time.Minute), refused("b", time.Minute)}, false},
		{"another voter got through before that", []answer{{"c", 1100 * time.Millisecond, raftfsm.ContactMade, 0}, refused("a", time.Second), refused("b", time.Second)}, true},
		{"another voter is refused for a shorter time", []answer{refused("a", time.Minute), refused("b", time.Minute), refused("c", 500*time.Millisecond)}, false},
		{"a voter cannot say", []answer{refused("a", time.Second), refused("b", time.Second), {"c", 0, raftfsm.ContactUnclear, 0}}, true},
		{"a voter cannot say any more", []answer{refused("a", time.Second), refused("b", time.Second), {"b", 0, raftfsm.ContactUnclear, 0}}, false},
		{"it was long ago", []answer{{"a", time.Second, raftfsm.ContactRefused, time.Minute}, {"b", time.Second, raftfsm.ContactRefused, time.Minute}}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			now := time.Unix(1000, 0)
			s := &suspect{refused: map[string]refusal{}}
			for _, a := range c.answers {
				s.note(a.voter, a.contact, a.refused, now.Add(-a.ago))
			}
			voters := map[string]bool{"a": true, "b": true, "c": true, "worker": false}
			if dead := s.isDead("a", voters, now); dead != c.dead {
				t.Errorf("dead: %v, want %v", dead, c.dead)
			}
		})
	}
}
