package notable

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

func (f *fixture) startRelease(node, owner, release string) {
	f.t.Helper()
	f.must(f.NoteCommand(&command.Command{
		PartOf: &store.Notable{Kind: store.NotableKind_NOTABLE_DEPLOYED, Owner: owner, Release: release},
		Body:   &command.Command_Open{Open: &command.Open{Node: node}},
	}, &command.Result{}))
	f.endEntry()
}

func releaseAndNodes(n *store.Notable) string { return fmt.Sprintf("%s %v", n.Release, n.Nodes) }

func TestDeployments(t *testing.T) {
	type start struct{ node, owner, release string }
	first := []start{{"a", "web", "1"}, {"b", "web", "1"}, {"c", "web", "1"}}
	for name, c := range map[string]struct {
		then []start
		want string
	}{
		"a restart":                     {[]start{{"b", "web", "1"}}, "1 [a b c]"},
		"a rollout":                     {[]start{{"c", "web", "2"}, {"b", "web", "2"}, {"a", "web", "2"}}, "2 [c b a]; 1 [a b c]"},
		"a rollout with new names":      {[]start{{"x", "web", "2"}, {"y", "web", "2"}}, "2 [x y]; 1 [a b c]"},
		"a restart during a rollout":    {[]start{{"c", "web", "2"}, {"a", "web", "1"}, {"b", "web", "2"}}, "2 [c b]; 1 [a b c]"},
		"a rollback":                    {[]start{{"c", "web", "2"}, {"c", "web", "1"}, {"c", "web", "1"}}, "1 [c]; 2 [c]; 1 [a b c]"},
		"two programs at the same time": {[]start{{"a", "web", "2"}, {"w", "worker", "7"}, {"b", "web", "2"}}, "7 [w]; 2 [a b]; 1 [a b c]"},
		"another program on a node":     {[]start{{"a", "worker", "1"}}, "1 [a]; 1 [a b c]"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			for _, one := range append(first[:3:3], c.then...) {
				f.startRelease(one.node, one.owner, one.release)
			}
			f.want(releaseAndNodes, c.want)
			if !store.NeverUsed(f.st.Applied()) {
				t.Error("a deployment keeps Backups.Restore from filling the state")
			}
		})
	}
}

func TestNoDeploymentDuringARestore(t *testing.T) {
	f := newFixture(t)
	f.startRelease("a", "web", "1")
	f.Restoring = true
	f.startRelease("a", "web", "2")
	f.want(releaseAndNodes, "1 [a]")
}

func countAndNamedNodes(n *store.Notable) string { return fmt.Sprint(n.Count, len(n.Nodes)) }

func TestDeploymentNamesItsFirstNodes(t *testing.T) {
	f := newFixture(t)
	for node := range 33 {
		f.startRelease(fmt.Sprint(node), "web", "1")
	}
	f.want(countAndNamedNodes, "32 32")
}
