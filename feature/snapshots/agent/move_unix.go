//go:build !windows

package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"warren/feature/snapshots/restic"
)

// isTrustedLink reports whether root or this node's user owns a link.
func isTrustedLink(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && (stat.Uid == 0 || int(stat.Uid) == os.Geteuid())
}

// move renames a file or folder. Across file systems it first has mv copy it into a temporary folder
// beside its destination; mv keeps owners, modes and holes.
func move(ctx context.Context, from, to string) error {
	// Only root can move a read-only folder, so the folder is writable during the move.
	const ownerWrite = 0o200
	if info, err := os.Lstat(from); err == nil && info.IsDir() && info.Mode()&ownerWrite == 0 {
		if err := os.Chmod(from, info.Mode()|ownerWrite); err == nil {
			defer func() { _ = os.Chmod(to, info.Mode()) }() // after a failed move there is nothing to reset
		}
	}
	if err := os.Rename(from, to); !errors.Is(err, syscall.EXDEV) {
		return err
	}
	tempDir, err := os.MkdirTemp(filepath.Dir(to), stagePrefix)
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(tempDir) }() // it is empty, unless mv has failed
	if output, err := restic.Command(ctx, "mv", "--", from, tempDir).CombinedOutput(); err != nil {
		return fmt.Errorf("%.300s (%w)", output, err)
	}
	return os.Rename(filepath.Join(tempDir, filepath.Base(from)), to)
}
