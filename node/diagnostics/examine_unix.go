//go:build unix

package diagnostics

import "os"

func terminals() Finding {
	f, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		return wrong("terminals", "mount devpts on /dev/pts", "no terminal can be opened: %v", err)
	}
	_ = f.Close()
	return good("terminals", "/dev/ptmx can be opened")
}
