// Package testquick prepares a test process that opens hundreds of stores. Such a process otherwise
// spends a third of its time on page faults, on creating files and on fsync.
package testquick

import (
	"flag"
	"os"
	"runtime"
	"strings"
	"sync"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// ballast counts as live heap, but takes no memory, because nothing touches it. Each store allocates 16 MiB at once.
// With a small heap, that starts a collection, after which the runtime returns the pages that the next store needs.
var ballast []byte //nolint:unused // it only has to exist

// Is reports whether this is a quick run. Long tests, benchmarks and campaigns are not: they keep the real disk, the usual
// heap and the timers of production.
var Is = sync.OnceValue(func() bool { return testlong.Size(true, false) && !isCampaignOrBenchmark() })

// Prepare makes garbage collections rarer in a quick run, and moves the temporary directory into memory unless TMPDIR
// is set. Call it first in TestMain.
func Prepare() {
	if !Is() {
		return
	}
	ballast = make([]byte, 128<<20)
	if dir := memoryDir(); dir != "" && os.Getenv("TMPDIR") == "" {
		_ = os.Setenv("TMPDIR", dir) // fails only for an invalid name
	}
}

// PrepareSimulations calls Prepare, and lets a quick run use one processor, unless GOMAXPROCS is set or the race
// detector is on. On a simulated clock, goroutines mostly take turns, and waking a second processor for each turn
// costs a third of the time. The other processors test other packages meanwhile.
func PrepareSimulations() {
	Prepare()
	if Is() && !raceDetector && os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(1)
	}
}

// isCampaignOrBenchmark reports whether the command line has -bench, or a flag that the tests define themselves.
func isCampaignOrBenchmark() (found bool) {
	flag.Parse()
	flag.Visit(func(f *flag.Flag) {
		if f.Name == "test.bench" || !strings.HasPrefix(f.Name, "test.") {
			found = true
		}
	})
	return found
}
