//go:build !linux

package inventory

import (
	"os"
	"path/filepath"
)

// openUsersFile opens a file in a folder such as .ssh, and follows no link out of the folder
// above that.
func openUsersFile(path string) (*os.File, error) {
	folder := filepath.Dir(path)
	return os.OpenInRoot(filepath.Dir(folder), filepath.Join(filepath.Base(folder), filepath.Base(path)))
}
