package agestore

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"filippo.io/age"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// oneFile is a store with one file, whose transfer ends with an error if cut is set.
type oneFile struct {
	backup.Store
	content []byte
	cut     error
}

func (s *oneFile) Put(_ context.Context, _ string, r io.Reader) (err error) {
	s.content, err = io.ReadAll(r)
	return err
}

func (s *oneFile) Open(context.Context, string) (io.ReadCloser, error) {
	if s.cut != nil {
		return io.NopCloser(io.MultiReader(bytes.NewReader(s.content), iotest.ErrReader(s.cut))), nil //nolint:nilerr // the reader returns the error
	}
	return io.NopCloser(bytes.NewReader(s.content)), nil
}

func read(s backup.Store) ([]byte, error) {
	r, err := s.Open(context.Background(), "")
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

// TestCauses: damage, a failing store and a wrong key are told apart, wherever the file ends.
func TestCauses(t *testing.T) {
	key, other := must(age.GenerateX25519Identity()).String(), must(age.GenerateX25519Identity()).String()
	plain := bytes.Repeat([]byte("secret! "), 20_000)
	inner := &oneFile{}
	s := must(New(inner, Config{Identities: key}))
	if err := s.Put(t.Context(), "", bytes.NewReader(plain)); err != nil || bytes.Contains(inner.content, []byte("secret!")) {
		t.Fatalf("it is not encrypted: %v", err)
	}
	whole := inner.content
	if got, err := read(must(New(inner, Config{Identities: other + "\n" + key}))); err != nil || !bytes.Equal(got, plain) {
		t.Errorf("with the older of two keys: %v", err)
	}
	if _, err := read(must(New(inner, Config{Identities: other}))); !errors.As(err, new(*age.NoIdentityMatchError)) || errors.Is(err, backup.ErrDamaged) {
		t.Errorf("with a wrong key: %v", err)
	}
	const head, chunk = 211, 64<<10 + 16
	for _, size := range []int{len(magic), 100, head, head + chunk, len(whole) - 1} {
		inner.content, inner.cut = whole[:size], nil
		if _, err := read(s); !errors.Is(err, backup.ErrDamaged) {
			t.Errorf("a file of %d bytes: %v", size, err)
		}
		inner.cut = io.ErrUnexpectedEOF
		if _, err := read(s); !errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, backup.ErrDamaged) {
			t.Errorf("a transfer that breaks after %d bytes: %v", size, err)
		}
	}
	inner.content, inner.cut = bytes.Clone(whole), nil
	inner.content[len(whole)/2] ^= 1
	if _, err := read(s); !errors.Is(err, backup.ErrDamaged) {
		t.Errorf("a flipped bit: %v", err)
	}
	inner.content = plain
	if got, err := read(s); err != nil || !bytes.Equal(got, plain) {
		t.Errorf("a file from before the encryption: %v", err)
	}
	if err := s.Put(t.Context(), "", io.MultiReader(bytes.NewReader(plain), iotest.ErrReader(io.ErrUnexpectedEOF))); err == nil {
		t.Error("a source that fails is taken for a whole one")
	}
}

func TestConfig(t *testing.T) {
	key := must(age.GenerateX25519Identity()).String()
	if _, err := New(nil, Config{Identities: key}); err == nil {
		t.Error("a missing store is accepted")
	}
	for name, c := range map[string]Config{
		"no key":        {},
		"a typo":        {Identities: key + "X"},
		"a private key": {Identities: key, Recipients: []string{key}},
		"mixed kinds":   {Identities: key, Recipients: []string{must(age.GenerateHybridIdentity()).Recipient().String()}},
	} {
		if _, err := New(&oneFile{}, c); err == nil || strings.Contains(err.Error(), key[20:30]) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestProgramDecrypts: the program age opens a backup with a key that only it has, and Restore reads the result.
func TestProgramDecrypts(t *testing.T) {
	if _, err := exec.LookPath("age"); err != nil {
		t.Skip("the program age is not installed")
	}
	dir, keyFile := t.TempDir(), filepath.Join(t.TempDir(), "key.txt")
	must(exec.Command("age-keygen", "-o", keyFile).Output())
	inSafe := string(must(exec.Command("age-keygen", "-y", keyFile).Output()))
	encrypted := must(New(backup.Dir(dir), Config{Identities: string(must(exec.Command("age-keygen").Output())), Recipients: []string{inSafe}}))
	quiet := slog.New(slog.DiscardHandler)
	old := must(chronos.New(chronos.Options{InMemory: true, Logger: quiet, Backups: &chronos.Backups{Store: encrypted}}))
	must(old.Put(t.Context(), chronos.Job{ID: "report", Handler: "report"}))
	if err := old.Close(); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, old.Status().Backup.Name)

	forgotten := &chronos.Backups{Store: backup.Dir(dir), Restore: &chronos.RestoreOptions{}}
	if _, err := chronos.New(chronos.Options{InMemory: true, Logger: quiet, Backups: forgotten}); err == nil || errors.Is(err, chronos.ErrCorrupt) {
		t.Errorf("a start without the key: %v", err)
	}
	s := must(chronos.New(chronos.Options{InMemory: true, Logger: quiet}))
	defer s.Close()
	decrypt := exec.Command("age", "-d", "-i", keyFile, file)
	decrypt.Stderr = os.Stderr
	if err := s.Restore(t.Context(), bytes.NewReader(must(decrypt.Output()))); err != nil {
		t.Fatal(err)
	}
	must(s.Get(t.Context(), "report"))
}
