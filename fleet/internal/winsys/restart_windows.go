package winsys

import (
	"os"
	"path/filepath"
	"strconv"
)

// restartFile holds the ID of the boot during which an installer asked for a restart.
const restartFile = "restart"

// MarkRestart records in a folder that an installer needs a restart. Windows itself keeps no
// reliable record of that.
func MarkRestart(folder string) error {
	boot, err := LastBoot()
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(folder, restartFile), strconv.AppendUint(nil, boot.ID, 16), 0o600)
}

// AwaitsRestart reports whether MarkRestart has been called since the last boot.
func AwaitsRestart(folder string) bool {
	marked, _ := os.ReadFile(filepath.Join(folder, restartFile)) // most machines have no such file
	boot, err := LastBoot()
	return err == nil && string(marked) == strconv.FormatUint(boot.ID, 16)
}
