//go:build campaign

package memory

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

var scale = flag.Float64("scale", 0, "multiplies the number of items; 0 skips the tests")

func scaled(items int) int { return int(float64(items) * *scale) }

// argumentEnv is set in the measured process.
const argumentEnv = "CHRONOS_MEASURED_ARGUMENT"

// withinMemory runs prepare, and then work in a new process, which fails if it takes more than limitMiB. work gets
// the result of prepare, which must not be empty.
func withinMemory(t *testing.T, limitMiB int, prepare func() string, work func(argument string)) {
	t.Helper()
	if *scale == 0 {
		t.Skip("make memory runs it")
	}
	if argument := os.Getenv(argumentEnv); argument != "" {
		peak := peakDuring(func() { work(argument) })
		fmt.Printf("peak %d MiB, written %d MB\n", peak, procField("self/io", "write_bytes")/1e6)
		if peak == 0 || peak > limitMiB {
			t.Errorf("the limit is %d MiB", limitMiB)
		}
		return
	}
	only := "^" + strings.ReplaceAll(t.Name(), "/", "$/^") + "$"
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run", only, "-test.timeout=20m", "-scale", fmt.Sprint(*scale))
	child.Env = append(os.Environ(), argumentEnv+"="+prepare(), "GOMEMLIMIT=off", "GOGC=100")
	out, err := child.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "peak") {
		t.Fatalf("%v: %s", err, out)
	}
	t.Log(strings.TrimSuffix(string(out), "\nPASS\n"))
}

// peakDuring returns the most anonymous memory that the process has while work runs, in MiB.
func peakDuring(work func()) int {
	peak := make(chan int)
	go func() {
		for most := 0; ; {
			most = max(most, procField("self/status", "RssAnon")>>10)
			select {
			case peak <- most:
				return
			case <-time.After(10 * time.Millisecond):
			}
		}
	}()
	work()
	return <-peak
}

// procField returns a number from a file below /proc, or 0.
func procField(file, name string) (n int) {
	text, _ := os.ReadFile("/proc/" + file)
	_, rest, _ := strings.Cut(string(text), "\n"+name+":")
	_, _ = fmt.Sscan(rest, &n)
	return n
}
