package main

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// endWithTest lets the kernel end a process whose test was killed.
//
// The process also gets a session, and so a scheduling group, of its own. A node reads
// its inventory with programs at the lowest priority, which would otherwise wait for
// minutes behind the other tests of a busy machine.
func endWithTest(a *syscall.SysProcAttr) { a.Pdeathsig, a.Setsid = syscall.SIGKILL, true }

const getTermios = unix.TCGETS
