//go:build !linux

package filecopy

import "os"

// createWhole, the fast path for small files, always declines here: it needs Linux's O_TMPFILE.
func createWhole(*os.File, string, []byte, attributes) bool { return false }
