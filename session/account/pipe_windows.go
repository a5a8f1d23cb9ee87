package account

import (
	"crypto/rand"
	"os"

	"golang.org/x/sys/windows"
)

const pipeBuffer = 256 << 10

// InputPipe makes a pipe that a child reads. Windows only.
//
// Unlike with os.Pipe, the parent's end is overlapped, so it supports deadlines and Close
// interrupts a blocked call. The child's end is an ordinary handle, as programs expect.
func InputPipe() (parentEnd, childEnd *os.File, err error) {
	return newChildPipe(windows.PIPE_ACCESS_OUTBOUND, windows.GENERIC_READ|windows.FILE_WRITE_ATTRIBUTES)
}

// OutputPipe is like InputPipe, but makes a pipe that the child writes.
func OutputPipe() (parentEnd, childEnd *os.File, err error) {
	return newChildPipe(windows.PIPE_ACCESS_INBOUND, windows.GENERIC_WRITE|windows.FILE_READ_ATTRIBUTES)
}

// newChildPipe uses a named pipe, because anonymous pipes cannot be overlapped. The pipe has only
// one instance, so one of the two calls fails if another process has created it or connected first.
func newChildPipe(direction, childAccess uint32) (parentEnd, childEnd *os.File, _ error) {
	name := windows.StringToUTF16Ptr(`\\.\pipe\warren-child-` + rand.Text())
	server, err := windows.CreateNamedPipe(name, direction|windows.FILE_FLAG_OVERLAPPED|windows.FILE_FLAG_FIRST_PIPE_INSTANCE,
		windows.PIPE_TYPE_BYTE|windows.PIPE_REJECT_REMOTE_CLIENTS, 1, pipeBuffer, pipeBuffer, 0, nil)
	if err != nil {
		return nil, nil, os.NewSyscallError("CreateNamedPipe", err)
	}

	client, err := windows.CreateFile(name, childAccess, 0, nil, windows.OPEN_EXISTING, 0, 0)
	if err != nil {
		_ = windows.CloseHandle(server)
		return nil, nil, os.NewSyscallError("CreateFile", err)
	}
	return os.NewFile(uintptr(server), "pipe"), os.NewFile(uintptr(client), "pipe"), nil
}
