//go:build !windows

package agent

import (
	"context"
	"io/fs"
	"path/filepath"
)

// systemExcludes returns the patterns of files that no backup can read. Only Windows has such
// files.
func systemExcludes() []string { return nil }

// isOnlineOnly reports whether a file exists only in a cloud. Such files are recognised only on
// Windows.
func isOnlineOnly(fs.FileInfo) bool { return false }

func (r *restore) listDestinations(context.Context) ([]destination, error) {
	return []destination{r.permitDestination()}, nil
}

func realPath(path string) (string, error) { return filepath.EvalSymlinks(path) }
