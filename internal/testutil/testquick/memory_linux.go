package testquick

import "golang.org/x/sys/unix"

// memoryDir returns a directory whose files are in memory, or "" if there is none with enough free space. A
// container often has only 64 MiB there.
func memoryDir() string {
	const dir = "/dev/shm"
	const needed = 2 << 30
	var volume unix.Statfs_t
	if unix.Statfs(dir, &volume) != nil || unix.Access(dir, unix.W_OK) != nil {
		return ""
	}
	if volume.Bavail*uint64(volume.Bsize) < needed {
		return ""
	}
	return dir
}
