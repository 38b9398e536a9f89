package statedir

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"

	"github.com/chronos-go/chronos/internal/disk"
)

// ownFile matches the files that Badger and the store make in a generation. File managers, archivers and NAS systems
// add others, such as .DS_Store, ._MANIFEST and @eaDir.
var ownFile = regexp.MustCompile(`^(\d+\.(sst|mem|vlog|values)|MANIFEST|KEYREGISTRY|DISCARD|APPLIED|REDO|REDO2)$`)

// HideOtherLogs renames the files in a generation that only look like logs of Badger, such as ._00001.mem. Badger does
// not open beside them.
func HideOtherLogs(dir string) (err error) {
	entries, _ := os.ReadDir(dir) // Badger reports the error
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if ext := filepath.Ext(path); (ext == ".mem" || ext == ".vlog") && !ownFile.MatchString(e.Name()) {
			err = errors.Join(err, disk.Rename(path, path+"~"))
		}
	}
	return err
}
