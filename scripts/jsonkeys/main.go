package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/tools/go/packages"
)

const (
	commandsPackage = "./cmd/warren"
	commandsPage    = "docs/verbs.md"
	referencePage   = "docs/json.md"
)

func main() {
	page, err := generate(".")
	if err == nil {
		err = os.WriteFile(referencePage, []byte(page), 0o644)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "jsonkeys:", err)
		os.Exit(1)
	}
}

// generate returns the reference for the tree at root.
func generate(root string) (string, error) {
	loaded, err := packages.Load(&packages.Config{Mode: packages.LoadSyntax, Dir: root}, commandsPackage)
	if err != nil {
		return "", fmt.Errorf("load %s: %w", commandsPackage, err)
	}
	if packages.PrintErrors(loaded) > 0 {
		return "", errors.New("the commands do not compile")
	}

	outputs, err := findOutputs(loaded[0])
	if err != nil {
		return "", err
	}
	commands, err := os.ReadFile(filepath.Join(root, commandsPage))
	if err != nil {
		return "", err
	}
	return writePage(string(commands), outputs)
}
