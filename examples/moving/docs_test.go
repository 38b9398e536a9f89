package moving

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestPage requires that docs/moving.md links to each file that shows jobs before or after the
// move.
func TestPage(t *testing.T) {
	page := read(t, "../../docs/moving.md")
	files, err := filepath.Glob("*_*.go")
	if err != nil {
		t.Fatal(err)
	}
	count := 0
	for _, f := range files {
		if strings.HasSuffix(f, "_test.go") || strings.HasSuffix(f, "_tasks.go") {
			continue
		}
		count++
		if !strings.Contains(page, "](../examples/moving/"+f+")") {
			t.Errorf("docs/moving.md does not link to %s", f)
		}
	}
	if count < 9 {
		t.Errorf("%d files", count)
	}
}

func read(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
