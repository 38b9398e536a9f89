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

// logLine is a place at which the library logs a message.
type logLine struct {
	place     token.Position
	message   string
	hasAdvice bool
}

// warnings lists the lines that the library logs at Warn or Error, and those whose level depends on the case. Their
// messages begin with the name of the module, like no other text but errors.
func warnings(t *testing.T) []logLine {
	t.Helper()
	var out []logLine
	quiet := regexp.MustCompile(`^(Info|Debug|End|New|Errorf|Sprintf|panic|Contains|HasPrefix|TrimPrefix|CutPrefix)$`)
	message := regexp.MustCompile(`^chronos(?:http)?: ([^%]*[^% :]|[^%]*;[^%]*)$`) // not a part of an error's text
	files := token.NewFileSet()
	look := func(path string) {
		file, err := parser.ParseFile(files, path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.PreorderStack(file, nil, func(n ast.Node, parents []ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok {
				return !quiet.MatchString(called(call.Fun)) && !slices.ContainsFunc(call.Args, func(arg ast.Expr) bool {
					level := called(arg)
					return level == "LevelInfo" || level == "LevelDebug"
				})
			}
			if m := message.FindStringSubmatch(literal(n)); m != nil {
				out = append(out, logLine{files.Position(n.Pos()), m[1], hasAdvice(parents)})
			}
			return true
		})
	}
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{"bin", "chronostest", "examples", "test", ".ci"}, path):
			return fs.SkipDir
		case strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go"):
			look(path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// literal returns the value of a string literal, and "" for any other node.
func literal(n ast.Node) string {
	lit, ok := n.(*ast.BasicLit)
	if !ok {
		return ""
	}
	text, _ := strconv.Unquote(lit.Value)
	return text
}

// hasAdvice reports whether the call around a message names the field "advice". For a message that is assigned to a
// variable, it searches the function.
func hasAdvice(parents []ast.Node) bool {
	for _, parent := range slices.Backward(parents) {
		switch parent.(type) {
		case *ast.CallExpr, *ast.FuncDecl:
			return slices.ContainsFunc(slices.Collect(ast.Preorder(parent)), func(n ast.Node) bool { return literal(n) == "advice" })
		}
	}
	return false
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

// handled is how a message ends if Chronos deals with the problem by itself.
var handled = regexp.MustCompile(`; retrying$|; trying again$|will be tried again$|may repeat$|; the next start [^;]+$`)

// needNoAdvice has the other messages without advice, up to their semicolons.
var needNoAdvice = []string{
	// A finding has the field "repair".
	"needs attention",
	// These are at most Info.
	"job created", "job changed", "job deleted", "job paused", "job resumed", "raised the feature level",
	// Nobody has to act.
	"left out events to keep the log short",
	"log disk responds again",
	"closed before all results were taken",
	"Raft did not answer a barrier before the node closed",
	"Raft did not answer all proposals before the node closed",
	"Raft rejects every command after a leadership transfer",
	"the directory of a known member is empty",
}

// Each warning and error in the log says what to do, unless Chronos deals with the problem.
func TestWarningsHaveAdvice(t *testing.T) {
	t.Chdir(topFolder)
	lines := warnings(t)
	if len(lines) < 150 {
		t.Errorf("only %d messages were found", len(lines))
	}
	seen := map[string]bool{}
	for _, line := range lines {
		event, _, _ := strings.Cut(line.message, ";")
		seen[event] = true
		if !line.hasAdvice && !handled.MatchString(line.message) && !slices.Contains(needNoAdvice, event) {
			t.Errorf("%s: %q lacks the field advice", line.place, line.message)
		}
	}
	for _, event := range needNoAdvice {
		if !seen[event] {
			t.Errorf("nothing logs %q", event)
		}
	}
}
