package docs_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// logMessages lists the messages that the library logs at Warn or Error, and those whose
// level depends on the case. All begin with "chronos: ", like no text but errors, which
// functions with these names make.
func logMessages(t *testing.T) []string {
	t.Helper()
	var out []string
	quiet := regexp.MustCompile(`^(Info|Debug|End|New|Errorf|Sprintf|panic|HasPrefix|TrimPrefix|CutPrefix)$`)
	unfit := regexp.MustCompile(`^$|%|[ :]$`) // a part of an error's text
	look := func(path string) {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.CallExpr:
				return !quiet.MatchString(called(n.Fun)) && !slices.ContainsFunc(n.Args, func(arg ast.Expr) bool {
					level := called(arg)
					return level == "LevelInfo" || level == "LevelDebug"
				})
			case *ast.BasicLit:
				if text, err := strconv.Unquote(n.Value); err == nil && n.Kind == token.STRING {
					if message, ok := strings.CutPrefix(text, "chronos: "); ok && !unfit.MatchString(message) {
						out = append(out, message)
					}
				}
			}
			return true
		})
	}
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{"bin", "chronoshttp", "chronostest", "examples", "test", ".ci"}, path):
			return fs.SkipDir
		case strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go"):
			look(path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// called is the last name in an expression.
func called(x ast.Expr) string {
	switch x := x.(type) {
	case *ast.Ident:
		return x.Name
	case *ast.SelectorExpr:
		return x.Sel.Name
	}
	return ""
}

// handled is how a message ends if Chronos deals with the problem by itself. The page says so for
// all of them together.
var handled = regexp.MustCompile(`; retrying$|; trying again$|will be tried again$|may repeat$|; the next start [^;]+$`)

// Whatever an operator can see as a warning or an error stands in troubleshooting.md, with
// what to do about it, unless its text says that Chronos deals with it.
func TestDocsExplainEachWarning(t *testing.T) {
	_, page, _ := strings.Cut(read(t, "docs/troubleshooting.md"), "\n## In the log\n")
	page, _, _ = strings.Cut(page, "\n## ")
	explained := quotes(page)
	messages := logMessages(t)
	if len(messages) < 50 {
		t.Errorf("only %d messages were found", len(messages))
	}
	for _, message := range messages {
		event, _, _ := strings.Cut(message, ";") // after it stands what Chronos does
		if !slices.Contains(explained, event) && !handled.MatchString(message) {
			t.Errorf("docs/troubleshooting.md, In the log, does not explain `%s`", message)
		}
	}
}
