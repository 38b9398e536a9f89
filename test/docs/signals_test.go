package docs_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	// notifies are the calls that have a program notified of signals.
	notifies = regexp.MustCompile(`signal\.Notify(?:Context)?\((?:[^()]|\([^()]*\))*\)`)
	// beside is a Run in a goroutine of its own: something else ends it.
	beside = regexp.MustCompile(`(go|<-) \w+\.Run\(`)
	runs   = regexp.MustCompile(`\w\.Run\(\w+\)`)
)

// checkSignals reports code that does not catch what people and supervisors send.
func checkSignals(t *testing.T, where, code string) {
	t.Helper()
	calls := notifies.FindAllString(code, -1)
	for _, call := range calls {
		if !strings.Contains(call, "os.Interrupt") || !strings.Contains(call, "syscall.SIGTERM") {
			t.Errorf("%s: %s: a program is stopped with os.Interrupt and with syscall.SIGTERM", where, call)
		}
	}
	if len(calls) == 0 {
		t.Errorf("%s catches no signal: it dies without letting anything finish", where)
	}
}

// whole tells if a text is all that a program does with a scheduler.
func whole(code string) bool {
	return (strings.Contains(code, "chronos.New(") || strings.Contains(code, "chronos.NewContext(")) && runs.MatchString(beside.ReplaceAllString(code, ""))
}

// Whoever copies a program of ours gets one that drains on Ctrl-C (os.Interrupt) and
// when docker, Kubernetes or systemd stop it (SIGTERM).
func TestProgramsCatchSignals(t *testing.T) {
	t.Chdir(topFolder)
	programs, parts := map[string]string{}, 0 // by directory
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			if path == "internal" || path == "test" || path == ".ci" { // nobody copies those
				return fs.SkipDir
			}
			return err
		}
		var codes map[string]string
		switch filepath.Ext(path) {
		case ".md":
			codes = snippets(read(t, path))
		case ".go":
			f, files := parsed(t, path)
			text := read(t, path)
			codes = codeToRead(f, files, text)
			if f.Name.Name == "main" && !strings.HasSuffix(path, "_test.go") {
				programs[filepath.Dir(path)] += text
			}
		}
		for name, code := range codes {
			if whole(code) || notifies.MatchString(code) {
				parts++
				checkSignals(t, path+", "+name, code)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for dir, code := range programs {
		if strings.Contains(code, "chronos.New(") || notifies.MatchString(code) {
			found++
			checkSignals(t, "the program in "+dir, code)
		}
	}
	if found < 11 || parts < 4 { // README, doc.go, Example, ExampleScheduler_Run
		t.Errorf("only %d programs, and %d in docs and examples, were found", found, parts)
	}
}

// snippets are the pieces of code on a page.
func snippets(page string) map[string]string {
	out := map[string]string{}
	for i, block := range strings.Split(page, "```") {
		if first, _, _ := strings.Cut(strings.TrimSpace(block), "\n"); i%2 == 1 {
			out["the code that begins with "+first] = block
		}
	}
	return out
}

func parsed(t *testing.T, path string) (*ast.File, *token.FileSet) {
	t.Helper()
	files := token.NewFileSet()
	f, err := parser.ParseFile(files, path, nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	return f, files
}

// codeToRead are the comments and the examples of a file: what a reference shows.
func codeToRead(f *ast.File, files *token.FileSet, text string) map[string]string {
	out := map[string]string{}
	add := func(name string, n ast.Node) {
		out[name] += text[files.Position(n.Pos()).Offset:files.Position(n.End()).Offset]
	}
	for _, c := range f.Comments {
		add("a comment", c)
	}
	for _, d := range f.Decls {
		if fn, ok := d.(*ast.FuncDecl); ok && strings.HasPrefix(fn.Name.Name, "Example") {
			add(fn.Name.Name, fn)
		}
	}
	return out
}
