//go:build unix && !linux

package shell

import "os"

// scanSession cannot inspect an exited command's remaining processes on this system. It assumes
// that any process that keeps the output open belongs to the command.
func scanSession(int, *os.File) (mayWrite bool, cpuTime uint64) { return true, 0 }
