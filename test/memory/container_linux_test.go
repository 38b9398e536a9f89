//go:build campaign

package memory

import (
	"fmt"
	"os"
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
			if dir := os.Getenv(argumentEnv); dir != "" {
				fmt.Printf("peak %d MiB\n", peakDuring(func() {
					s := open(t, chronos.Options{Dir: dir})
					b.store(t, s)
					b.run(t, s, takes)
				}))
				return
			}
			group, err := memorygroup.New(t, 128)
			check(t, err)
			child := memorygroup.Command(t.Context(), group, os.Args[0], "-test.run", t.Name(), "-scale=1")
			child.Env = append(os.Environ(), argumentEnv+"="+t.TempDir(), "GOMEMLIMIT=", "GOGC=")
			out, err := child.CombinedOutput()
			t.Logf("%s", out)
			check(t, err)
		})
	}
}
