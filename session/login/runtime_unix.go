//go:build unix

package login

import (
	"os"
	"path/filepath"
	"strconv"
	"syscall"
)

// Runtime sets the variables for the user's runtime folder and session bus, if these exist.
// systemctl --user needs them, and pam_systemd normally sets them.
func (v Variables) Runtime(uid uint32) {
	folder := filepath.Join("/run/user", strconv.FormatUint(uint64(uid), 10))
	info, err := os.Lstat(folder)
	if err != nil || !info.IsDir() {
		return
	}
	if owner, ok := info.Sys().(*syscall.Stat_t); !ok || owner.Uid != uid {
		return
	}

	v.Set("XDG_RUNTIME_DIR=" + folder)
	bus := filepath.Join(folder, "bus")
	if info, err := os.Lstat(bus); err == nil && info.Mode()&os.ModeSocket != 0 {
		v.Set("DBUS_SESSION_BUS_ADDRESS=unix:path=" + bus)
	}
}
