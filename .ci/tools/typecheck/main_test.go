package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCheck(t *testing.T) {
	const root = "package chronos\nfunc Old(int) {}"
	for body, want := range map[string]string{
		"chronos.Old(1)":     "",
		"chronos.New(1)":     "undefined: chronos.New",
		"chronos.Old(1, 2)":  "too many arguments",
		"chronos.Old(1) end": "expected",
	} {
		var list bytes.Buffer
		for _, p := range [][2]string{{ours, root}, {ours + "/otel", "package otel\nimport \"" + ours + "\"\nfunc f() { " + body + " }"}} {
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, "a.go"), []byte(p[1]), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := json.NewEncoder(&list).Encode(listed{ImportPath: p[0], Dir: dir, GoFiles: []string{"a.go"}}); err != nil {
				t.Fatal(err)
			}
		}
		if err := check(&list); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", body, err, want)
		}
	}
}

func TestEmptyListFails(t *testing.T) {
	if check(strings.NewReader("")) == nil {
		t.Error("it passes, although go list may have failed")
	}
}
