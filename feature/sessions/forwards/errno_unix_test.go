//go:build unix

package forwards

import "syscall"

const errReset = syscall.ECONNRESET
