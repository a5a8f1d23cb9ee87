package main

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// stringLiterals returns those of a Go file, with their quotes.
func stringLiterals(source []byte) (literals []string) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), source, nil, 0)
	for {
		_, kind, literal := s.Scan()
		if kind == token.EOF {
			return literals
		}
		if kind == token.STRING {
			literals = append(literals, literal)
		}
	}
}

func TestGermanTextsHaveOneWordForAMachine(t *testing.T) {
	otherWord := regexp.MustCompile(`[Mm]aschine|[Rr]echner|\bComputer[ns]?\b`)
	virtual := regexp.MustCompile(`[Vv]irtuelle[nr]? Maschine`)
	// The importer reads other people's words, and the rest is not the product.
	skipped := []string{"feature/register/importer", "bench", "test", "web/app", ".git", ".bin"}

	tree := os.DirFS("../..")
	err := fs.WalkDir(tree, ".", func(path string, _ fs.DirEntry, err error) error {
		if slices.Contains(skipped, path) {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}

		source, err := fs.ReadFile(tree, path)
		for _, literal := range stringLiterals(source) {
			if word := otherWord.FindString(virtual.ReplaceAllString(literal, "")); word != "" {
				t.Errorf("%s says %q in place of Gerät: %.200s", path, word, literal)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
