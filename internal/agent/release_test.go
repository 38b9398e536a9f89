package agent

import (
	"runtime/debug"
	"testing"
)

func TestReleaseOfABuild(t *testing.T) {
	build := func(version, commit, modified string) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Version: version}, Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: commit}, {Key: "vcs.modified", Value: modified}}}
	}
	for want, info := range map[string]*debug.BuildInfo{
		"v1.4.2":           build("v1.4.2", "0123456789abcdef", "false"),
		"0123456789ab":     build("(devel)", "0123456789abcdef", "false"),
		"0123456789ab sum": build("(devel)", "0123456789abcdef", "true"),
		"sum":              {Main: debug.Module{Version: "(devel)"}},
	} {
		if got := releaseOf(info, func() string { return "sum" }); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
