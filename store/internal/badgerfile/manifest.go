package badgerfile

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/pb"
	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
)

// manifestHead has Badger's magic number, no number of the program, and version 8 of Badger's format.
const manifestHead = "Bdgr\x00\x00\x00\x08"

// encodeManifest returns a manifest that consists of one set of changes.
func encodeManifest(tables []*pb.ManifestChange) ([]byte, error) {
	list, err := proto.Marshal(&pb.ManifestChangeSet{Changes: tables})
	manifest := binary.BigEndian.AppendUint32([]byte(manifestHead), uint32(len(list)))
	manifest = binary.BigEndian.AppendUint32(manifest, crc32.Checksum(list, codec.Castagnoli))
	return append(manifest, list...), err
}

func readManifest(dir string) (badger.Manifest, error) {
	f, err := os.Open(filepath.Join(dir, badger.ManifestFilename))
	if errors.Is(err, fs.ErrNotExist) {
		return badger.Manifest{}, damage.Errorf("Badger's manifest is missing in %q", dir) // Badger would start empty
	}
	if err != nil {
		return badger.Manifest{}, err
	}
	m, _, err := badger.ReplayManifestFile(f, 0, badger.Options{})
	return m, errors.Join(err, f.Close())
}

// LevelZeroTables returns how many tables level 0 has in dir.
func LevelZeroTables(dir string) int {
	m, err := readManifest(dir)
	if err != nil || len(m.Levels) == 0 { // the directory is new, or Badger reports the error
		return 0
	}
	return len(m.Levels[0].Tables)
}

// A manifest is written anew when it has longManifest bytes, which take about 10,000 tables that have come and gone, and has
// grown by manifestGrowth since the last time.
const (
	longManifest   = 128 << 10
	manifestGrowth = 4
)

// A Manifest is the file that lists the tables of an open Badger. Nothing may append to it during a call.
type Manifest struct {
	Dir     string
	written int64 // its size when it was last written anew
}

// Read returns what the file lists.
func (m *Manifest) Read() (badger.Manifest, error) { return readManifest(m.Dir) }

// Renew writes a long manifest anew, without the deleted tables. It takes the open file, and returns the one to append to. If
// the new file cannot be written, the old one stays until a later call. If neither can be opened, the result is nil, so that
// Badger's writes fail; pass that to a later call.
func (m *Manifest) Renew(file *os.File) (*os.File, error) {
	path := filepath.Join(m.Dir, badger.ManifestFilename)
	if file != nil && !m.replace(file, path) {
		return file, nil
	}
	err := disk.AwaitDescriptors(nil, func() error { // like Badger's flushes, it holds up Close
		return disk.WhileHeld(func() (err error) {
			file, err = m.reopen(path)
			return err
		})
	})
	return file, err
}

// replace puts a short manifest in the place of a long one, and reports whether it has closed the file for that.
func (m *Manifest) replace(file *os.File, path string) bool {
	opened, err := file.Stat()
	if err != nil || opened.Size() < max(longManifest, manifestGrowth*m.written) {
		return false
	}
	if atPath, err := os.Stat(path); err != nil || !os.SameFile(opened, atPath) { // the directory may be another's by now
		return false
	}
	draft := path + "-REWRITE" // Badger's own name for it
	_ = disk.Remove(draft)
	if err := m.writeShort(draft); err != nil {
		_ = disk.Remove(draft)
		return false
	}
	_ = file.Close()             // Windows replaces no open file
	_ = disk.Rename(draft, path) // both list the same tables
	return true
}

func (m *Manifest) writeShort(path string) error {
	listed, err := m.Read()
	if err != nil {
		return err
	}
	var tables []*pb.ManifestChange
	for id, t := range listed.Tables {
		tables = append(tables, &pb.ManifestChange{Id: id, Op: pb.ManifestChange_CREATE, Level: uint32(t.Level), Compression: uint32(t.Compression)})
	}
	content, err := encodeManifest(tables)
	if err != nil {
		return err
	}
	m.written = int64(len(content))
	return createFile(path, content, true)
}

// reopen opens the manifest at its end. It syncs the name first, or a power cut could bring back the old file, which lacks
// what is appended from now on.
func (m *Manifest) reopen(path string) (*os.File, error) {
	if err := disk.SyncDir(m.Dir); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	if _, err := file.Seek(0, io.SeekEnd); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}
