package badgerfile

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/dgraph-io/badger/v4"
)

func TestParseMapping(t *testing.T) {
	for _, c := range []struct {
		line string
		want Mapping
		file string
	}{
		{"7f00-7f10 r--s 00000000 08:01 42                         /d/000001.sst\n", Mapping{0x7f00, 0x10}, "/d/000001.sst"},
		{"7f00-7f10 rw-s 00000000 08:01 42 /a b/000001.sst", Mapping{0x7f00, 0x10}, "/a b/000001.sst"},
		{"7f00-7f10 r--s 00000000 08:01 42 /d/000001.sst (deleted)\n", Mapping{0x7f00, 0x10}, "/d/000001.sst (deleted)"},
		{"7f00-7f10 rw-p 00000000 08:01 42 /d/000001.sst\n", Mapping{}, ""}, // private: it would lose what was written
		{"7f00-7f10 rw-s 00000000 00:01 42\n", Mapping{}, ""},
		{"7f00-7f10 rw-s 00000000 00:00 0 [heap]\n", Mapping{}, ""},
		{"7f10-7f00 r--s 00000000 08:01 42 /d/000001.sst\n", Mapping{}, ""},
		{"7f00-7f00 r--s 00000000 08:01 42 /d/000001.sst\n", Mapping{}, ""},
		{"7f00 r--s 00000000 08:01 42 /d/000001.sst\n", Mapping{}, ""},
		{"7f00-xyz r--s 00000000 08:01 42 /d/000001.sst\n", Mapping{}, ""},
		{"7f00-7f10 r--", Mapping{}, ""},
		{"\n", Mapping{}, ""},
		{"", Mapping{}, ""},
	} {
		m, file, ok := parseMapping([]byte(c.line))
		if want := c.file != ""; ok != want || ok && (m != c.want || file != c.file) {
			t.Errorf("%q: %x %q %v", c.line, m, file, ok)
		}
	}
}

// Another mapped file may be closed at any moment, and its addresses used again.
func TestOnlyListedTablesAreReleased(t *testing.T) {
	dir := t.TempDir()
	if err := NewTableWriter(badger.DefaultOptions(dir)).Finish(); err != nil {
		t.Fatal(err)
	}
	other, err := os.Open(filepath.Join(dir, badger.ManifestFilename))
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	mapped, err := syscall.Mmap(int(other.Fd()), 0, 1, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Munmap(mapped) }()
	if found := MappedTables(dir); len(found) > 0 {
		t.Errorf("a directory without tables has %d mappings", len(found))
	}
}
