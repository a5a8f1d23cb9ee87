package restic

import (
	"path/filepath"
	"runtime"
	"strings"
)

// LiteralPattern escapes the wildcards in a path, and returns a restic pattern that matches it
// literally.
func LiteralPattern(path string) string {
	if runtime.GOOS != "windows" {
		path = strings.ReplaceAll(path, `\`, `\\`)
	}
	return strings.NewReplacer("*", "[*]", "?", "[?]", "[", "[[]").Replace(path)
}

// IsExcluded reports whether restic's exclude patterns match an absolute path or a folder above it.
// The last matching pattern decides. A pattern that begins with "!" includes the path again.
func IsExcluded(path string, patterns []string) (excluded bool) {
	names := strings.Split(strings.TrimRight(filepath.ToSlash(path), "/"), "/")
	if names[0] == "" {
		names = names[1:]
	}

	for _, pattern := range patterns {
		pattern, negated := strings.CutPrefix(pattern, "!")
		pattern, anchored := strings.CutPrefix(filepath.ToSlash(filepath.Clean(pattern)), "/")
		// A pattern that begins with a slash never matches a path on a Windows drive.
		if anchored && filepath.VolumeName(path) != "" {
			continue
		}
		if !anchored {
			pattern = "**/" + pattern
		}
		if matchesPrefix(strings.Split(pattern, "/"), names) {
			excluded = !negated
		}
	}
	return excluded
}

// matchesPrefix reports whether a pattern matches the beginning of a path. parts and names are the
// pattern and the path, split at slashes.
func matchesPrefix(parts, names []string) bool {
	switch {
	case len(parts) == 0:
		return true
	case parts[0] == "**":
		return matchesPrefix(parts[1:], names) || (len(names) > 0 && matchesPrefix(parts, names[1:]))
	case len(names) == 0:
		return false
	}

	matches, _ := filepath.Match(parts[0], names[0]) // restic refuses a malformed pattern
	return matches && matchesPrefix(parts[1:], names[1:])
}
