package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// enabledLinters returns the linters that golangci-lint runs on the tree.
func enabledLinters(root string) ([]string, error) {
	text, err := os.ReadFile(filepath.Join(root, ".golangci.yml"))
	if err != nil {
		return nil, err
	}

	var config struct{ Linters struct{ Enable []string } }
	err = yaml.Unmarshal(text, &config)
	return config.Linters.Enable, err
}

// checkNolint reports exceptions from linters that do not run, which golangci-lint accepts.
func (r *report) checkNolint(file string, fset *token.FileSet, tree *ast.File) {
	for _, group := range tree.Comments {
		for _, comment := range group.List {
			directive, isNolint := strings.CutPrefix(comment.Text, "//nolint:")
			if !isNolint {
				continue
			}

			linters, _, _ := strings.Cut(directive, " ")
			for linter := range strings.SplitSeq(linters, ",") {
				if !slices.Contains(r.linters, linter) {
					r.find(fmt.Sprintf("%s:%d", file, fset.Position(comment.Pos()).Line), "the linter %s is not enabled; remove its name", linter)
				}
			}
		}
	}
}
