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
	"At 02:30", "At 01:31", "30m ago", "26s ago", "30 minutes ago", "26 seconds ago", "02:00:42", "00:32:20",
)

// The incident in the runbook goes as the page says. A comment in it brings the database back.
func TestTranscript(t *testing.T) {
	page := readTranscript(t, "## A job has failed")
	inIncident(t, func(t *testing.T, i *incident) {
		var got strings.Builder
		for _, line := range strings.SplitAfter(page.text, "\n") {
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
		page.compare(t, got.String())
	})
}

const runbook = "../../docs/runbook.md"

// transcript is a block of the runbook, with the rest of the page.
type transcript struct{ before, text, after string }

// readTranscript returns the first transcript below a heading.
func readTranscript(t *testing.T, heading string) transcript {
	t.Helper()
	page, err := os.ReadFile(runbook)
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), heading+"\n")
	_, rest, _ := strings.Cut(section, "```console\n")
	text, after, found := strings.Cut(rest, "```")
	if !found {
		t.Fatalf("the page has no transcript below %q", heading)
	}
	return transcript{strings.TrimSuffix(string(page), rest), text, "```" + after}
}

func (p transcript) compare(t *testing.T, got string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(runbook, []byte(p.before+got+p.after), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if got != p.text {
		t.Errorf("the page has\n%s\nand this is\n%s\nto accept it: go test -run Transcript -update", p.text, got)
	}
}
