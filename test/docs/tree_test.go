package docs_test

import (
	"fmt"
	"go/parser"
	"go/token"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const rootModule = "github.com/chronos-go/chronos"

// The tree of the design page names every package, and imports follow its order.
func TestDesignTree(t *testing.T) {
	t.Chdir(topFolder)
	_, section, _ := strings.Cut(read(t, "docs/design.md"), "## Files and folders")
	tree := strings.Trim(codeBlock.FindString(section), "`")
	for _, fault := range faultsOfTree(tree, importsByPackage(t)) {
		t.Error("docs/design.md:", fault)
	}
}

func TestDesignTreeControl(t *testing.T) {
	const tree = `
programs/...        any packages
a, b                two parts
  part, x/y         of b
                    a description that goes on
    deep
base
  heap              its parent has no code
`
	for name, c := range map[string]struct {
		from, to string // an import to add
		remove   string
		want     string // the only fault, without its advice
	}{
		"downward":        {from: "a", to: "b/x/y/deep"},
		"within a part":   {from: "b/part", to: "b"},
		"upward":          {from: "base/heap", to: "b/part", want: "base/heap imports b/part, which comes earlier"},
		"on one line":     {from: "b", to: "a", want: "b imports a, which comes earlier"},
		"a new package":   {from: "b/new", to: "b", want: "the tree lacks b/new"},
		"a stale package": {remove: "b/part", want: "b/part has no package"},
	} {
		imports := map[string][]string{"programs/one": {"a"}, "a": nil, "b": nil, "b/part": nil, "b/x/y": nil, "b/x/y/deep": nil, "base/heap": nil}
		if c.from != "" {
			imports[c.from] = []string{c.to}
		}
		delete(imports, c.remove)
		faults := faultsOfTree(tree, imports)
		if got, _, _ := strings.Cut(strings.Join(faults, "\n"), ";"); got != c.want || len(faults) > 1 {
			t.Errorf("%s: got %q, want %q", name, faults, c.want)
		}
	}
}

// importsByPackage returns the folder of each package, with the folders that it imports outside its tests on any system.
func importsByPackage(t *testing.T) map[string][]string {
	imports := map[string][]string{}
	for name, text := range textFiles(t, ".go") {
		if strings.HasPrefix(name, ".") || strings.Contains(name, "testdata/") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		folders := imports[path.Dir(name)]
		for _, spec := range file.Imports {
			imported, _ := strconv.Unquote(spec.Path.Value) // the parser has checked it
			if rest, ours := strings.CutPrefix(imported, rootModule); ours && !strings.HasSuffix(name, "_test.go") {
				folders = append(folders, path.Join(".", rest))
			}
		}
		slices.Sort(folders)
		imports[path.Dir(name)] = slices.Compact(folders)
	}
	return imports
}

// treeEntry is a folder that the tree names.
type treeEntry struct {
	folder string
	deep   bool // it ends in "/...", and so stands for all folders below it, too
	part   int  // the position of the entry at the left margin to which it belongs
}

func (e treeEntry) names(folder string) bool {
	return folder == e.folder || e.deep && strings.HasPrefix(folder, e.folder+"/")
}

// readTree reads lines that have folders, and after two spaces a description. Each level is indented by two spaces.
func readTree(tree string) []treeEntry {
	var entries []treeEntry
	var parents []string
	part := 0
	for line := range strings.Lines(tree) {
		level := (len(line) - len(strings.TrimLeft(line, " "))) / 2
		names, _, _ := strings.Cut(strings.TrimSpace(line), "  ")
		if names == "" || level > len(parents) { // only a description
			continue
		}
		for name := range strings.SplitSeq(names, ", ") {
			name, deep := strings.CutSuffix(name, "/...")
			if level == 0 {
				part++
			}
			parents = append(parents[:level], name)
			entries = append(entries, treeEntry{path.Join(parents...), deep, part})
		}
	}
	return entries
}

// faultsOfTree compares a tree with the packages and their imports.
func faultsOfTree(tree string, imports map[string][]string) []string {
	var faults []string
	entries := readTree(tree)
	folders := slices.Sorted(maps.Keys(imports))
	parts := map[string]int{}
	for _, folder := range folders {
		if i := slices.IndexFunc(entries, func(e treeEntry) bool { return e.names(folder) }); i >= 0 {
			parts[folder] = entries[i].part
		} else {
			faults = append(faults, "the tree lacks "+folder+"; add it below the part that it serves")
		}
	}
	for _, e := range entries {
		e.deep = true // a parent needs no code of its own
		if !slices.ContainsFunc(folders, e.names) {
			faults = append(faults, e.folder+" has no package")
		}
	}
	for _, folder := range folders {
		for _, imported := range imports[folder] {
			if part, named := parts[imported]; named && part < parts[folder] {
				faults = append(faults, fmt.Sprintf("%s imports %s, which comes earlier; pass in what it needs, or move that down", folder, imported))
			}
		}
	}
	return faults
}
