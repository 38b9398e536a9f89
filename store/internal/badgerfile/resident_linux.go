package badgerfile

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Mapping is the address range of a mapped table.
type Mapping struct{ from, size uintptr }

// MappedTables finds the tables of a directory that this process has mapped into memory, so that
// the store can release their pages. It returns none if it cannot find out: then they stay in
// memory.
func MappedTables(dir string) (found []Mapping) {
	tables, err := listedTables(dir)
	if err != nil {
		return nil
	}
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return nil
	}
	for line := range bytes.Lines(maps) {
		m, file, ok := parseMapping(line)
		if _, isListed := tables[file]; ok && isListed {
			found = append(found, m)
		}
	}
	return found
}

// parseMapping reads a line of /proc/self/maps, see proc_pid_maps(5). It reports whether that is a
// shared mapping of a file. Only such pages may be released, because the file has their content.
func parseMapping(line []byte) (m Mapping, file string, ok bool) {
	const path = 5 // after the range, the permissions, the offset, the device and the inode
	fields := bytes.SplitN(bytes.TrimSuffix(line, []byte("\n")), []byte(" "), path+1)
	if len(fields) <= path || len(fields[1]) != 4 || fields[1][3] != 's' { // permissions such as "r--s"
		return m, "", false
	}
	var to uintptr
	if n, err := fmt.Sscanf(string(fields[0]), "%x-%x", &m.from, &to); n != 2 || err != nil || to <= m.from {
		return m, "", false
	}
	m.size = to - m.from
	file = string(bytes.TrimLeft(fields[path], " "))
	return m, file, filepath.IsAbs(file)
}

// Release frees the pages until they are read again. The system's cache keeps their content, also
// what is not on the disk yet. An error costs nothing but memory.
func (m Mapping) Release() {
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, m.from, m.size, unix.MADV_DONTNEED)
}
