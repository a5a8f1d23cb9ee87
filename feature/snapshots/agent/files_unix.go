//go:build !windows

package agent

import (
	"context"
	"io/fs"
	"path/filepath"
)

// systemExcludes are the patterns of files that no backup can read.
func systemExcludes() []string { return nil }

func isOnlineOnly(fs.FileInfo) bool { return false }

func (r *restore) destinations(context.Context) ([]destination, error) {
	return []destination{r.namedDestination()}, nil
}

func realPath(path string) (string, error) { return filepath.EvalSymlinks(path) }
