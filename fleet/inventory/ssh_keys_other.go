//go:build !linux

package inventory

import (
	"os"
	"path/filepath"
)

// openUsersFile opens a path that a user controls, such as HOME/.ssh/authorized_keys. It follows no
// link that leads out of the folder two levels up, which is HOME in this example.
func openUsersFile(path string) (*os.File, error) {
	folder := filepath.Dir(path)
	return os.OpenInRoot(filepath.Dir(folder), filepath.Join(filepath.Base(folder), filepath.Base(path)))
}
