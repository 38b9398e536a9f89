package duties

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// live plays one life. Its words are "run", "declared" and "minute", and the calls "+JOB" between them.
func live(dir, script string) *Notebook {
	b := Open(dir, inPlace)
	var early, late []string
	calls := &early
	for word := range strings.FieldsSeq(script) {
		switch word {
		case "run":
			b.BeginRun(early)
			calls = &late
		case "declared":
			b.NoteDeclared(early, late)
		case "minute":
			b.StopAwaiting(append(early, late...))
		default:
			*calls = append(*calls, word[1:])
		}
	}
	return b
}

func TestWhichJobsANodeHasHad(t *testing.T) {
	const early, late = "+a +job run declared | ", "+a run declared +job declared | "
	for lives, want := range map[string]bool{
		"+job run":                                false,
		"+job run declared":                       true,
		"+job run | +job run":                     false,
		early + "":                                true,
		early + "+job run":                        true,
		early + "+job run | +job run minute":      true,
		early + "+a | +job run":                   true,
		early + "+a run | +job run":               false,
		early + "run | +job run":                  false,
		early + "+a run declared +job":            true,
		early + "+a run declared +job minute":     true,
		early + "+a run declared minute +job":     false,
		late + "+a run declared | +a run +job":    true,
		late + "+a run +b declared | +a run +job": true,
		late + "+a run +job minute | +a run +job": true,
		late + "+a run minute | +a run +job":      false,
		late + "+a run minute +job":               false,
		late + early + "+a run | +job run":        false,
	} {
		dir := t.TempDir()
		var last *Notebook
		for script := range strings.SplitSeq(lives, "|") {
			last = live(dir, script)
		}
		if got := last.HadJob("job"); got != want {
			t.Errorf("%s: got %v", lives, got)
		}
	}
}

func TestNotesGrowAndShrinkWithTheJobs(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct{ jobs, blocks int }{{5_000, 20}, {200, 1}} {
		var jobs []string
		for i := range c.jobs {
			jobs = append(jobs, fmt.Sprint("secret-", i))
		}
		Open(dir, inPlace).NoteDeclared(jobs, nil)
		next := Open(dir, inPlace)
		for _, job := range jobs {
			if !next.HadJob(job) || next.HadJob(job+"'") {
				t.Fatalf("of %d jobs, the next life is wrong about %s", c.jobs, job)
			}
		}
		content, err := os.ReadFile(next.path)
		if err != nil || len(content) != c.blocks*blockSize || strings.Contains(string(content), "secret") {
			t.Errorf("%d jobs take %d bytes (%v): %.200s", c.jobs, len(content), err, content)
		}
	}
}
