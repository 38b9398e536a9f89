package main

import "testing"

func TestVersionIsAlsoACommand(t *testing.T) {
	w := newTerminal(t)
	if got, want := w.want(exitDone, "version"), w.want(exitDone, "--version"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	w.says(exitDone, "version --json", `"version":`)
	w.want(exitUsage, "version", "more")
}
