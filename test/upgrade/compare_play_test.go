//go:build campaign

package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/chronos-go/chronos/test/upgrade/internal/story"
)

// A release is a commit, in any notation of git. The empty one is this tree.
type release string

func (r release) hash(t *testing.T) string {
	t.Helper()
	out, err := command(t, thisTree, "git", "rev-parse", "--verify", string(r)+"^{commit}").Output()
	if err != nil {
		t.Fatalf("the history of the repository lacks the commit %q: %v", r, err)
	}
	return strings.TrimSpace(string(out))
}

func (r release) isAmong(t *testing.T, releases []release) bool {
	return r != "" && slices.ContainsFunc(releases, func(other release) bool { return r.hash(t) == other.hash(t) })
}

// A player is the path of a program that plays stories.
type player string

func buildPlayer(t *testing.T, r release, flags ...string) player {
	binary := filepath.Join(t.TempDir(), "player")
	args := slices.Concat([]string{"test", "-c", "-vet=off", "-tags=campaign", "-o", binary}, flags, []string{"./test/upgrade/internal/story/player"})
	must(t, goCommand(t, treeOf(t, string(r)), args...))
	return player(binary)
}

// play writes the outcomes of some seeds to a directory, after some rows have retold their stories.
func (p player) play(t *testing.T, dir string, seeds []uint64, rows []intention) error {
	cmd := command(t, dir, string(p), "-test.cpu=1")
	for _, seed := range seeds {
		var events [][]story.Event
		for _, s := range story.DrawAll(seed) {
			events = append(events, retold(s, rows))
		}
		data, err := json.Marshal(events)
		if err = errors.Join(err, os.WriteFile(filepath.Join(dir, fmt.Sprint(seed, ".events")), data, 0o600)); err != nil {
			return err
		}
		cmd.Args = append(cmd.Args, fmt.Sprint(seed))
	}
	cmd.Env = append(cmd.Environ(), "GOGC=400")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("playing stories: %w\n%s", err, out)
	}
	return nil
}

// playBoth lets two programs play the same stories, side by side. Some rows retell them for the earlier one.
func playBoth(t *testing.T, earlier, later player, seeds []uint64, rows ...intention) (cases []story.Case) {
	dirs := []string{t.TempDir(), t.TempDir()}
	errs := make([]error, len(dirs))
	var playing sync.WaitGroup
	playing.Go(func() { errs[0] = earlier.play(t, dirs[0], seeds, rows) })
	playing.Go(func() { errs[1] = later.play(t, dirs[1], seeds, nil) })
	playing.Wait()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	for _, seed := range seeds {
		was := readOutcome(t, dirs[0], seed)
		is := readOutcome(t, dirs[1], seed)
		for _, s := range story.DrawAll(seed) {
			cases = append(cases, story.Cases(s, was, is)...)
		}
	}
	return cases
}

func readOutcome(t *testing.T, dir string, seed uint64) (outcome story.Outcome) {
	data, err := os.ReadFile(filepath.Join(dir, fmt.Sprint(seed)))
	if err == nil {
		err = json.Unmarshal(data, &outcome)
	}
	if err != nil {
		t.Fatal(err)
	}
	return outcome
}
