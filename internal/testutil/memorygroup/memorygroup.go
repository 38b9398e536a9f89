// Package memorygroup limits the memory of a test's child processes as a container does, on Linux.
package memorygroup

import (
	"fmt"
	"os"
	"path/filepath"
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
