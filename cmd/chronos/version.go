package main

import (
	"fmt"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/raftfsm"
)

// versionCommand says the same as --version.
func (c *command) versionCommand() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Show the version of this command",
		Long:    `Show the version of this command, and the feature level that --dir can read.`,
		Example: `  chronos version`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if c.json {
				return c.printJSON(map[string]any{"version": cmd.Root().Version})
			}
			return c.say("chronos version %s", cmd.Root().Version)
		},
	}
}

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
