package main

import (
	"cmp"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"strings"

	"warren/feature/sessions/transfer"
	"warren/internal/shellword"
	"warren/node/fault"
)

// localFiles is expandWildcards on Windows. Elsewhere the shell has done that.
func localFiles(args []string) ([]string, error) {
	if runtime.GOOS != "windows" {
		return args, nil
	}
	return expandWildcards(args)
}

// expandWildcards replaces local sources that have * or ? in their last part with the
// names that match, as the shells of Windows leave each program to do. No name there has
// either sign; brackets are text, and case does not count.
func expandWildcards(sources []string) (expanded []string, _ error) {
	for _, source := range sources {
		dir, pattern := filepath.Split(source)
		if l, err := transfer.Parse(source); err != nil || l.IsRemote() || !strings.ContainsAny(pattern, "*?") {
			expanded = append(expanded, source)
			continue
		}
		if pattern == "*.*" { // also names without a dot
			pattern = "*"
		}
		pattern = strings.ReplaceAll(strings.ToLower(pattern), "[", `\[`)
		entries, err := os.ReadDir(cmp.Or(dir, "."))
		if err != nil {
			return nil, fault.New(fault.NotFound, "no file matches %s: %w", source, err).Try("another folder")
		}
		before := len(expanded)
		for _, e := range entries {
			hidden := strings.HasPrefix(e.Name(), ".") && !strings.HasPrefix(pattern, ".")
			if matches, _ := path.Match(pattern, strings.ToLower(e.Name())); matches && !hidden {
				expanded = append(expanded, dir+e.Name())
			}
		}
		if len(expanded) == before {
			return nil, fault.New(fault.NotFound, "no file matches %s", source).Try("dir %s", shellword.Quote(cmp.Or(dir, ".")))
		}
	}
	return expanded, nil
}
