// Typecheck fails if some packages would not compile. It only checks types, which takes a small part of the
// compiler's time.
//
//	go list -deps -json ./... | typecheck
//
// The list must be made with CGO_ENABLED=0. Of packages outside this repository, it reads only the declarations.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path/filepath"
	"strings"
)

const ours = "github.com/chronos-go/chronos"

func main() {
	if err := check(os.Stdin); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1) //nolint:forbidigo // a program may end itself
	}
}

// listed is a package as go list describes it.
type listed struct {
	ImportPath string
	Dir        string
	GoFiles    []string
	ImportMap  map[string]string
	Module     struct{ GoVersion string }
}

// check reads a list in which each package follows its imports.
func check(list io.Reader) error {
	positions := token.NewFileSet()
	checked := map[string]*types.Package{"unsafe": types.Unsafe}
	decoder := json.NewDecoder(list)
	if !decoder.More() {
		return errors.New("the list has no packages")
	}
	for decoder.More() {
		var p listed
		err := decoder.Decode(&p)
		if err == nil && checked[p.ImportPath] == nil {
			checked[p.ImportPath], err = p.check(positions, checked)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p listed) check(positions *token.FileSet, checked map[string]*types.Package) (*types.Package, error) {
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	config := types.Config{
		Importer:         importer{checked, p.ImportMap},
		IgnoreFuncBodies: !strings.HasPrefix(p.ImportPath+"/", ours+"/"),
	}
	if p.Module.GoVersion != "" {
		config.GoVersion = "go" + p.Module.GoVersion
	}
	return config.Check(p.ImportPath, positions, files, nil)
}

type importer struct {
	checked  map[string]*types.Package
	vendored map[string]string
}

func (i importer) Import(path string) (*types.Package, error) {
	if vendored, ok := i.vendored[path]; ok {
		path = vendored
	}
	if p := i.checked[path]; p != nil {
		return p, nil
	}
	return nil, errors.New("it is not in the list")
}
