package badgerfix

import (
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/ristretto/v2/z"
)

// A module is one whose insides the store relies on.
type module struct {
	path     string
	tested   []string // CONTRIBUTING.md says what a version must pass
	function reflect.Value
}

// Badger maps its files, and allocates its buffers, through ristretto.
var modules = []module{
	{"github.com/dgraph-io/badger/v4", []string{"v4.9.6"}, reflect.ValueOf(badger.Open)},
	{"github.com/dgraph-io/ristretto/v2", []string{"v2.2.0", "v2.3.0", "v2.4.0", "v2.4.1", "v2.4.2"}, reflect.ValueOf(z.OpenMmapFile)},
}

// Untested names the version of Badger or ristretto in this program with which Chronos has not been tested, or returns ""
// if there is none. A fork counts as untested, and so does a version that the program does not reveal.
var Untested = sync.OnceValue(func() string {
	var built []*debug.Module
	if info, ok := debug.ReadBuildInfo(); ok {
		built = info.Deps
	}
	for _, m := range modules {
		entry := m.function.Pointer()
		source, _ := runtime.FuncForPC(entry).FileLine(entry)
		if version := m.version(built, source); !slices.Contains(m.tested, version) {
			return m.path + " " + version
		}
	}
	return ""
})

// version returns m's version among the modules of a program. The program of a test lists none, but the path of a source
// file in the module cache has the version, too.
func (m module) version(built []*debug.Module, source string) string {
	for _, b := range built {
		switch {
		case b.Path != m.path:
		case b.Replace == nil:
			return b.Version
		case b.Replace.Path == m.path:
			return b.Replace.Version
		default:
			return "replaced by " + b.Replace.Path
		}
	}
	_, inModule, found := strings.Cut(source, m.path+"@")
	if !found {
		return "of an unknown version"
	}
	version, _, _ := strings.Cut(inModule, "/")
	return version
}
