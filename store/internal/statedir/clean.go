package statedir

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
)

// A clean stop writes the file CLEAN last, and a start removes it first. CLEAN lists every file of
// the generation with its size and hash, so that a start notices each bit that has changed since.

// listedFile is one line of CLEAN.
type listedFile struct {
	name string
	size int64
	hash uint64
}

// WriteClean makes the state durable, and then writes the file CLEAN. It lists all files with their
// checksums, so that the next start notices any change.
func (l Layout) WriteClean(gen string) error {
	dir := l.GenerationDir(gen)
	files, err := listFiles(dir)
	if err != nil {
		return err
	}
	var names []string
	for _, f := range files {
		names = append(names, f.name)
	}
	if err := disk.SyncFiles(dir, names); err != nil {
		return err
	}
	var b bytes.Buffer
	fmt.Fprintf(&b, "chronos clean %s\n", gen)
	for _, f := range files {
		if f.hash, err = hashFile(filepath.Join(dir, f.name)); err != nil {
			return err
		}
		fmt.Fprintf(&b, "%d %016x %s\n", f.size, f.hash, f.name)
	}
	fmt.Fprintf(&b, "%08x\n", crc32.Checksum(b.Bytes(), codec.Castagnoli))
	return disk.WriteDurably(l.CleanFile(), b.Bytes())
}

// CheckClean reports whether the last stop was clean, so that the file CLEAN exists. It returns
// ErrCorrupt if the files that CLEAN lists have changed since.
func (l Layout) CheckClean(gen string) (bool, error) {
	content, err := os.ReadFile(l.CleanFile())
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	want, err := parseClean(content, gen)
	if err != nil {
		return false, fmt.Errorf("%q: %w", l.CleanFile(), err)
	}
	have, err := listFiles(l.GenerationDir(gen))
	if err != nil {
		return false, damage.Classify(err)
	}
	same := slices.EqualFunc(want, have, func(a, b listedFile) bool { return a.name == b.name && a.size == b.size })
	if !same {
		return false, damage.Errorf("the files of %q are not those that the last stop left", l.GenerationDir(gen))
	}
	if err := checkHashes(l.GenerationDir(gen), want); err != nil {
		return false, err
	}
	return true, nil
}

// hashersMax limits the goroutines of checkHashes, each of which needs a file descriptor.
const hashersMax = 4

// checkHashes returns the error of the first file that cannot be read, or does not have its hash. It hashes
// several files at once, because the start of the store waits for it.
func checkHashes(dir string, files []listedFile) error {
	errs := make([]error, len(files))
	var taken atomic.Int64
	var hashers sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0), hashersMax) {
		hashers.Go(func() {
			for {
				i := taken.Add(1) - 1
				if i >= int64(len(files)) {
					return
				}
				path := filepath.Join(dir, files[i].name)
				if hash, err := hashFile(path); err != nil {
					errs[i] = damage.Classify(err)
				} else if hash != files[i].hash {
					errs[i] = damage.Errorf("%q has changed since the last stop", path)
				}
			}
		})
	}
	hashers.Wait()
	return cmp.Or(errs...)
}

// parseClean returns the files that CLEAN lists. It returns ErrCorrupt if the content does not
// match its checksum, or is about another generation.
func parseClean(content []byte, gen string) ([]listedFile, error) {
	body, sum, ok := cutLastLine(content)
	if !ok || sum != fmt.Sprintf("%08x", crc32.Checksum(body, codec.Castagnoli)) {
		return nil, damage.Errorf("it does not match its checksum")
	}
	var files []listedFile
	lines := bufio.NewScanner(bytes.NewReader(body))
	if !lines.Scan() || lines.Text() != "chronos clean "+gen {
		return nil, damage.Errorf("it is not about %s", gen)
	}
	for lines.Scan() {
		var f listedFile
		if _, err := fmt.Sscanf(lines.Text(), "%d %x %s", &f.size, &f.hash, &f.name); err != nil {
			return nil, damage.Errorf("%w", err)
		}
		if ownFile.MatchString(f.name) { // formats 1 to 7 list all files
			files = append(files, f)
		}
	}
	return files, nil
}

// cutLastLine splits off the last line, and returns it without its newline. ok is false unless
// content has at least two lines and ends with a newline.
func cutLastLine(content []byte) (body []byte, last string, ok bool) {
	text, ok := bytes.CutSuffix(content, []byte("\n"))
	i := bytes.LastIndexByte(text, '\n')
	if !ok || i < 0 {
		return nil, "", false
	}
	return content[:i+1], string(text[i+1:]), true
}

// listFiles returns the names and sizes of a generation's own files, sorted by name.
func listFiles(dir string) ([]listedFile, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	files := make([]listedFile, 0, len(entries))
	for _, e := range entries {
		if !ownFile.MatchString(e.Name()) {
			continue
		}
		info, err := e.Info()
		if err != nil {
			return nil, err
		}
		if !info.Mode().IsRegular() {
			return nil, damage.Errorf("%q does not belong there", filepath.Join(dir, e.Name()))
		}
		files = append(files, listedFile{name: e.Name(), size: info.Size()})
	}
	return files, nil
}

// hashFile returns the xxHash of a file's content.
func hashFile(path string) (uint64, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	h := xxhash.New()
	_, err = io.Copy(h, f)
	return h.Sum64(), errors.Join(err, f.Close())
}
