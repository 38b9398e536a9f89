package store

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

// Names in the directory of the program and in state/.
const (
	nameState    = "state"
	nameCurrent  = "CURRENT"  // names the live generation
	nameCreating = "CREATING" // exists while the first generation is created
	nameClean    = "CLEAN"    // written by a clean stop
	nameLock     = "LOCK"
	genPrefix    = "gen-"
)

// layout knows the paths in a state directory.
type layout struct{ state string }

func layoutOf(dir string) layout { return layout{state: filepath.Join(dir, nameState)} }

func (l layout) current() string           { return filepath.Join(l.state, nameCurrent) }
func (l layout) creating() string          { return filepath.Join(l.state, nameCreating) }
func (l layout) clean() string             { return filepath.Join(l.state, nameClean) }
func (l layout) lock() string              { return filepath.Join(l.state, nameLock) }
func (l layout) gen(name string) string    { return filepath.Join(l.state, name) }
func (l layout) setCurrent(n string) error { return disk.WriteDurably(l.current(), currentContent(n)) }

// currentContent returns the content of CURRENT. The format comes first, so that a build which does
// not know it opens nothing else.
func currentContent(gen string) []byte {
	text := fmt.Sprintf("chronos state %d %s ", firstFormat, gen)
	return fmt.Appendf(nil, "%s%08x\n", text, crc32.Checksum([]byte(text), codec.Castagnoli))
}

// readCurrent reads the file CURRENT, which names the generation in use: the directory with the newest
// state. It returns "" if there is no state yet. The file is one line, and must end with the checksum of
// the text before it.
func (l layout) readCurrent() (string, error) {
	content, err := os.ReadFile(l.current())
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
		return "", damage.Errorf("%q is unreadable", l.current())
	}
	body := strings.TrimSuffix(text, sum+"\n")
	if want := fmt.Sprintf("%08x", crc32.Checksum([]byte(body), codec.Castagnoli)); sum != want || body == text {
		return "", damage.Errorf("%q does not match its checksum", l.current())
	}
	if err := checkFormat(version, l.state); err != nil {
		return "", err
	}
	if _, ok := genNumber(gen); !ok {
		return "", damage.Errorf("%q names %q, which is not a generation", l.current(), gen)
	}
	return gen, nil
}

// checkNew returns ErrCorrupt if a state directory has generations but no CURRENT. It accepts
// generations that are left from a first start that was killed; then CREATING exists.
func (l layout) checkNew() error {
	gens, err := l.generations()
	if err != nil || len(gens) == 0 {
		return err
	}
	if _, err := os.Stat(l.creating()); err == nil {
		return nil
	}
	return damage.Errorf("%q is missing, but %q has %d generations of state", l.current(), l.state, len(gens))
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

// generations lists the generations that exist: directories with one copy of the state each.
// Normally there is one.
func (l layout) generations() ([]string, error) {
	entries, err := os.ReadDir(l.state)
	if err != nil {
		return nil, err
	}
	var gens []string
	for _, e := range entries {
		if _, ok := genNumber(e.Name()); ok {
			gens = append(gens, e.Name())
		}
	}
	return gens, nil
}

// nextGeneration returns a name for another generation, higher than all that exist.
func (l layout) nextGeneration() (string, error) {
	gens, err := l.generations()
	if err != nil {
		return "", err
	}
	var top uint64
	for _, g := range gens {
		n, _ := genNumber(g)
		top = max(top, n)
	}
	return fmt.Sprintf("%s%06d", genPrefix, top+1), nil
}

// removeLeftovers removes what killed starts and restores have left: all generations but the live
// one, and temporary files.
func (l layout) removeLeftovers(live string) error {
	gens, err := l.generations()
	if err != nil {
		return err
	}
	for _, g := range gens {
		if g != live {
			if err := os.RemoveAll(l.gen(g)); err != nil {
				return err
			}
		}
	}
	for _, path := range []string{l.current() + ".tmp", l.clean() + ".tmp"} {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
