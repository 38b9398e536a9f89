package badgerfile

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/pb"
)

// appendChanges appends to a manifest as Badger does: it creates the tables from first to last, and deletes all but kept.
func appendChanges(t *testing.T, file *os.File, first, last, kept uint64) {
	var changes []*pb.ManifestChange
	for id := first; id <= last; id++ {
		changes = append(changes, &pb.ManifestChange{Id: id, Op: pb.ManifestChange_CREATE, Level: uint32(id % 7), Compression: uint32(options.Snappy)})
		if id >= first+kept {
			changes = append(changes, &pb.ManifestChange{Id: id, Op: pb.ManifestChange_DELETE})
		}
	}
	content, err := encodeManifest(changes)
	if _, writeErr := file.Write(content[len(manifestHead):]); errors.Join(err, writeErr) != nil {
		t.Fatal(err, writeErr)
	}
}

func TestRenewManifest(t *testing.T) {
	m := &Manifest{Dir: t.TempDir()}
	path := filepath.Join(m.Dir, badger.ManifestFilename)
	file, err := os.Create(path)
	if err == nil {
		_, err = file.WriteString(manifestHead)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() { file.Close() }()
	var next uint64 = 1
	for _, step := range []struct {
		what         string
		tables, kept uint64
		before       func() error
		shrinks      bool
	}{
		{"a short one", 100, 10, nil, false},
		{"no way to write the draft", 20_000, 10, func() error { return os.MkdirAll(path+"-REWRITE/x", 0o700) }, false},
		{"a draft of a killed process", 1, 1, func() error {
			return errors.Join(os.RemoveAll(path+"-REWRITE"), os.WriteFile(path+"-REWRITE", nil, 0o600))
		}, true},
		{"many tables", 30_000, 20_000, nil, true},
		{"little more than these", 10_000, 1, nil, false},
	} {
		appendChanges(t, file, next, next+step.tables-1, step.kept)
		next += step.tables
		if step.before != nil {
			if err := step.before(); err != nil {
				t.Fatal(err)
			}
		}
		want, wantErr := m.Read()
		if file, err = m.Renew(file); err != nil {
			t.Fatal(err)
		}
		got, err := m.Read()
		if err != nil || wantErr != nil || !maps.Equal(got.Tables, want.Tables) || (got.Deletions == 0) != step.shrinks {
			t.Fatalf("%s: %d tables and %d deletions, before %d and %d: %v, %v", step.what, len(got.Tables), got.Deletions, len(want.Tables), want.Deletions, err, wantErr)
		}
	}
	file.Close()
	if file, err = m.Renew(nil); err != nil {
		t.Fatal(err)
	}
	appendChanges(t, file, next, next, 1)
	if listed, err := m.Read(); err != nil || len(listed.Tables) != 20_023 {
		t.Errorf("%d tables: %v", len(listed.Tables), err)
	}
}

func TestRenewLeavesAnotherManifestAlone(t *testing.T) {
	m := &Manifest{Dir: t.TempDir()}
	var files [2]*os.File
	for i, dir := range []string{t.TempDir(), m.Dir} {
		file, err := os.Create(filepath.Join(dir, badger.ManifestFilename))
		if err == nil {
			_, err = file.WriteString(manifestHead)
		}
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		appendChanges(t, file, 1, 20_000, 1)
		files[i] = file
	}
	if file, _ := m.Renew(files[0]); file != files[0] {
		t.Error("it has written to the directory of another")
	}
}
