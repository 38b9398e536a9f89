package agestore

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"filippo.io/age"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
)

// TestDamagedHeader: no flipped bit passes for a wrong key. One in the first bytes makes the file pass for
// unencrypted, and the scheduler finds that it is no backup.
func TestDamagedHeader(t *testing.T) {
	inSafe := must(age.GenerateX25519Identity()).Recipient().String()
	for name, c := range map[string]struct {
		Config
		step int
	}{
		"two keys":     {Config{Identities: must(age.GenerateX25519Identity()).String(), Recipients: []string{inSafe}}, 3},
		"post-quantum": {Config{Identities: must(age.GenerateHybridIdentity()).String()}, 101},
	} {
		inner := &oneFile{}
		s := must(New(inner, c.Config))
		must(0, s.Put(t.Context(), "", strings.NewReader("content")))
		whole := inner.content
		for bit := 8 * len("age-encryption"); bit < 8*len(whole); bit += c.step {
			inner.content = bytes.Clone(whole)
			inner.content[bit/8] ^= 1 << (bit % 8)
			if _, err := read(s); !errors.Is(err, backup.ErrDamaged) {
				t.Fatalf("%s, byte %d: %v", name, bit/8, err)
			}
		}
	}
}

// TestHeaderWithoutChecksum: earlier releases wrote none, and they read what this one writes.
func TestHeaderWithoutChecksum(t *testing.T) {
	key, other := must(age.GenerateX25519Identity()), must(age.GenerateX25519Identity())
	inner := &oneFile{content: must(io.ReadAll(must(age.EncryptReader(strings.NewReader("content"), key.Recipient()))))}
	s := must(New(inner, Config{Identities: key.String(), Recipients: []string{other.Recipient().String()}}))
	if got, err := read(s); err != nil || string(got) != "content" {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := read(must(New(inner, Config{Identities: other.String()}))); errors.Is(err, backup.ErrDamaged) || !errors.Is(err, errUnchecked) {
		t.Errorf("with a wrong key: %v", err)
	}
	must(0, s.Put(t.Context(), "", strings.NewReader("new")))
	for _, id := range []age.Identity{key, other} {
		if got := must(io.ReadAll(must(age.Decrypt(bytes.NewReader(inner.content), id)))); string(got) != "new" {
			t.Errorf("%q", got)
		}
	}
}

// TestStoredChecksum freezes the checksum: another one would make a wrong key pass for damage.
func TestStoredChecksum(t *testing.T) {
	stanzas := []*age.Stanza{{Type: "X25519", Args: []string{"a", "b"}, Body: []byte{1, 2}}, {Type: "chronos-crc32", Args: []string{"239c8a9c"}}}
	if _, err := (headerCheck{}).Unwrap(stanzas); !errors.Is(err, errWrongKey) || errors.Is(err, errUnchecked) {
		t.Errorf("%v; the checksum is %v", err, checksumOf(stanzas[:1]).Args)
	}
}

// TestStartTellsDamageFromAWrongKey: the older backup opens in both cases, but must count only after damage.
func TestStartTellsDamageFromAWrongKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		oldKey, newKey := must(age.GenerateX25519Identity()).String(), must(age.GenerateX25519Identity()).String()
		dir := t.TempDir()
		start := func(keys string) (*chronos.Scheduler, error) {
			b := &chronos.Backups{Store: must(New(backup.Dir(dir), Config{Identities: keys})), Restore: &chronos.RestoreOptions{}}
			return chronos.New(chronos.Options{InMemory: true, Logger: slog.New(slog.DiscardHandler), Backups: b})
		}
		work := func(keys, job string) (file string) {
			s := must(start(keys))
			must(s.Put(t.Context(), chronos.Job{ID: job, Handler: "h"}))
			must(0, s.Close())
			return filepath.Join(dir, s.Status().Backup.Name)
		}
		work(oldKey, "older")
		newest := work(newKey+"\n"+oldKey, "newer")
		if _, err := start(oldKey); !errors.Is(err, errWrongKey) {
			t.Fatalf("without the new key: %v", err)
		}
		file := must(os.ReadFile(newest))
		i := len("age-encryption.org/v1\n-> X25519 ")
		file[i] = map[bool]byte{true: 'B', false: 'A'}[file[i] == 'A']
		must(0, os.WriteFile(newest, file, 0o600))
		s := must(start(newKey + "\n" + oldKey))
		defer s.Close()
		must(s.Get(t.Context(), "older"))
		if _, err := s.Get(t.Context(), "newer"); !errors.Is(err, chronos.ErrNotFound) {
			t.Errorf("the job of the damaged backup: %v", err)
		}
	})
}

// TestEmptyFileIsCheap: a scheduler writes one every few seconds, as its lock.
func TestEmptyFileIsCheap(t *testing.T) {
	s := must(New(&oneFile{}, Config{Identities: must(age.GenerateX25519Identity()).String()}))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	must(0, s.Put(t.Context(), "", strings.NewReader("")))
	runtime.ReadMemStats(&after)
	if got, err := read(s); err != nil || len(got) > 0 || after.TotalAlloc-before.TotalAlloc > 256<<10 {
		t.Errorf("%q, %v, with %d bytes of memory", got, err, after.TotalAlloc-before.TotalAlloc)
	}
}
