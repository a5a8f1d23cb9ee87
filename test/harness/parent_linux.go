package harness

import "syscall"

// KilledWithParent returns the attributes of a process that the kernel kills when its parent ends.
func KilledWithParent() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}
