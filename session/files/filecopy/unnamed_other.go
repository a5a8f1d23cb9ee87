//go:build !linux

package filecopy

import "os"

// createWhole needs Linux's O_TMPFILE.
func createWhole(*os.File, string, []byte, attributes) bool { return false }
