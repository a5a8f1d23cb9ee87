package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// check returns the errors of the module in dir when it is built for system, sorted.
func check(dir, system string, patterns []string) ([]string, error) {
	root, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	cfg := &packages.Config{
		Mode:  packages.LoadAllSyntax&^packages.NeedTypesInfo | packages.NeedModule,
		Dir:   root,
		Env:   append(os.Environ(), "GOOS="+system, "CGO_ENABLED=0"),
		Tests: true,
		ParseFile: func(files *token.FileSet, name string, text []byte) (*ast.File, error) {
			file, err := parser.ParseFile(files, name, text, parser.SkipObjectResolution)
			// The generated main files of tests lie in Go's cache, without an extension.
			foreign := filepath.Ext(name) == ".go" && !strings.HasPrefix(name, root+string(filepath.Separator))
			if err == nil && foreign {
				dropBodies(file)
			}
			return file, err
		},
	}
	loaded, err := packages.Load(cfg, patterns...)
	if err != nil {
		return nil, fmt.Errorf("load the packages: %w", err)
	}
	if len(loaded) == 0 {
		return nil, fmt.Errorf("no package matches %s", strings.Join(patterns, " "))
	}
	var findings []string
	for p := range packages.Postorder(loaded) {
		own := p.Module != nil && p.Module.Main
		for _, e := range p.Errors {
			// Without their bodies, other modules have type errors such as unused imports.
			if own || e.Kind != packages.TypeError {
				findings = append(findings, e.Error())
			}
		}
	}
	slices.Sort(findings)
	return slices.Compact(findings), nil
}

// dropBodies leaves the declarations, which are all that an importer needs.
func dropBodies(file *ast.File) {
	for _, declaration := range file.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok {
			function.Body = nil
		}
	}
}
