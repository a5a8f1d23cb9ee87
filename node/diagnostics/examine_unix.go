//go:build unix

package diagnostics

import "os"

// checkTerminals checks that a pseudo-terminal can be opened for shell sessions.
func checkTerminals() Finding {
	f, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		return problemFinding("terminals", "mount devpts on /dev/pts", "no terminal can be opened: %v", err)
	}
	_ = f.Close()
	return okFinding("terminals", "/dev/ptmx can be opened")
}
