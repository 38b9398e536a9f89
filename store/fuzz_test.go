package store

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/store/internal/codec"
)

func sorted[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// FuzzRestore: whatever the stream, there is an error or the very state that
// it describes.
func FuzzRestore(f *testing.F) {
	stream, err := os.ReadFile(filepath.Join("testdata", "snapshot-1.golden"))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(stream)
	f.Add(stream[:len(stream)/2])
	f.Add([]byte(codec.SnapshotMagic + "\x00\x00\x00\x01H\x00\x00\x00\x00\x00\x00\x00\x00"))
	var empty bytes.Buffer
	sn := open(f, Options{InMemory: true}).Snapshot()
	if _, err := sn.WriteTo(&empty); err != nil {
		f.Fatal(err)
	}
	sn.Release()
	f.Add(empty.Bytes())
	s := open(f, Options{InMemory: true})
	f.Fuzz(func(t *testing.T, stream []byte) {
		want, err := readAll(bytes.NewReader(stream))
		if err != nil {
			if !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrFormat) {
				t.Fatal(err)
			}
			return
		}
		if err := s.Restore(bytes.NewReader(stream)); err != nil {
			t.Fatal(err)
		}
		if got := dump(t, s); !strings.HasPrefix(got, want) {
			t.Fatal("restored something else")
		}
	})
}

// FuzzKeys: keys are taken apart without panic, and put together again.
func FuzzKeys(f *testing.F) {
	f.Add(dueKey(-5, DueReady, "job", "exec")[len(prefixDue):])
	f.Add(waitingKey(WaitingEntry{Class: "c", Rank: 9, Job: "j", Exec: "e"})[len(prefixWaiting):])
	f.Add([]byte(ScheduledKey(12345, 7)))
	f.Add([]byte("job:exec"))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, rest []byte) {
		if e, err := parseDueKey(append([]byte(prefixDue), rest...)); err == nil {
			if got := dueKey(e.At, e.Kind, e.Job, e.Exec); string(got[len(prefixDue):]) != string(rest) {
				t.Fatalf("due %x became %x", rest, got)
			}
		}
		if w, err := parseWaitingKey(append([]byte(prefixWaiting), rest...)); err == nil {
			if got := waitingKey(w); string(got[len(prefixWaiting):]) != string(rest) {
				t.Fatalf("waiting %x became %x", rest, got)
			}
		}
		if job, exec, err := parseJobKey(prefixActive, append([]byte(prefixActive), rest...)); err == nil {
			if got := activeKey(job, exec); string(got[len(prefixActive):]) != string(rest) {
				t.Fatalf("active %x became %x", rest, got)
			}
		}
		if job, exec, ok := SplitID(string(rest)); ok && JoinID(job, exec) != string(rest) {
			t.Fatalf("id %q", rest)
		}
		if due, ok := KeyDue(string(rest)); ok && !strings.HasPrefix(string(rest), KeyFloor(due)) && !nonCanonical(rest) {
			t.Fatalf("execution key %q", rest)
		}
		_, _ = numberAtEnd(rest)
	})
}

// nonCanonical tells a base32 text whose unused last bit is set.
func nonCanonical(key []byte) bool {
	return strings.IndexByte("02468acegikmoqsu", key[12]) < 0 || bytes.ContainsAny(key[:13], "\r\n")
}

// FuzzBackup: whatever the file, its head is refused or is what was written; and
// what is taken for a loadable record has a key and a value that can be read.
func FuzzBackup(f *testing.F) {
	var file bytes.Buffer
	sn := open(f, Options{InMemory: true}).Snapshot()
	if err := sn.WriteBackup(&file, &Backup{LogId: "log", Cluster: "c", Node: "n", At: 5}); err != nil {
		f.Fatal(err)
	}
	sn.Release()
	f.Add(file.Bytes(), []byte{})
	f.Add(file.Bytes()[:20], jobKey("a"))
	f.Add([]byte(backupMagic), dueKey(7, DueTick, "a", ""))
	f.Add([]byte{}, versionKey("a", 1))
	f.Add(backupOf(f, addOmitted(f, stateAt(f, packedFormat, 3), 10)), []byte{})
	f.Fuzz(func(t *testing.T, file, key []byte) {
		if _, _, err := VerifyBackup(bytes.NewReader(file)); err != nil && !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrFormat) {
			t.Fatal(err)
		}
		head, err := ReadBackup(bytes.NewReader(file))
		switch {
		case err == nil:
			body, err := head.MarshalVT()
			if err != nil || len(body) > len(file) {
				t.Fatalf("%d bytes of head in a file of %d: %v", len(body), len(file), err)
			}
		case !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrFormat):
			t.Fatal(err)
		}
		if err := CheckLoaded(key, file); err == nil && (isSkippedByLoad(key) || writableKey(key) != nil) {
			t.Fatalf("%q may be loaded", key)
		}
	})
}
