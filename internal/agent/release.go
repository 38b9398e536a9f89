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

// releaseOf names a build, whose info may be nil. A commit is the same for all architectures, but does not tell apart
// builds with uncommitted changes.
func releaseOf(info *debug.BuildInfo, checksum func() string) string {
	if info == nil {
		return checksum()
	}
	name, modified := strings.TrimPrefix(info.Main.Version, "(devel)"), false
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

// executableChecksum identifies the executable by its beginning, where the linker writes a hash of all its content.
func executableChecksum() string {
	const hasBuildID, unknown = 64 << 10, "unknown build"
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
	if _, err := io.Copy(sum, io.LimitReader(file, hasBuildID)); err != nil {
		return unknown
	}
	return fmt.Sprintf("build %x", sum.Sum(nil)[:6])
}
