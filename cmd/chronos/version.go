package main

import (
	"fmt"
	"runtime/debug"

	"github.com/chronos-go/chronos/raftfsm"
)

// versionOf returns what --version says of a build; info is nil if the build has none. The feature level tells
// which directories --dir can read.
func versionOf(info *debug.BuildInfo) string {
	if info == nil {
		return fmt.Sprintf("unknown (feature level %d)", raftfsm.Level)
	}
	return fmt.Sprintf("%s (%s, feature level %d)", releaseOf(info), info.GoVersion, raftfsm.Level)
}

// releaseOf returns the version of the module after go install, or else the commit of the clone.
func releaseOf(info *debug.BuildInfo) string {
	if v := info.Main.Version; v != "" && v != "(devel)" {
		return v
	}
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	commit := settings["vcs.revision"]
	if commit == "" {
		return "devel"
	}
	release := "devel-" + commit[:min(len(commit), 12)]
	if settings["vcs.modified"] == "true" {
		release += "+dirty"
	}
	return release
}
