//go:build campaign

// Package player is the program that plays stories. It is a test, because virtual time needs one.
package player

import (
	"encoding/json"
	"flag"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/chronos-go/chronos/test/upgrade/internal/story"
)

var out = flag.String("out", ".", "the `directory` that has the events of each seed in SEED.events, and gets its outcome in SEED")

// TestPlay plays the seeds that follow the flags.
func TestPlay(t *testing.T) {
	for _, name := range flag.Args() {
		t.Run(name, func(t *testing.T) {
			seed, err := strconv.ParseUint(name, 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			var events [][]story.Event
			data, err := os.ReadFile(filepath.Join(*out, name+".events"))
			if err == nil {
				err = json.Unmarshal(data, &events)
			}
			if err != nil {
				t.Fatal(err)
			}
			outcome := story.Outcome{}
			for i, s := range story.DrawAll(seed) {
				s.Events = events[i]
				maps.Copy(outcome, story.Play(t, s))
			}
			data, err = json.Marshal(outcome)
			if err == nil {
				err = os.WriteFile(filepath.Join(*out, name), data, 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
		})
	}
}
