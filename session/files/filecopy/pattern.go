package filecopy

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
)

// contentsOnly is the top-level name of a source that has no name of its own, such as "dir/." or
// "/". Its entries go straight into the target.
const contentsOnly = "."

// topName returns the name, or the pattern of names, that a source gets in the target folder.
func topName(source string) string {
	name := path.Base(source)
	if name == ".." || name == "/" {
		return contentsOnly
	}
	return name
}

func isPattern(s string) bool { return strings.ContainsAny(s, `*?[\`) }

// matchesPattern matches as the shell does: a name that starts with a dot matches only a pattern
// that starts with a dot.
func matchesPattern(pattern, name string) bool {
	isHidden := strings.HasPrefix(name, ".") && !strings.HasPrefix(pattern, ".")
	if name == contentsOnly || isHidden {
		return false
	}
	ok, _ := path.Match(strings.ReplaceAll(pattern, "[!", "[^"), name) // a malformed pattern matches nothing
	return ok
}

// expandPattern lists the paths that a source matches. A path element that exists literally is not
// treated as a pattern.
func expandPattern(source string) ([]string, error) {
	_, literalErr := os.Lstat(source)
	if literalErr == nil || !isPattern(source) {
		return []string{source}, literalErr
	}

	trimmed := strings.TrimRight(source, "/")
	dir, pattern := path.Split(trimmed)
	slash := source[len(trimmed):]
	dirs := []string{""}
	if dir != "" {
		var err error
		if dirs, err = expandPattern(dir); err != nil {
			return nil, err
		}
	}

	var found []string
	noMatchErr := literalErr
	for _, dir := range dirs {
		names, err := matchingNames(dir, pattern)
		if errors.Is(err, fs.ErrPermission) {
			noMatchErr = err
		}
		for _, name := range names {
			if slash == "" || isFolder(dir+name) {
				found = append(found, dir+name+slash)
			}
		}
	}

	if len(found) == 0 {
		return nil, noMatchErr
	}
	return found, nil
}

// matchingNames lists the names in dir that match pattern. dir is empty or ends with a slash.
func matchingNames(dir, pattern string) (names []string, _ error) {
	if _, err := os.Lstat(dir + pattern); err == nil {
		return []string{pattern}, nil
	} else if !isPattern(pattern) {
		return nil, err
	}

	err := eachName(namedFolder(dir), func(name string) bool {
		if matchesPattern(pattern, name) {
			names = append(names, name)
		}
		return true
	})
	slices.Sort(names)
	return names, err
}

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// requestedNames holds the top-level names and patterns that a receiver accepts.
type requestedNames struct {
	names    map[string]bool
	patterns []string
}

func newRequested(names []string) requestedNames {
	r := requestedNames{names: make(map[string]bool, len(names))}
	for _, name := range names {
		r.names[name] = true
		if isPattern(name) {
			r.patterns = append(r.patterns, name)
		}
	}
	return r
}

func (r requestedNames) allowsName(name string) bool {
	return r.names[name] || slices.ContainsFunc(r.patterns, func(p string) bool { return matchesPattern(p, name) })
}
