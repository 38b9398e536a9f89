package machine

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
)

// recordedLogs returns the files of all recordings. testdata/logs/README.md says where they come from.
func recordedLogs(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("testdata", "logs", "*", "*.gz"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no recorded logs: %v", err)
	}
	return files
}

// TestRecordedLogs replays each recorded log. After each entry, state and results must be as in the release that has
// recorded it. Otherwise the nodes of the two releases diverge in one cluster, and the directory of a killed node
// opens with another state.
func TestRecordedLogs(t *testing.T) {
	t.Parallel()
	for _, file := range recordedLogs(t) {
		t.Run(filepath.Base(filepath.Dir(file))+" "+strings.TrimSuffix(filepath.Base(file), ".gz"), func(t *testing.T) {
			if err := readRecording(t, file).replayOn(newDigester(t)); err != nil {
				t.Error(err)
			}
		})
	}
}

var recordInto = flag.String("record", "", "write the logs of this release into a new `directory`")

// TestRecord writes the recordings of a release.
func TestRecord(t *testing.T) {
	if *recordInto == "" {
		t.Skip("it runs with -record")
	}
	if err := os.Mkdir(*recordInto, 0o700); err != nil { // a recording is never written again
		t.Fatal(err)
	}
	for level := level1; level <= command.Level; level++ {
		for seed, burst := range []int{0, 0, 0, 0, 0, 0, workMax + 100} {
			v := newVaried(t, uint64(seed), level, burst)
			v.busy = level >= level5 && seed%2 == 1
			v.steps(200)
			writeRecording(t, filepath.Join(*recordInto, fmt.Sprintf("level%d-varied%d.gz", level, seed)), v.logs)
		}
	}
}
