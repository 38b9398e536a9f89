// Package statedir keeps the directory state/ and the small files in it. They say which generation (copy
// of the state) is in use, whether the last stop was clean, and how far Badger was flushed.
package statedir

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
)

// Name is the name of the state directory, within the directory of the program.
const Name = disk.StateDir

const genPrefix = disk.GenerationPrefix

// Layout knows the paths in a state directory.
type Layout struct{ Path string }

// In returns the layout of the state in the directory of a program.
func In(dir string) Layout { return Layout{Path: filepath.Join(dir, Name)} }

// CurrentFile returns the path of the file that names the generation in use.
func (l Layout) CurrentFile() string { return filepath.Join(l.Path, "CURRENT") }

// CreatingFile returns the path of the file that exists while the first generation is created.
func (l Layout) CreatingFile() string { return filepath.Join(l.Path, "CREATING") }

// CleanFile returns the path of the file that a clean stop writes.
func (l Layout) CleanFile() string { return filepath.Join(l.Path, "CLEAN") }

// GenerationDir returns the directory of a generation: one copy of the state.
func (l Layout) GenerationDir(name string) string { return filepath.Join(l.Path, name) }

// LockFile returns the path of the file that an open store locks.
func (l Layout) LockFile() string { return filepath.Join(l.Path, "LOCK") }

// Lock keeps other stores from opening the state.
func (l Layout) Lock() (*disk.DirLock, error) {
	return disk.LockFile(l.LockFile(), l.Path)
}

// SetCurrent durably notes which generation the next start opens.
func (l Layout) SetCurrent(gen string) error {
	return disk.WriteDurably(l.CurrentFile(), CurrentContent(gen))
}

// SetCompressed is SetCurrent for a generation with compressed tables. Formats 1 to 8 have none, so the file names
// codec.CompressedFormat.
func (l Layout) SetCompressed(gen string) error {
	return disk.WriteDurably(l.CurrentFile(), currentContent(gen, codec.CompressedFormat))
}

// CurrentContent returns the content of CURRENT. The format comes first, so that a build which does
// not know it opens nothing else.
func CurrentContent(gen string) []byte { return currentContent(gen, codec.FirstFormat) }

func currentContent(gen string, format uint32) []byte {
	text := fmt.Sprintf("chronos state %d %s ", format, gen)
	return fmt.Appendf(nil, "%s%08x\n", text, crc32.Checksum([]byte(text), codec.Castagnoli))
}

// ReadCurrent returns the name of the generation (the copy of the state) in use, "" if there is none yet.
// It reads the file CURRENT, whose one line is "chronos state {format} {generation} {checksum}".
func (l Layout) ReadCurrent() (string, error) {
	content, err := os.ReadFile(l.CurrentFile())
	if errors.Is(err, fs.ErrNotExist) {
		return "", l.checkNew()
	}
	if err != nil {
		return "", err
	}
	text := string(content)
	var version uint32
	var gen, sum string
	if _, err := fmt.Sscanf(text, "chronos state %d %s %s\n", &version, &gen, &sum); err != nil {
		return "", damage.Errorf("%q is unreadable", l.CurrentFile())
	}
	body, endsWithSum := strings.CutSuffix(text, sum+"\n")
	if !endsWithSum || sum != fmt.Sprintf("%08x", crc32.Checksum([]byte(body), codec.Castagnoli)) {
		return "", damage.Errorf("%q does not match its checksum", l.CurrentFile())
	}
	if err := codec.CheckFormat(version, l.Path); err != nil {
		return "", err
	}
	if _, ok := genNumber(gen); !ok {
		return "", damage.Errorf("%q names %q, which is not a generation", l.CurrentFile(), gen)
	}
	return gen, nil
}

// checkNew returns ErrCorrupt if a state directory has generations but no CURRENT. It accepts
// generations that are left from a first start that was killed; then CREATING exists.
func (l Layout) checkNew() error {
	gens, err := l.Generations()
	if err != nil || len(gens) == 0 {
		return err
	}
	if _, err := os.Stat(l.CreatingFile()); err == nil {
		return nil
	}
	return damage.Errorf("%q is missing, but %q has %d generations of state", l.CurrentFile(), l.Path, len(gens))
}

// genNumber returns the number in the name of a generation, such as 7 for gen-000007. It returns
// false for any other name.
func genNumber(name string) (uint64, bool) {
	digits, ok := strings.CutPrefix(name, genPrefix)
	if !ok {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 10, 64)
	return n, err == nil
}

// Generations lists the generations that exist: directories with one copy of the state each.
// Normally there is one.
func (l Layout) Generations() ([]string, error) {
	return disk.Generations(filepath.Dir(l.Path))
}

// NewGeneration creates the directory for another copy of the state, with a higher number than all others.
func (l Layout) NewGeneration() (name, dir string, err error) {
	gens, err := l.Generations()
	if err != nil {
		return "", "", err
	}
	var top uint64
	for _, g := range gens {
		n, _ := genNumber(g)
		top = max(top, n)
	}
	name = fmt.Sprintf("%s%06d", genPrefix, top+1)
	dir = l.GenerationDir(name)
	return name, dir, os.Mkdir(dir, 0o700)
}

// RemoveLeftovers removes what killed starts and restores have left: all generations but the live
// one, and temporary files.
func (l Layout) RemoveLeftovers(live string) error {
	gens, err := l.Generations()
	if err != nil {
		return err
	}
	for _, g := range gens {
		if g != live {
			if err := disk.RemoveAll(l.GenerationDir(g)); err != nil {
				return err
			}
		}
	}
	for _, path := range []string{l.CurrentFile() + ".tmp", l.CleanFile() + ".tmp"} {
		if err := disk.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
