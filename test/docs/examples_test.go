package docs_test

import (
	"go/doc"
	"go/parser"
	"go/token"
	"path/filepath"
	"testing"
)

// pkg.go.dev shows an example with the functions that it calls only if they are all in its file.
func TestExamplesAreWholePrograms(t *testing.T) {
	t.Chdir(topFolder)
	names, err := filepath.Glob("example*_test.go")
	if err != nil || len(names) == 0 {
		t.Fatalf("found no examples: %v", err)
	}
	for _, name := range names {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for _, example := range doc.Examples(file) {
			if example.Play == nil {
				t.Errorf("Example%s uses a name that %s does not declare", example.Name, name)
			}
		}
	}
}
