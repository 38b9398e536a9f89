//go:build campaign

// Package player is the program that plays stories. It is a test, because virtual time needs one.
package player

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/chronos-go/chronos/test/upgrade/internal/story"
)

var (
	first = flag.Uint64("seed", 1, "of the first story")
	count = flag.Uint64("stories", 1, "how many stories to play")
	out   = flag.String("out", os.DevNull, "the `file` for their outcomes")
)

func TestPlay(t *testing.T) {
	outcomes := map[uint64]story.Outcome{}
	for seed := *first; seed < *first+*count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { outcomes[seed] = story.Play(t, story.Draw(seed)) })
	}
	data, err := json.Marshal(outcomes)
	if err == nil {
		err = os.WriteFile(*out, data, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}
