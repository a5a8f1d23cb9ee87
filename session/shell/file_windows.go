package shell

import (
	"os"
	"unsafe"

	"golang.org/x/sys/windows"
)

// readNow and writeNow are non-blocking shortcuts on Unix, and do nothing here. A Windows pipe
// returns all its data in one read, and has no non-blocking write.
func readNow(*os.File, []byte) int  { return 0 }
func writeNow(*os.File, []byte) int { return 0 }

// isReadable reports whether the pipe f has data that can be read without waiting.
func isReadable(f *os.File) bool {
	raw, err := f.SyscallConn()
	if err != nil {
		return false
	}

	var waiting uint32
	peek := windows.NewLazySystemDLL("kernel32.dll").NewProc("PeekNamedPipe")
	_ = raw.Control(func(pipe uintptr) { _, _, _ = peek.Call(pipe, 0, 0, 0, uintptr(unsafe.Pointer(&waiting)), 0) })
	return waiting > 0
}
