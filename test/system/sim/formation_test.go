package sim

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

var formationsFlag = flag.Int("formations", 2, "how many seeds TestFormation runs")

// TestFormation starts 3 to 10 empty nodes at once. At first they are in two groups, whose answers hide each
// other. All answers are late, partial and stale, connections break, and some nodes restart. In the end, all
// must be in one cluster, and no other may ever have formed.
func TestFormation(t *testing.T) {
	for seed := *seedFlag; seed < *seedFlag+uint64(*formationsFlag); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			rig.InFleet(t, 3+random.IntN(8), func(t *testing.T, f *rig.Fleet) { simulateFormation(t, f, random) })
		})
	}
}

var formed = regexp.MustCompile(`forming a new cluster" identity=(\S+)`)

func simulateFormation(t *testing.T, f *rig.Fleet, random *rand.Rand) {
	var mu sync.Mutex // for random and f.Nodes
	draw := func(n int) int {
		mu.Lock()
		defer mu.Unlock()
		return random.IntN(n)
	}
	upTo := func(d time.Duration) time.Duration {
		return time.Duration(draw(int(d.Milliseconds()))) * time.Millisecond
	}
	var names []string
	group, restartsAfter := map[string]int{}, map[string]time.Duration{}
	for i := range f.Replicas {
		name := fmt.Sprint("n", i)
		names, group["addr-"+name] = append(names, name), draw(2)
		if draw(5) == 0 {
			restartsAfter[name] = 2*time.Second + upTo(4*time.Second)
		}
	}
	united, stale, hiddenPercent := time.Now().Add(upTo(20*time.Second)), time.Now().Add(upTo(4*time.Second)), draw(70)
	f.Answer = func(node string, listed []string) []string {
		time.Sleep(upTo(time.Second))
		listed = slices.DeleteFunc(listed, func(addr string) bool {
			return draw(100) < hiddenPercent || time.Now().Before(united) && group[addr] != group["addr-"+node]
		})
		if time.Now().Before(stale) {
			listed = append(listed, "addr-gone")
		}
		return listed
	}
	f.Adjust = func(o *chronos.Options) {
		testhook.Of(o).Raft = testhook.ReduceBackgroundWork
		if restartsAfter[o.Node] == 0 {
			o.Dir, o.InMemory = "", true
		}
	}
	var tasks sync.WaitGroup
	for _, name := range names {
		for _, to := range names {
			f.Net.Delay("addr-"+name, "addr-"+to, upTo(20*time.Millisecond))
		}
		tasks.Go(func() {
			for range 20 {
				time.Sleep(upTo(500 * time.Millisecond))
				f.Net.Break("addr-"+name, "addr-"+names[draw(len(names))])
			}
		})
		tasks.Go(func() {
			var s *chronos.Scheduler
			var err error
			if after := restartsAfter[name]; after > 0 {
				ctx, cancel := context.WithTimeout(t.Context(), after)
				defer cancel()
				s, _ = chronos.NewContext(ctx, f.Options(name))
			}
			if s == nil {
				s, err = chronos.New(f.Options(name))
			}
			mu.Lock()
			defer mu.Unlock()
			if f.Nodes[name] = s; err != nil {
				delete(f.Nodes, name)
				t.Errorf("%s: %v", name, err)
			}
		})
	}
	tasks.Wait()

	identities := map[string]bool{}
	for _, name := range names {
		for _, found := range formed.FindAllStringSubmatch(f.Log(name), -1) {
			identities[found[1]] = true
		}
	}
	if len(identities) != 1 {
		t.Fatalf("%d nodes have formed %d clusters", len(names), len(identities))
	}
	f.MustPut(chronos.Job{ID: "job", Handler: "h"})
	for name, s := range f.Nodes {
		_ = s.Sync(t.Context())
		if _, err := s.Get(t.Context(), "job"); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

var smallQuorum = mutant{
	name: "any three nodes form a cluster", file: "raftfsm/internal/formation/agree.go",
	old: "return max(replicas/2+1, min(replicas, 3))", new: "return min(replicas, 3)",
}

// TestFormationMutant plants a mistake that lets two clusters form, which TestFormation must notice.
func TestFormationMutant(t *testing.T) {
	if smallQuorum.target(t); *mutantsFlag == 0 {
		t.Skip("it builds the library again: -mutants N")
	}
	binary := smallQuorum.build(t)
	out, _ := exec.CommandContext(t.Context(), binary, "-test.run", "TestFormation$", "-test.failfast", "-formations", "40").CombinedOutput()
	if !strings.Contains(string(out), "have formed 2 clusters") {
		t.Errorf("not caught:\n%.3000s", out)
	}
}
