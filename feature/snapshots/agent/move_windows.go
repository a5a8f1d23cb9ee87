package agent

import (
	"context"
	"io/fs"

	"warren/internal/disk"
)

// isTrustedLink is always false on Windows, where any user can make a junction.
func isTrustedLink(fs.FileInfo) bool { return false }

func move(_ context.Context, from, to string) error { return disk.Rename(from, to) }
