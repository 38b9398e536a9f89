package cluster

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// One of five voters is dead. Each of three removals alone leaves a majority, and all together do not.
func TestConcurrentRemovalsKeepTheMajority(t *testing.T) {
	t.Parallel()
	for _, calledOn := range []string{"the leader", "the removed node"} {
		t.Run(calledOn, func(t *testing.T) {
			rig.InCluster(t, []string{"a", "b", "c", "d", "e"}, func(t *testing.T, c *rig.Cluster) {
				leader := c.Leader()
				followers := slices.DeleteFunc(slices.Clone(c.Names), func(name string) bool { return name == leader })
				c.Kill(followers[0])
				time.Sleep(time.Second)
				results := make(chan error)
				for _, name := range followers[1:] {
					s := c.Nodes[map[bool]string{true: leader, false: name}[calledOn == "the leader"]]
					go func() { results <- s.RemoveMember(t.Context(), name) }()
				}
				refused := 0
				for range followers[1:] {
					if err := <-results; errors.Is(err, chronos.ErrConflict) && strings.Contains(err.Error(), "would have no majority") {
						refused++
					} else if err != nil {
						t.Error(err)
					}
				}
				if refused != 1 {
					t.Errorf("%d removals were refused, want 1", refused)
				}
				if _, err := c.Nodes[leader].Put(t.Context(), chronos.Job{ID: "goes-on", Handler: "h"}); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestBarringANonMemberIsLogged(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 1, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = inMemory
		f.Open("a")
		if err := f.Nodes["a"].RemoveMember(chronos.WithActor(t.Context(), "ann"), "gone"); !errors.Is(err, chronos.ErrNotFound) {
			t.Error(err)
		}
		wantLogged(t, f, "a", `barred a node from rejoining on request" node=gone actor=ann`)
	})
}
