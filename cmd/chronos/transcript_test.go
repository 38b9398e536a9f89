package main

import (
	"os"
	"strings"
	"testing"
	"time"
)

// asRecorded replaces the times of the simulated clock by those of the recording.
var asRecorded = strings.NewReplacer(
	"2000-01-01 01:30", "2026-12-25 00:31", "2000-01-02 01:30", "2026-12-26 00:31",
	"At 02:30", "At 01:31", "30m ago", "26s ago", "02:00:42", "00:32:20",
)

// The incident in docs/command.md goes as the page says. A comment in it brings the database back.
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
			case strings.HasPrefix(line, "$ #"):
				i.mend()
				got.WriteString(line)
			case strings.HasPrefix(line, "$ export "):
				name, value, _ := strings.Cut(strings.TrimSpace(strings.TrimPrefix(line, "$ export ")), "=")
				i.env[name] = value
				got.WriteString(line)
			case typed && words[0] == "tail":
				time.Sleep(3 * time.Second) // the run starts while a person types
				stop := i.watch(words...)
				time.Sleep(time.Minute)
				got.WriteString(line + asRecorded.Replace(stop()) + "^C\n")
			case typed:
				got.WriteString(line + asRecorded.Replace(i.want(exitDone, words...)))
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
