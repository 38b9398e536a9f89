package agent

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strings"
	"sync"
)

// BuiltRelease returns the default of Options.Release.
var BuiltRelease = sync.OnceValue(func() string {
	info, _ := debug.ReadBuildInfo()
	return releaseOf(info, executableChecksum)
})

// releaseOf names a build by its module version or commit, which is the same for all architectures. It adds the
// checksum if the build has neither, or has uncommitted changes. info may be nil.
func releaseOf(info *debug.BuildInfo, checksum func() string) string {
	if info == nil {
		return checksum()
	}
	name := strings.TrimPrefix(info.Main.Version, "(devel)")
	modified := false
	for _, setting := range info.Settings {
		switch {
		case setting.Key == "vcs.revision" && name == "":
			name = fmt.Sprintf("%.12s", setting.Value)
		case setting.Key == "vcs.modified":
			modified = setting.Value == "true"
		}
	}
	if name == "" || modified {
		name = strings.TrimSpace(name + " " + checksum())
	}
	return name
}

// executableChecksum returns a checksum of the running executable. It reads only the beginning of the file,
// where the linker writes the build ID, a hash of the whole content.
func executableChecksum() string {
	const (
		headBytes = 64 << 10
		unknown   = "unknown build"
	)
	path, err := os.Executable()
	if err != nil {
		return unknown
	}
	file, err := os.Open(path)
	if err != nil {
		return unknown
	}
	defer file.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, io.LimitReader(file, headBytes)); err != nil {
		return unknown
	}
	return fmt.Sprintf("build %x", sum.Sum(nil)[:6])
}
