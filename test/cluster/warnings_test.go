package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// warningsOf returns the kinds of a node's warnings, each followed by its nodes.
func warningsOf(s *chronos.Scheduler) string {
	var words []string
	for _, w := range s.Status().Warnings {
		words = append(append(words, string(w.Kind)), w.Nodes...)
	}
	return strings.Join(words, " ")
}

// wantWarnings checks that all nodes have the same warnings.
func wantWarnings(t *testing.T, f *rig.Fleet, want string) {
	t.Helper()
	for name, s := range f.Nodes {
		if got := warningsOf(s); got != want {
			t.Errorf("%s warns of %q, want %q: %+v", name, got, want, s.Status().Warnings)
		}
	}
}

// The worker's own options do not say how many voters there are to be.
func TestWarningWhenTwoVotersAreLeft(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Workers["w"] = true
		f.Adjust = func(o *chronos.Options) {
			inMemory(o)
			if o.Cluster.Ephemeral = true; o.Cluster.Worker {
				o.Cluster.Replicas = 0
			}
		}
		f.Open("a", "b", "c", "w")
		f.Crash("c")
		time.Sleep(25 * time.Second)
		wantWarnings(t, f, "")
		time.Sleep(15 * time.Second)
		wantWarnings(t, f, "no_spare_voter")
		wantLogged(t, f, "a", "the cluster cannot lose another voter")
		closed := f.Nodes["b"]
		if f.Stop("b"); warningsOf(closed) != "" {
			t.Error("a closed node warns")
		}
		time.Sleep(5 * time.Second)
		wantWarnings(t, f, "no_spare_voter")
		f.Open("d", "e")
		time.Sleep(10 * time.Second)
		wantWarnings(t, f, "")
		wantLogged(t, f, "a", "the cluster has a spare voter again")
	})
}

func TestWarningWhenAListedVoterIsDead(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 0, func(t *testing.T, f *rig.Fleet) {
		f.Names, f.Change = []string{"a", "b", "c"}, inMemory
		f.Open("a", "b", "c")
		f.Crash("c")
		time.Sleep(40 * time.Second)
		wantWarnings(t, f, "no_spare_voter c")
		if w := f.Nodes["a"].Status().Warnings; len(w) == 0 || !strings.HasSuffix(w[0].Advice, "start a new one and run: chronos members remove c") {
			t.Fatalf("%+v", w)
		}
		if err := f.Nodes["a"].RemoveMember(t.Context(), "c"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		wantWarnings(t, f, "no_spare_voter")
		f.Names = []string{"a", "b", "d"}
		f.Open("d")
		time.Sleep(2 * time.Second)
		wantWarnings(t, f, "")
	})
}

func TestNoWarningForOneVoterWithWorkers(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 0, func(t *testing.T, f *rig.Fleet) {
		f.Names, f.Change, f.Workers = []string{"a"}, nil, map[string]bool{"v": true, "w": true}
		f.Open("a")
		f.Names = []string{"a", "v", "w"}
		f.Open("v", "w")
		f.Stop("a")
		f.Open("a")
		time.Sleep(40 * time.Second)
		wantWarnings(t, f, "")
	})
}

// Each node is away for 25 s, and the next one goes as soon as it is back.
func TestNoWarningInARollout(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Open("a", "b", "c")
		for _, name := range []string{"a", "b", "c"} {
			f.Stop(name)
			for range 25 {
				time.Sleep(time.Second)
				wantWarnings(t, f, "")
			}
			f.Open(name)
		}
	})
}

// Only one node of each cluster meets the other.
func TestWarningOfTwoClusters(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = inMemory
		meetAt := time.Now().Add(20 * time.Second)
		f.Answer = func(node string, listed []string) []string {
			return slices.DeleteFunc(listed, func(addr string) bool {
				meets := node == "c" && addr == "addr-z" && time.Now().After(meetAt)
				return (node < "x") != (addr < "addr-x") && !meets
			})
		}
		f.Open("a", "b", "c", "x", "y", "z")
		wantWarnings(t, f, "")
		time.Sleep(time.Until(meetAt) + 40*time.Second)
		for name, s := range f.Nodes {
			if want := map[bool]string{true: "other_cluster z", false: "other_cluster c"}[name < "x"]; warningsOf(s) != want {
				t.Errorf("%s warns of %+v", name, s.Status().Warnings)
			}
		}
		if w := f.Nodes["a"].Status().Warnings; len(w) == 0 || !strings.Contains(w[0].Problem, `"z" at addr-z`) {
			t.Errorf("%+v", w)
		}
		f.Answer = nil
		_ = failedStart(t, f, "new", `there are several clusters with this ID; "chronos status"`)
		f.Crash("x", "y", "z")
		f.Open("x", "y", "z") // as the advice says
		time.Sleep(30 * time.Second)
		wantWarnings(t, f, "")
	})
}

func TestNoWarningForOneReplica(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 1, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = inMemory
		f.Open("a")
		f.Open("b") // that of a rollout, which gets no vote
		time.Sleep(40 * time.Second)
		wantWarnings(t, f, "")
	})
}
