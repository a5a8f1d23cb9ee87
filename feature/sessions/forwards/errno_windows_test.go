package forwards

import "syscall"

const errReset = syscall.WSAECONNRESET
