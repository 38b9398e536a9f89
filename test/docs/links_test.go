package docs_test

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	link      = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading   = regexp.MustCompile(`(?m)^#+ (.+)$`)
	codeBlock = regexp.MustCompile("(?s)```.*?```")
	unsaid    = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
	// pageName matches a page's path from the root, alone or in the address of the repository.
	pageName = regexp.MustCompile(`(?:chronos/blob/main/[\w/-]+|\bdocs/[\w-]+)\.md(?:#[\w-]+)?`)
)

// textFiles returns the texts of the repository's files that have one of some extensions, by path.
func textFiles(t *testing.T, extensions ...string) map[string]string {
	t.Helper()
	texts := map[string]string{}
	err := filepath.WalkDir(".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "bin", "data"}, d.Name()):
			return fs.SkipDir
		case d.Type().IsRegular() && slices.Contains(extensions, filepath.Ext(name)):
			texts[filepath.ToSlash(name)] = read(t, name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return texts
}

// exists reports whether there is a file or folder at a path, and a heading for the anchor that may follow the path.
func exists(target string) bool {
	name, anchor, _ := strings.Cut(target, "#")
	if anchor == "" {
		_, err := os.Stat(name)
		return err == nil
	}
	page, err := os.ReadFile(name)
	return err == nil && hasAnchor(string(page), anchor)
}

func hasAnchor(page, anchor string) bool {
	for _, m := range heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1) {
		if strings.ReplaceAll(unsaid.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") == anchor {
			return true
		}
	}
	return strings.Contains(page, `<a id="`+anchor+`">`)
}

// Every link within the repository leads somewhere.
func TestDocsLinks(t *testing.T) {
	t.Chdir(topFolder)
	for name, text := range textFiles(t, ".md") {
		for _, m := range link.FindAllStringSubmatch(codeBlock.ReplaceAllString(text, ""), -1) {
			target := path.Join(path.Dir(name), m[1])
			if strings.HasPrefix(m[1], "#") {
				target = name + m[1]
			}
			if !strings.Contains(m[1], ":") && !exists(target) {
				t.Errorf("%s: %s leads nowhere", name, m[1])
			}
		}
	}
}

// Every page exists that an error, a log line, an alert, a manifest, a script or a comment names.
func TestDocsNamedInCode(t *testing.T) {
	t.Chdir(topFolder)
	count := 0
	for name, text := range textFiles(t, "", ".go", ".html", ".js", ".json", ".proto", ".sh", ".yaml", ".yml") {
		if !strings.Contains(text, ".md") { // much faster than the expression
			continue
		}
		for _, page := range pageName.FindAllString(text, -1) {
			count++
			if !exists(strings.TrimPrefix(page, "chronos/blob/main/")) {
				t.Errorf("%s names %s, which does not exist", name, page)
			}
		}
	}
	if count < 100 {
		t.Errorf("only %d names were found", count)
	}
}

// A user has no clone, so a path such as docs/queue.md leads nowhere in the package reference.
func TestReferenceLinksToTheManual(t *testing.T) {
	t.Chdir(topFolder)
	unpublished := regexp.MustCompile(`^(test|store|raftfsm|examples/moving)/|(^|/)internal/|_test\.go$`)
	examples := regexp.MustCompile(`(^|/)example\w*_test\.go$`)
	barePath := regexp.MustCompile(`(?m)^\s*(?:[^"\n]*\s)?//.*[ (](docs/[\w-]+\.md)`)
	for name, text := range textFiles(t, ".go") {
		if unpublished.MatchString(name) && !examples.MatchString(name) {
			continue
		}
		for _, m := range barePath.FindAllStringSubmatch(text, -1) {
			t.Errorf("%s names %s; write its address in the repository", name, m[1])
		}
	}
}

func TestReadmeListsEachPage(t *testing.T) {
	t.Chdir(topFolder)
	_, table, _ := strings.Cut(read(t, "README.md"), "\n## Pages\n")
	for name := range pages(t) {
		if path.Dir(name) == "docs" && !strings.Contains(table, "("+name+")") {
			t.Errorf("the table of pages lacks %s", name)
		}
	}
}
