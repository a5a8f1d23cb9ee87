//go:build unix

package platform

import (
	"io/fs"
	"os"
)

// createTemp makes a file that only this user can read until its mode is set.
func createTemp(dir string, _ fs.FileMode) (*os.File, error) { return os.CreateTemp(dir, tempPattern) }

// CreateSecret makes a new file that only this user can read.
func CreateSecret(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, KeyMode)
}
