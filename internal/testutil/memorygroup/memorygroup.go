// Package memorygroup limits the memory of a test's child processes as a container does, on Linux.
package memorygroup

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// New creates a control group below that of this process, for the time of a test, and returns its directory. With
// version 2 of control groups, that works only if this group hands its memory controller down.
func New(t testing.TB, mib int) (string, error) {
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}
	groupAfter := func(label string) string {
		_, rest, _ := strings.Cut(string(own), label)
		group, _, _ := strings.Cut(rest, "\n")
		return group
	}
	parent := filepath.Join("/sys/fs/cgroup", groupAfter("0::"))
	limit := "memory.max"
	swap := "memory.swap.max"
	if path := groupAfter(":memory:"); path != "" {
		parent = filepath.Join("/sys/fs/cgroup/memory", path)
		limit = "memory.limit_in_bytes"
		swap = "memory.swappiness"
	}
	group, err := os.MkdirTemp(parent, "chronos-guest-")
	if err != nil {
		return "", err
	}
	t.Cleanup(func() {
		if err := os.Remove(group); err != nil {
			t.Error(err)
		}
	})
	_ = os.WriteFile(filepath.Join(group, swap), []byte("0"), 0) // a system without swap may lack the file
	return group, os.WriteFile(filepath.Join(group, limit), fmt.Append(nil, mib<<20), 0)
}

// Command returns a command that enters a group before the program starts, so that the program sees the limit from
// its first instruction on.
func Command(ctx context.Context, group, program string, args ...string) *exec.Cmd {
	shell := []string{"-c", `echo $$ > "$0" && exec "$@"`, filepath.Join(group, "cgroup.procs"), program}
	return exec.CommandContext(ctx, "sh", append(shell, args...)...)
}

// Kills returns how many processes of a group the kernel has killed for their memory.
func Kills(group string) (int, error) {
	for _, file := range []string{"memory.events", "memory.oom_control"} { // of versions 2 and 1
		text, _ := os.ReadFile(filepath.Join(group, file))
		if _, rest, found := strings.Cut(string(text), "\noom_kill "); found {
			count, _, _ := strings.Cut(rest, "\n")
			return strconv.Atoi(count)
		}
	}
	return 0, fmt.Errorf("the control group %s does not count its kills", group)
}
