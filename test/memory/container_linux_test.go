//go:build campaign

package memory

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/memorygroup"
)

// A backlog is stored and run in 128 MiB, with default options. It needs the right to make a control group.
func TestSmallContainer(t *testing.T) {
	inGroups := largest
	inGroups.grouped = true // so that only PayloadMemory limits its attempts
	for b, takes := range map[backlog]time.Duration{{items: 89_000, size: 200}: time.Millisecond, inGroups: 200 * time.Millisecond} {
		t.Run(fmt.Sprint(b.size, "_bytes"), func(t *testing.T) {
			inSmallContainer(t, func(s *chronos.Scheduler) {
				b.store(t, s)
				b.run(t, s, takes)
			})
		})
	}
}

// The payloads of a backlog are searched in 128 MiB. The oldest item has the text, so the search reads them all.
func TestSmallContainerSearch(t *testing.T) {
	for _, b := range []backlog{{items: 100_000, size: 200}, largest} {
		t.Run(fmt.Sprint(b.size, "_bytes"), func(t *testing.T) {
			inSmallContainer(t, func(s *chronos.Scheduler) {
				_, err := s.Put(t.Context(), chronos.Job{ID: "mail", Handler: "mail", Parallel: 20})
				check(t, err)
				_, err = s.Trigger(t.Context(), "mail", chronos.TriggerRequest{Payload: []byte(`"Ada@example.com"`)})
				check(t, err)
				b.store(t, s)
				for range 3 {
					began := time.Now()
					n, err := s.CountExecutions(t.Context(), chronos.Query{Payload: "ada@example.com"})
					if n != 1 || err != nil {
						t.Errorf("the search finds %d, %v", n, err)
					}
					fmt.Println("search of", b, "in", time.Since(began).Round(time.Millisecond))
				}
			})
		})
	}
}

// inSmallContainer runs the test again in a process with 128 MiB, and there calls work.
func inSmallContainer(t *testing.T, work func(*chronos.Scheduler)) {
	t.Helper()
	inContainer(t, 128, func(dir string) { work(open(t, chronos.Options{Dir: dir})) })
}

// inContainer runs the test again in a process with that much memory, and there calls work with a new directory.
func inContainer(t *testing.T, mib int, work func(dir string)) {
	t.Helper()
	if dir := os.Getenv(argumentEnv); dir != "" {
		fmt.Printf("peak %d MiB\n", peakDuring(func() { work(dir) }))
		return
	}
	group, err := memorygroup.New(t, mib)
	check(t, err)
	exactly := "^" + strings.ReplaceAll(t.Name(), "/", "$/^") + "$"
	child := memorygroup.Command(t.Context(), group, os.Args[0], "-test.run", exactly, "-scale=1")
	child.Env = append(os.Environ(), argumentEnv+"="+t.TempDir(), "GOMEMLIMIT=", "GOGC=")
	out, err := child.CombinedOutput()
	t.Logf("%s", out)
	check(t, err)
}
