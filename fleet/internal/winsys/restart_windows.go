package winsys

import (
	"os"
	"path/filepath"
	"strconv"
)

// restartFile has the ID of the boot during which an installer has asked for a restart.
const restartFile = "restart"

// MarkRestart notes in a folder that an installer needs a restart, of which Windows keeps no sure sign.
func MarkRestart(folder string) error {
	boot, err := LastBoot()
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(folder, restartFile), strconv.AppendUint(nil, boot.ID, 16), 0o600)
}

// AwaitsRestart reports whether MarkRestart has been called since the last boot.
func AwaitsRestart(folder string) bool {
	marked, _ := os.ReadFile(filepath.Join(folder, restartFile)) // most machines have none
	boot, err := LastBoot()
	return err == nil && string(marked) == strconv.FormatUint(boot.ID, 16)
}
