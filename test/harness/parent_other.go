//go:build !linux

package harness

import "syscall"

// KilledWithParent returns empty attributes, since only Linux can kill a process with its parent.
func KilledWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{} }
