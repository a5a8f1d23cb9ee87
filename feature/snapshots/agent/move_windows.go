package agent

import (
	"context"
	"io/fs"

	"warren/internal/disk"
)

// trustedLink is none, since any user can make a junction.
func trustedLink(fs.FileInfo) bool { return false }

func move(_ context.Context, from, to string) error { return disk.Rename(from, to) }
