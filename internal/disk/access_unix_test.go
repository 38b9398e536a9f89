//go:build unix

package disk

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestAccessHelper is the process of another user in TestExplainAccess.
func TestAccessHelper(t *testing.T) {
	dir := os.Getenv("CHRONOS_ACCESS_DIR")
	if dir == "" {
		t.Skip("runs within TestExplainAccess")
	}
	err := useData(dir)
	fmt.Printf("said: %v\n", ExplainAccess(dir, err))
}

// useData locks a directory and writes to a file below it, as a program does.
func useData(dir string) error {
	lock, err := LockDir(dir)
	if err != nil {
		return err
	}
	defer lock.Unlock()
	if err := os.MkdirAll(filepath.Join(dir, "state"), 0o700); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "state", "CURRENT"), nil, 0o600)
}

// A directory, or a single file in it, that belongs to another user is named, with the
// command that helps.
func TestExplainAccess(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files to other users")
	}
	const user = 61234
	root, err := os.MkdirTemp("/tmp", "access") // t.TempDir is closed to others
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(root)
	if err := os.Chmod(root, 0o755); err != nil { //nolint:gosec // the other user has to reach it
		t.Fatal(err)
	}
	helper := filepath.Join(root, "helper")
	if out, err := exec.Command("cp", os.Args[0], helper).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	made := func(name string, change func(dir string) error) string {
		dir := filepath.Join(root, name)
		if err := errors.Join(useData(dir), change(dir)); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	give := func(dir string) error {
		return filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
			return errors.Join(err, os.Chown(path, user, user))
		})
	}
	for _, c := range []struct{ name, dir, want string }{
		{"all of it", made("all", func(string) error { return nil }), "chown -R 61234"},
		{"one file", made("file", func(dir string) error {
			return errors.Join(give(dir), os.Chown(filepath.Join(dir, "state", "CURRENT"), 0, 0))
		}), "chown -R 61234"},
		{"lost+found beside it", made("beside", func(dir string) error {
			return errors.Join(give(dir), os.Mkdir(filepath.Join(dir, "lost+found"), 0o700), os.Chown(filepath.Join(dir, "state", "CURRENT"), 0, 0))
		}), `CURRENT" belongs`},
		{"its parent", filepath.Join(root, "missing"), "chown 61234"},
		{"nothing", made("own", give), "<nil>"},
	} {
		cmd := exec.Command(helper, "-test.run=^TestAccessHelper$", "-test.v")
		cmd.Env = append(os.Environ(), "CHRONOS_ACCESS_DIR="+c.dir, "TMPDIR=/tmp")
		cmd.Dir = "/"
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: user, Gid: user}}
		out, err := cmd.CombinedOutput()
		_, said, _ := strings.Cut(string(out), "said: ")
		said, _, _ = strings.Cut(said, "\n")
		if err != nil || !strings.Contains(said, c.want) || c.want != "<nil>" && !strings.Contains(said, c.dir) {
			t.Errorf("%s of another user: %v: %s", c.name, err, out)
		}
	}
}
