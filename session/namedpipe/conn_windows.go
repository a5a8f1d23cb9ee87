package namedpipe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"golang.org/x/sys/windows"

	"warren/internal/retry"
)

// Conn is one end of a named pipe, as a net.Conn. Package os provides deadlines for the overlapped
// handle. Errors are converted to network errors, so that net/http recognises a timeout.
type Conn struct{ *os.File }

func newConn(h windows.Handle, name string) Conn {
	return Conn{os.NewFile(uintptr(h), name)}
}

// LocalAddr implements net.Conn.
func (c Conn) LocalAddr() net.Addr { return pipeAddr(c.Name()) }

// RemoteAddr implements net.Conn.
func (c Conn) RemoteAddr() net.Addr { return pipeAddr(c.Name()) }

func (c Conn) Read(b []byte) (int, error) {
	n, err := c.File.Read(b)
	if errors.Is(err, io.EOF) || errors.Is(err, windows.ERROR_PIPE_NOT_CONNECTED) {
		return n, io.EOF
	}
	return n, c.toNetError("read", err)
}

func (c Conn) Write(b []byte) (int, error) {
	if len(b) == 0 { // the other end would take an empty write for EOF
		return 0, nil
	}
	n, err := c.File.Write(b)
	return n, c.toNetError("write", err)
}

func (c Conn) toNetError(op string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, os.ErrDeadlineExceeded):
		err = os.ErrDeadlineExceeded
	case errors.Is(err, os.ErrClosed):
		err = net.ErrClosed
	case errors.Is(err, windows.ERROR_NO_DATA), errors.Is(err, windows.ERROR_BROKEN_PIPE), errors.Is(err, windows.ERROR_PIPE_NOT_CONNECTED):
		err = io.ErrClosedPipe
	}
	return &net.OpError{Op: op, Net: "pipe", Addr: c.RemoteAddr(), Err: err}
}

type pipeAddr string

func (pipeAddr) Network() string  { return "pipe" }
func (a pipeAddr) String() string { return string(a) }

// ClientRights allow reading and writing. GENERIC_WRITE would include FILE_CREATE_PIPE_INSTANCE,
// with which a client could pose as the server for the next client.
const ClientRights = windows.FILE_GENERIC_READ | windows.FILE_WRITE_DATA

// Dial connects to a pipe, and calls check with the pipe's owner, which may be nil. An error from
// check fails the dial. The server can identify the calling user, but cannot impersonate them.
func Dial(ctx context.Context, name string, check func(owner *windows.SID) error) (Conn, error) {
	h, err := openPipe(ctx, name)
	if err != nil {
		return Conn{}, fmt.Errorf("open pipe %s: %w", name, err)
	}

	var owner *windows.SID
	sd, err := windows.GetSecurityInfo(h, windows.SE_KERNEL_OBJECT, windows.OWNER_SECURITY_INFORMATION)
	if err == nil {
		owner, _, err = sd.Owner()
	}
	if err != nil {
		err = fmt.Errorf("find the owner of pipe %s: %w", name, err)
	} else {
		err = check(owner)
	}

	if err != nil {
		_ = windows.CloseHandle(h)
		return Conn{}, err
	}
	return newConn(h, name), nil
}

// openPipe opens the client's end, and retries while the server has no free instance.
func openPipe(ctx context.Context, name string) (windows.Handle, error) {
	wide, err := windows.UTF16PtrFromString(name)
	if err != nil {
		return 0, err
	}

	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()

	const flags = windows.FILE_FLAG_OVERLAPPED | windows.SECURITY_SQOS_PRESENT | windows.SECURITY_IDENTIFICATION
	for {
		h, err := windows.CreateFile(wide, ClientRights, 0, nil, windows.OPEN_EXISTING, flags, 0)
		if !errors.Is(err, windows.ERROR_PIPE_BUSY) {
			return h, err
		}
		if !retry.Pause(ctx, 2*time.Millisecond) {
			return 0, ctx.Err()
		}
	}
}
