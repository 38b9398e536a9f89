//go:build campaign

package upgrade

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testseed"
	"github.com/chronos-go/chronos/test/upgrade/internal/story"
)

var (
	stories = flag.Int("stories", 0, "how many stories to compare; 0 skips that")
	next    = flag.String("next", "", "the commit to compare with the previous one; default: this tree")
)

// fixedStories is how many seeds from 1 on are part of every comparison of at least that size. They meet each intended
// difference, so that no row depends on the luck of a seed.
const fixedStories = 60

// A program sees the same in both releases, apart from the intended differences.
func TestStories(t *testing.T) {
	skipWithoutStories(t)
	seeds := seedsFrom(testseed.Seed(t), *stories)
	if *stories >= fixedStories {
		seeds = append(seeds, seedsFrom(1, fixedStories)...)
		slices.Sort(seeds)
		seeds = slices.Compact(seeds)
	}
	earlier := release(*previous)
	later := release(*next)
	rows := rowsBetween(t, earlier, later)
	cases := playBoth(t, buildPlayer(t, earlier), buildPlayer(t, later), seeds, rows...)
	checkRowsAreNarrow(t, cases, rows)
	report(t, unintended(t, cases, rows, *stories >= fixedStories))
}

func skipWithoutStories(t *testing.T) {
	if *stories == 0 {
		t.Skip("make compare and make compare-control play the stories")
	}
}

func seedsFrom(first uint64, count int) (seeds []uint64) {
	for i := range uint64(count) {
		seeds = append(seeds, first+i)
	}
	return seeds
}

// unintended applies the rows, and returns the cases that still differ.
func unintended(t *testing.T, cases []story.Case, rows []intention, hasFixedStories bool) []story.Case {
	for _, row := range rows {
		met := row.apply(cases)
		t.Logf("intended in %d stories: %s", len(met), row.reason)
		if hasFixedStories && (len(met) == 0 || met[0] > fixedStories) {
			t.Errorf("none of the first %d stories shows that %s; remove the row, or draw its situation more often", fixedStories, row.reason)
		}
	}
	return slices.DeleteFunc(cases, story.Case.Agrees)
}

func rowsBetween(t *testing.T, earlier, later release) []intention {
	return slices.DeleteFunc(slices.Clone(intended), func(row intention) bool {
		return !earlier.isAmong(t, row.unlike) || later.isAmong(t, row.unlike)
	})
}

// report groups cases by their first difference, and fails the test with the shortest case of each group.
func report(t *testing.T, cases []story.Case) {
	const listed = 8
	if len(cases) > 0 {
		t.Log(`below, "was" is the outcome of the earlier release, with the intended differences applied`)
	}
	groups := map[string][]story.Case{}
	for _, c := range cases {
		title := fmt.Sprintf("%s (%s): %s", c.Theme, c.Work, c.Differences()[0].Shape())
		groups[title] = append(groups[title], c)
	}
	for _, title := range slices.Sorted(maps.Keys(groups)) {
		c := slices.MinFunc(groups[title], func(a, b story.Case) int { return len(a.Differences()) - len(b.Differences()) })
		lines := []string{
			fmt.Sprintf("%s, in %d jobs", title, len(groups[title])),
			fmt.Sprintf("make compare PREVIOUS=%s NEXT=%s SEED=%d STORIES=1", *previous, *next, c.Story.Seed),
			c.String(),
		}
		for i, d := range c.Differences() {
			if i == listed && *stories > 1 {
				lines = append(lines, "! and more")
				break
			}
			lines = append(lines, "! "+d.String())
		}
		t.Error(strings.Join(lines, "\n"))
	}
}
