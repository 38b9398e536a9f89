// Package container keeps Chronos within the memory of a small container. While Badger builds tables, its buffers
// double a small heap for a moment. Go's collector, which does not know the container's limit, then allows as much
// garbage again, and the kernel ends the process.
package container

import (
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
)

const (
	// roomy is the memory from which on Badger's buffers and their garbage fit, even if all its table builders wait for the disk.
	roomy = 1 << 30
	// small is the memory below which its usual buffers may not fit, even without garbage.
	small = 512 << 20
	// tiny is the memory below which even Badger's smallest buffers fit only with a limit for the collector.
	tiny = 256 << 20
)

const unlimited = math.MaxInt64

var memory = sync.OnceValue(func() int64 { return readMemory(os.DirFS("/")) })

// IsRoomy reports whether this process has enough memory to spend some on speed, by its container and by Go's memory limit.
func IsRoomy() bool { return min(memory(), debug.SetMemoryLimit(-1)) >= roomy }

// IsSmall reports whether this process is in a container in which Badger needs smaller buffers.
func IsSmall() bool { return memory() < small }

// IsTiny reports whether the container is so small that it also needs [LimitHeap], and has no memory for compression.
func IsTiny() bool { return memory() < tiny }

// readMemory returns the lowest limit of this process's control group and of the groups above it.
func readMemory(root fs.FS) int64 {
	least := int64(unlimited)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // only Linux has it
	for line := range strings.Lines(string(groups)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(rest, ":")
		switch {
		case controllers == "": // version 2
			least = min(least, lowestLimit(root, "sys/fs/cgroup", group, "memory.max"))
		case slices.Contains(strings.Split(controllers, ","), "memory"):
			least = min(least, lowestLimit(root, "sys/fs/cgroup/memory", group, "memory.limit_in_bytes"))
		}
	}
	return least
}

// lowestLimit reads a file of a group and of those above it. A container may see its own group as the root of the mount.
func lowestLimit(root fs.FS, mount, group, file string) int64 {
	least := int64(unlimited)
	for group = path.Clean("/" + group); ; group = path.Dir(group) {
		text, _ := fs.ReadFile(root, path.Join(mount, group, file))
		if limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && limit > 0 {
			least = min(least, limit)
		}
		if group == "/" {
			return least
		}
	}
}
