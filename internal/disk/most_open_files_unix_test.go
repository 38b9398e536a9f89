//go:build unix

package disk

import (
	"syscall"
	"testing"
)

func TestMostOpenFiles(t *testing.T) {
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	lower := before
	lower.Cur = 200
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &lower); err != nil {
		t.Fatal(err)
	}
	got := MostOpenFiles()
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &before); err != nil || got != 200 {
		t.Errorf("got %d, want 200 (%v)", got, err)
	}
}
