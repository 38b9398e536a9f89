//go:build unix

package disk

import (
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestCheckMappings(t *testing.T) {
	dir := t.TempDir()
	for errno, isUnfit := range map[unix.Errno]bool{unix.ENODEV: true, unix.EINVAL: true, unix.ENOMEM: false} {
		err := checkMappings(dir, func(int, int64, int, int, int) ([]byte, error) { return nil, errno })
		if errors.As(err, new(*UnfitError)) != isUnfit {
			t.Errorf("%v: %v", errno, err)
		}
	}
	err := CheckMappings(dir)
	if left, _ := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Error(err, left)
	}
}
