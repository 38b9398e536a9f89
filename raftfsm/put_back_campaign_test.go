package raftfsm

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

var (
	putBackStories = flag.Int("put-back", testlong.Size(1, 20), "stories of TestPutBack, each with five restores")
	realTools      = flag.Bool("real-tools", false, "TestPutBack runs tar, cp and rsync")
)

// folderCopy is a backup that one of the copyTools has made.
type folderCopy struct {
	dir              string
	jobs             []string // when the copy had ended
	atLeast          int      // so many of them were acknowledged before it began
	isLive, isRepeat bool
}

// putBackStory is a service whose owner makes copies, and puts any of them back.
type putBackStory struct {
	*service
	rng    *rand.Rand
	copies []*folderCopy
}

// TestPutBack combines the ways to copy a directory with the ways to put it back. A start has the jobs of the copy and no
// others. Only for a copy of a running service, it may instead say what is missing, or refuse.
func TestPutBack(t *testing.T) {
	t.Parallel()
	outcomes := map[string]int{}
	for i := range *putBackStories {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			s := &putBackStory{service: newService(t), rng: testseed.Rand(t)}
			for range 5 {
				for range 1 + s.rng.IntN(2) {
					s.work()
					s.backUp()
				}
				s.work()
				c := s.copies[s.rng.IntN(len(s.copies))]
				isOver := s.putBack(c)
				outcomes[fmt.Sprintf("live %-5t repeated %-5t over the old %-5t %s", c.isLive, c.isRepeat, isOver, s.judge(c))]++
			}
			s.work()
			s.restart()
		})
	}
	for _, outcome := range slices.Sorted(maps.Keys(outcomes)) {
		t.Logf("%s: %d", outcome, outcomes[outcome])
	}
}

func (s *putBackStory) oneIn(n int) bool { return s.rng.IntN(n) == 0 }

func (s *putBackStory) work() {
	s.do("put")
	for range s.rng.IntN(12) {
		if s.oneIn(12) {
			s.restart()
		}
		s.do("put", []string{"put", "put", "put", "put", "flush", "flush", "snapshot", "snapshot", "snapshot", "purge"}[s.rng.IntN(10)])
	}
}

func (s *putBackStory) end() {
	if s.oneIn(2) {
		s.kill()
	} else {
		s.stop()
	}
}

// restart sometimes removes the state, which could hide a wrong snapshot.
func (s *putBackStory) restart() {
	s.end()
	rebuilds := s.oneIn(3)
	if rebuilds {
		remove(s.t, s.dir, disk.StateDir)
	}
	s.startAgain(rebuilds)
}

func (s *putBackStory) startAgain(mayRepair bool) {
	want := s.jobs
	if got := s.start(); !slices.Equal(got.Jobs, want) || (!mayRepair && got.Recovered+got.Warnings != "") {
		s.t.Fatalf("an ordinary start finds %+v, want %v", got, want)
	}
}

func (s *putBackStory) copy(from, to string, meanwhile func()) {
	tool := copyTools[s.rng.IntN(len(copyTools))]
	if *realTools {
		tool.run(s.t, from, to, meanwhile)
	} else {
		tool.imitate(s.t, from, to, s.rng, meanwhile)
	}
}

func (s *putBackStory) backUp() {
	if len(s.copies) == 0 || s.oneIn(2) {
		s.copies = append(s.copies, &folderCopy{dir: s.t.TempDir()})
	}
	c := s.copies[len(s.copies)-1]
	c.isRepeat = c.jobs != nil
	c.isLive = s.oneIn(2)
	c.atLeast = len(s.jobs)
	if c.isLive {
		orders := []string{"put", "put", "put", "put", "flush"}
		untilRare := s.rng.IntN(60)
		rare := []string{"snapshot", "purge"}[s.rng.IntN(2)]
		rng := rand.New(rand.NewPCG(s.rng.Uint64(), 0)) // the speed of a tool changes no other choice
		s.copy(s.dir, c.dir, func() {
			s.do(orders[rng.IntN(len(orders))])
			if untilRare--; untilRare == 0 {
				s.do(rare)
			}
		})
	} else {
		s.stop()
		s.copy(s.dir, c.dir, nil)
		s.startAgain(false)
	}
	c.jobs = slices.Clone(s.jobs)
}

func (s *putBackStory) empty() {
	remove(s.t, s.dir)
	noError(s.t, os.Mkdir(s.dir, 0o700))
}

func (s *putBackStory) putBack(c *folderCopy) (isOver bool) {
	s.end()
	if s.oneIn(8) { // the directory was lost, and the service has begun another
		s.empty()
		s.start()
		s.work()
		s.end()
	}
	if isOver = !s.oneIn(4); !isOver {
		s.empty()
	}
	s.copy(c.dir, s.dir, nil)
	return isOver
}

func (s *putBackStory) judge(c *folderCopy) (outcome string) {
	remove(s.t, s.dir, "quarantine") // what an earlier start has said excuses nothing
	got := s.start()
	atLeast := c.atLeast
	outcome = "whole"
	switch {
	case c.isLive && got.Refusal != nil && got.Refusal.Remedy != "":
		s.t.Log(got.Refusal)
		s.empty()
		s.start()
		return "refused"
	case c.isLive && got.Torn != nil:
		outcome = "torn, and says so"
		for atLeast > 1 && s.acknowledged[c.jobs[atLeast-1]].After(got.Torn.StateOf) {
			atLeast--
		}
	case got.Torn != nil:
		s.t.Errorf("the copy of a stopped service is called torn: %+v", got)
	}
	if len(got.Jobs) < atLeast || len(got.Jobs) > len(c.jobs) || !slices.Equal(got.Jobs, c.jobs[:len(got.Jobs)]) {
		s.t.Fatalf("from %+v\nthe start finds %+v", c, got)
	}
	if strings.Contains(got.Warnings, "disk is failing") {
		s.t.Errorf("the start from %+v blames the disk: %s", c, got.Warnings)
	}
	return outcome
}
