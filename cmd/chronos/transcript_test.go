package main

import (
	"os"
	"strings"
	"testing"
)

// The incident in docs/command.md goes as the page says. A comment in it brings the database back.
// The page has another year than the simulated clock.
func TestTranscript(t *testing.T) {
	const page = "../../docs/command.md"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, _ := strings.Cut(string(text), "```console\n")
	want, after, found := strings.Cut(rest, "```")
	if !found {
		t.Fatal("the page has no transcript")
	}
	inIncident(t, func(t *testing.T, i *incident) {
		var got strings.Builder
		for _, line := range strings.SplitAfter(want, "\n") {
			args, typed := strings.CutPrefix(strings.TrimSpace(line), "$ chronos ")
			words := strings.Fields(args)
			switch {
			case strings.HasPrefix(line, "#"):
				i.mend()
				got.WriteString(line)
			case strings.HasPrefix(line, "$ export "):
				name, value, _ := strings.Cut(strings.TrimSpace(strings.TrimPrefix(line, "$ export ")), "=")
				i.env[name] = value
				got.WriteString(line)
			case typed:
				got.WriteString(line + strings.ReplaceAll(i.want(exitDone, words...), "2000-", "2027-"))
			}
		}
		if *update {
			if err := os.WriteFile(page, []byte(before+"```console\n"+got.String()+"```"+after), 0o644); err != nil {
				t.Fatal(err)
			}
		} else if got.String() != want {
			t.Errorf("the page has\n%s\nand this is\n%s\nto accept it: go test -run Transcript -update", want, got.String())
		}
	})
}
