//go:build week

package week

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/memorygroup"
)

// container limits the memory and the disk of a worker, and measures both.
type container struct {
	volume  string // where it is mounted
	program string // starts the release within the limits
	pidFile string

	mu   sync.Mutex
	peak usage // since the last call of takePeak
}

// usage is in MiB.
type usage struct{ memory, disk int }

func (w *week) newContainer(m *machine, volumeMiB, memoryMiB int, enforce bool) *container {
	c := &container{volume: w.disk(m), pidFile: filepath.Join(w.dir, m.name+".pid")}
	w.mountVolume(c.volume, volumeMiB)
	script := fmt.Sprintf("#!/bin/sh -e\necho $$ > '%s'\n", c.pidFile)
	if enforce {
		if group, err := memorygroup.New(w.T, memoryMiB); err != nil {
			w.say("the memory of %s is only measured: %v", m.name, err)
		} else {
			script += fmt.Sprintf("echo $$ > '%s/cgroup.procs'\n", group)
		}
	}
	c.program = w.write(m.name+".sh", fmt.Appendf(nil, "%sunset GOMEMLIMIT GOGC\nexec '%s' \"$@\"\n", script, m.release))
	w.must(os.Chmod(c.program, 0o700))
	w.repeat(20*time.Millisecond, c.measure)
	return c
}

// mountVolume mounts a new ext4 file system. A tmpfs would not do, because its pages count as memory.
func (w *week) mountVolume(dir string, mib int) {
	image := filepath.Join(w.TempDir(), "image")
	w.must(errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(image, nil, 0o600), os.Truncate(image, int64(mib)<<20)))
	for _, line := range [][]string{{"mkfs.ext4", "-q", "-F", "-m", "0", image}, {"mount", "-o", "loop,noatime", image, dir}} {
		if out, err := exec.Command(line[0], line[1:]...).CombinedOutput(); err != nil {
			w.Fatalf("a volume needs root and loop devices: %s: %v: %s", line[0], err, out)
		}
	}
	w.Cleanup(func() { w.must(syscall.Unmount(dir, syscall.MNT_DETACH)) })
}

// wordAfter returns the word that follows a label, "" if there is none.
func wordAfter(text []byte, label string) (word string) {
	_, rest, _ := strings.Cut(string(text), label)
	fmt.Sscan(rest, &word)
	return word
}

// now returns the anonymous memory of the process, and what is in use on the volume.
func (c *container) now() usage {
	pid, _ := os.ReadFile(c.pidFile)
	status, _ := os.ReadFile(filepath.Join("/proc", cmp.Or(wordAfter(pid, ""), "0"), "status"))
	kib, _ := strconv.Atoi(wordAfter(status, "RssAnon:")) // 0 while no process runs
	var fs syscall.Statfs_t
	syscall.Statfs(c.volume, &fs)
	return usage{kib >> 10, int((fs.Blocks - fs.Bfree) * uint64(fs.Bsize) >> 20)}
}

func (c *container) measure() {
	now := c.now()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peak = usage{max(c.peak.memory, now.memory), max(c.peak.disk, now.disk)}
}

func (c *container) takePeak() usage {
	c.measure()
	c.mu.Lock()
	defer c.mu.Unlock()
	peak := c.peak
	c.peak = usage{}
	return peak
}
