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

var out = flag.String("out", ".", "the `directory` that gets each outcome, in a file named after its seed")

// TestPlay plays the seeds that follow the flags.
func TestPlay(t *testing.T) {
	for _, name := range flag.Args() {
		t.Run(name, func(t *testing.T) {
			seed, err := strconv.ParseUint(name, 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			outcome := story.Play(t, story.Draw(seed))
			if cluster, exists := story.DrawCluster(seed); exists {
				maps.Copy(outcome, story.Play(t, cluster))
			}
			data, err := json.Marshal(outcome)
			if err == nil {
				err = os.WriteFile(filepath.Join(*out, name), data, 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
		})
	}
}
