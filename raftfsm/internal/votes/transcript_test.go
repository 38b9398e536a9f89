package votes

import (
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

var update = flag.Bool("update", false, "write the steps in the transcripts anew")

// TestTranscripts plays the files in testdata. A case lists the members, one on each line and the leader first.
// The line "> want 3" then asks for three voters, and the indented lines are the steps that follow.
//
// A member is managed, present, confirmed, and fit for a minute, unless the words after its name say otherwise.
// It is stable after two seconds.
func TestTranscripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no transcripts: %v", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			want := readTranscript(t, file)
			got := play(t, want)
			if *update {
				if err := os.WriteFile(file, []byte(got), 0o600); err != nil {
					t.Fatal(err)
				}
			} else if got != want {
				t.Errorf("the steps differ now:\n%s", got)
			}
		})
	}
}

func TestEachRuleHasATranscript(t *testing.T) {
	for _, rule := range rules {
		if !strings.Contains(readTranscript(t, "testdata/"+rule.name+".txt"), "("+rule.name+")") {
			t.Errorf("the rule %s takes no step in its transcript", rule.name)
		}
	}
}

func readTranscript(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// play returns a transcript with the steps that the rules take now.
func play(t *testing.T, transcript string) string {
	var out strings.Builder
	var members []Member
	for line := range strings.Lines(transcript) {
		if strings.HasPrefix(line, " ") {
			continue
		}
		out.WriteString(line)
		words := strings.Fields(line)
		switch {
		case len(words) == 0, words[0] == "#":
		case words[0] == ">":
			var wanted int
			if _, err := fmt.Sscanf(line, "> want %d", &wanted); err != nil {
				t.Fatalf("%q: %v", line, err)
			}
			writeSteps(t, &out, members, wanted)
			members = nil
		default:
			members = append(members, parseMember(t, len(members), words))
		}
	}
	return out.String()
}

// writeSteps writes each step with its rule, and then the voters.
func writeSteps(t *testing.T, out io.Writer, members []Member, wanted int) {
	verbs := map[Action]string{Promote: "promote", Demote: "demote", Dismiss: "dismiss"}
	end := takeAllSteps(t, members, wanted, func(before, _ []Member, c Change) {
		_, rule := newCluster(WithLastResort(before), wanted, stableAfter).next()
		fmt.Fprintf(out, "  %s %s (%s)\n", verbs[c.Action], c.Node, rule)
	})
	fmt.Fprint(out, "  voters:")
	for _, m := range end {
		if m.Voter {
			fmt.Fprint(out, " ", m.Node)
		}
	}
	fmt.Fprintln(out)
}

func parseMember(t *testing.T, position int, words []string) Member {
	m := soundMember(position)
	m.Node = words[0]
	for _, word := range words[1:] {
		key, value, _ := strings.Cut(word, "=")
		switch key {
		case "voter":
			m.Voter = true
		case "unmanaged":
			m.Managed = false
		case "ephemeral":
			m.Ephemeral = true
		case "stopping":
			m.Stopping = true
		case "closing":
			m.Leaving = true
		case "unconfirmed":
			m.Confirmed = false
		case "behind":
			m.Fit = false
			m.FitFor = 0
		case "absent":
			m = absent(m)
		case "dead":
			m = absent(m)
			m.Dead = true
		case "zone":
			m.Zone = value
		case "fit":
			fitFor, err := time.ParseDuration(value)
			if err != nil {
				t.Fatal(err)
			}
			m.FitFor = fitFor
		default:
			t.Fatalf("unknown word %q", word)
		}
	}
	return m
}
