package docs_test

import (
	"regexp"
	"strings"
	"testing"
)

// answers splits a page into the rows of its tables, and the sections without those rows.
func answers(page string) []string {
	row := regexp.MustCompile(`(?m)^\|.*$`)
	return append(row.FindAllString(page, -1), strings.Split(row.ReplaceAllString(page, ""), "\n#")...)
}

// People search for the names of other libraries. Each must stand in one answer with our way to do it.
func TestHowToHasTheWordsOfOtherLibraries(t *testing.T) {
	t.Chdir(topFolder)
	all := answers(read(t, "docs/how-to.md"))
	finds := func(word, way string) bool {
		for _, answer := range all {
			if strings.Contains(answer, word) && strings.Contains(answer, way) {
				return true
			}
		}
		return false
	}
	for _, c := range []struct{ word, way string }{
		{"Enqueue", "chronos.Queue("},
		{"Snooze", "RetryAfter(d, nil)"},
		{"TTL", "Job.Expires"},
		{"Drain", "s.Run(running)"},
		{"SetConcurrency", "s.Put("},
		{"Signal", "`Await`"},
		{"Signal", "signal.NotifyContext"},
		{"SIGTERM", "signal.NotifyContext"},
	} {
		if !finds(c.word, c.way) {
			t.Errorf("a search for %s does not find %s", c.word, c.way)
		}
	}
	if finds("TTL", "s.Put(") {
		t.Error("the test takes two answers for one")
	}
}
