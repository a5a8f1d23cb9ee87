package restic

import (
	"path/filepath"
	"runtime"
	"strings"
)

// LiteralPattern escapes a path into a restic pattern without wildcards.
func LiteralPattern(path string) string {
	if runtime.GOOS != "windows" {
		path = strings.ReplaceAll(path, `\`, `\\`)
	}
	return strings.NewReplacer("*", "[*]", "?", "[?]", "[", "[[]").Replace(path)
}

// Excluded reports whether restic's exclude patterns match an absolute path, or a folder above it. The
// last pattern that matches decides, and one that begins with ! includes the path again.
func Excluded(path string, patterns []string) (excluded bool) {
	names := strings.Split(strings.TrimRight(filepath.ToSlash(path), "/"), "/")
	if names[0] == "" {
		names = names[1:]
	}

	for _, pattern := range patterns {
		pattern, negated := strings.CutPrefix(pattern, "!")
		pattern, anchored := strings.CutPrefix(filepath.ToSlash(filepath.Clean(pattern)), "/")
		if anchored && filepath.VolumeName(path) != "" {
			continue
		}
		if !anchored {
			pattern = "**/" + pattern
		}
		if matchesBeginning(strings.Split(pattern, "/"), names) {
			excluded = !negated
		}
	}
	return excluded
}

// matchesBeginning matches the parts of a pattern with the first names of a path.
func matchesBeginning(parts, names []string) bool {
	switch {
	case len(parts) == 0:
		return true
	case parts[0] == "**":
		return matchesBeginning(parts[1:], names) || (len(names) > 0 && matchesBeginning(parts, names[1:]))
	case len(names) == 0:
		return false
	}
	matches, _ := filepath.Match(parts[0], names[0]) // restic refuses a malformed pattern
	return matches && matchesBeginning(parts[1:], names[1:])
}
