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

func trustedLink(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && (stat.Uid == 0 || int(stat.Uid) == os.Geteuid())
}

// move renames. To another file system it has mv copy first, which keeps owners, modes and holes.
func move(ctx context.Context, from, to string) error {
	// Except for root, only a folder that is writable can be renamed.
	if info, err := os.Lstat(from); err == nil && info.IsDir() && info.Mode()&0o200 == 0 && os.Chmod(from, info.Mode()|0o200) == nil {
		defer func() { _ = os.Chmod(to, info.Mode()) }() // it is not there after a failure
	}
	if err := os.Rename(from, to); !errors.Is(err, syscall.EXDEV) {
		return err
	}
	near, err := os.MkdirTemp(filepath.Dir(to), stagePrefix)
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(near) }() // it is empty, unless mv has failed
	if said, err := restic.Command(ctx, "mv", "--", from, near).CombinedOutput(); err != nil {
		return fmt.Errorf("%.300s (%w)", said, err)
	}
	return os.Rename(filepath.Join(near, filepath.Base(from)), to)
}
