//go:build unix

package sshconfig

import (
	"os"
	"syscall"
)

// rootInOthersHome reports whether root runs with another user's home folder, as
// under sudo -E. That user could not read the files that root writes there.
func rootInOthersHome(home string) bool {
	info, err := os.Stat(home)
	if err != nil || os.Geteuid() != 0 {
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stat.Uid != 0
}
