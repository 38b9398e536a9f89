package docs_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/raftfsm"
)

// A node raises old data before it runs, so a branch for a lower level outside the state machine is dead code.
func TestOnlyTheStateMachineNamesOldLevels(t *testing.T) {
	t.Chdir(topFolder)
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		path = filepath.ToSlash(path)
		isProduct := strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") && !strings.HasPrefix(path, "test/")
		if err != nil || !isProduct || strings.HasPrefix(path, "raftfsm/internal/machine/") {
			return err
		}
		for _, place := range oldLevelsIn(t, path, read(t, path)) {
			t.Errorf("%s names a feature level below %d", place, raftfsm.Level9)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestOnlyTheStateMachineNamesOldLevelsControl(t *testing.T) {
	for code, want := range map[string]int{
		"node.Level() < 6": 1, "r.Applied().GetLevel() >= 8": 1, "4 <= status.Level": 1, "session.Features == 5": 1,
		"Need{Level: 7}": 1, "raftfsm.Level5": 1, "level4": 1, "LevelFirst": 1,
		"node.Level() < 10": 0, "need.Level == 0": 0, "raftfsm.Level9": 0, "count < 6": 0,
	} {
		if got := oldLevelsIn(t, "x.go", "package x\nvar _ = "+code); len(got) != want {
			t.Errorf("%s: found at %v, want %d places", code, got, want)
		}
	}
}

var (
	numberedLevel = regexp.MustCompile(`^[Ll]evel(\d+|First)$`)
	levelValue    = regexp.MustCompile(`^(Get)?([Ll]evel|Features)$`)
)

// oldLevelsIn returns where a file has a constant for an old level, or puts a level and the number of an old one together.
func oldLevelsIn(t *testing.T, path, source string) (places []token.Position) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	isOld := func(number string) bool {
		n, err := strconv.Atoi(number)
		return number == "First" || (err == nil && n > 0 && n < int(raftfsm.Level9))
	}
	isPair := func(level, number ast.Expr) bool {
		literal, ok := number.(*ast.BasicLit)
		return ok && isOld(literal.Value) && levelValue.MatchString(lastName(level))
	}
	for n := range ast.Preorder(file) {
		found := false
		switch n := n.(type) {
		case *ast.Ident:
			match := numberedLevel.FindStringSubmatch(n.Name)
			found = match != nil && isOld(match[1])
		case *ast.BinaryExpr:
			isComparison := n.Op.Precedence() == token.EQL.Precedence()
			found = isComparison && (isPair(n.X, n.Y) || isPair(n.Y, n.X))
		case *ast.KeyValueExpr:
			found = isPair(n.Key, n.Value)
		}
		if found {
			places = append(places, files.Position(n.Pos()))
		}
	}
	return places
}

// lastName returns the name of the variable, field or method that an expression reads.
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	case *ast.CallExpr:
		return lastName(e.Fun)
	}
	return ""
}
