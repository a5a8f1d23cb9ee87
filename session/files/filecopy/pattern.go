package filecopy

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
)

// contents is the top-level name of a source that has none of its own, such as
// "dir/." or "/". Its entries go straight into the target.
const contents = "."

// topName is the name that a source, or what a pattern matches, arrives under.
func topName(source string) string {
	name := path.Base(source)
	if name == ".." || name == "/" {
		return contents
	}
	return name
}

func isPattern(s string) bool { return strings.ContainsAny(s, `*?[\`) }

// matches follows the shell: only a pattern that starts with a dot matches a name
// that does.
func matches(pattern, name string) bool {
	if name == contents || strings.HasPrefix(name, ".") && !strings.HasPrefix(pattern, ".") {
		return false
	}
	ok, _ := path.Match(strings.ReplaceAll(pattern, "[!", "[^"), name) // a malformed pattern matches nothing
	return ok
}

// expand lists the paths that a source stands for. In every element, a name that
// exists wins over its reading as a pattern.
func expand(source string) ([]string, error) {
	_, literal := os.Lstat(source)
	if literal == nil || !isPattern(source) {
		return []string{source}, literal
	}
	trimmed := strings.TrimRight(source, "/")
	dir, pattern := path.Split(trimmed)
	slash := source[len(trimmed):]
	dirs := []string{""}
	if dir != "" {
		var err error
		if dirs, err = expand(dir); err != nil {
			return nil, err
		}
	}
	var found []string
	why := literal
	for _, dir := range dirs {
		names, err := matching(dir, pattern)
		if errors.Is(err, fs.ErrPermission) {
			why = err
		}
		for _, name := range names {
			if slash == "" || isFolder(dir+name) {
				found = append(found, dir+name+slash)
			}
		}
	}
	if len(found) == 0 {
		return nil, why
	}
	return found, nil
}

// matching lists the names in dir, which is empty or ends with a slash.
func matching(dir, pattern string) (names []string, _ error) {
	if _, err := os.Lstat(dir + pattern); err == nil {
		return []string{pattern}, nil
	} else if !isPattern(pattern) {
		return nil, err
	}
	err := eachName(namedFolder(dir), func(name string) bool {
		if matches(pattern, name) {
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

// requested are the top-level names that a receiver accepts.
type requested struct {
	names    map[string]bool
	patterns []string
}

func newRequested(names []string) requested {
	r := requested{names: make(map[string]bool, len(names))}
	for _, name := range names {
		r.names[name] = true
		if isPattern(name) {
			r.patterns = append(r.patterns, name)
		}
	}
	return r
}

func (r requested) has(name string) bool {
	return r.names[name] || slices.ContainsFunc(r.patterns, func(p string) bool { return matches(p, name) })
}
