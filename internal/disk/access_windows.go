package disk

import (
	"errors"
	"io/fs"
	"os"
)

// denied reports whether this process may not read and write a file, or read a directory.
func denied(path string, dir bool) bool {
	flag := os.O_RDWR
	if dir {
		flag = os.O_RDONLY
	}
	f, err := os.OpenFile(path, flag, 0)
	if err == nil {
		_ = f.Close()
	}
	return errors.Is(err, fs.ErrPermission)
}

// owners reports that users are not known, because Windows has no numbers for them.
func owners(string) (owner, user int, known bool) { return 0, 0, false }
