package patch

import (
	"regexp"
	"strings"
)

// namedPaths finds the paths in the arguments of a Windows program. A path may begin with a drive,
// a share, the root of the current drive, or "..".
//
// Each program has its own rules for where a path ends. So namedPaths returns a list of candidates
// for each path, one for every possible end, from the shortest to the longest.
func namedPaths(args string) (paths [][]string) {
	// The pattern's first alternative skips the scheme of a URL. Its three groups match the start
	// of a path: a share after a prefix such as "file:", a drive, and a backslash or ".." at the
	// start of a word.
	pathStart := regexp.MustCompile(`\w\w+://|\w\w+:(\\\\\w)|([A-Za-z]:[\\/])|(?:^|[\s"'=,:])(\\\\?\w|\.\.[\\/])`)
	for _, match := range pathStart.FindAllStringSubmatchIndex(args, -1) {
		// At most one group has matched, and the others have the position -1.
		start := max(match[2], match[4], match[6])
		if start < 0 { // the scheme of a URL
			continue
		}

		// A path ends at the next option at the latest.
		path, _, _ := strings.Cut(args[start:], " /")
		if end := strings.IndexAny(path[2:], `"<>|*?:`); end >= 0 { // no file name contains these
			path = path[:2+end]
		}

		var candidates []string
		for end, r := range path {
			if strings.ContainsRune(" \t,;&')", r) {
				candidates = append(candidates, path[:end])
			}
		}
		paths = append(paths, append(candidates, path))
	}
	return paths
}
