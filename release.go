package chronos

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strings"
	"sync"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// proposeWithRelease is propose for the agent. The command with which the node first takes attempts also says its
// release. So a deployment costs no commit, and a tool that only opens the directory is none.
func (s *Scheduler) proposeWithRelease(ctx context.Context, c *raftfsm.Command) (*raftfsm.Result, error) {
	if c.GetOpen().GetCapacity() == 0 || s.hasAccepted.Load() {
		return s.commits.Propose(ctx, c)
	}
	if s.node.Level() >= raftfsm.Level6 {
		c.PartOf = &store.Notable{Kind: store.NotableKind_NOTABLE_DEPLOYED, Owner: s.options.Owner, Release: s.options.Release}
		if c.PartOf.Release == "" {
			c.PartOf.Release = builtRelease()
		}
	}
	res, err := s.commits.Propose(ctx, c)
	s.hasAccepted.Store(err == nil && res.Code == raftfsm.Code_CODE_OK)
	return res, err
}

// builtRelease returns the default of Options.Release.
var builtRelease = sync.OnceValue(func() string {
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
