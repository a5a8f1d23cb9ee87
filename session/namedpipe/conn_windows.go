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

// Conn is one end of a pipe. Package os gives an overlapped handle deadlines; the
// errors are made those of a connection, by which net/http tells a timeout.
type Conn struct{ *os.File }

func newConn(h windows.Handle, name string) Conn {
	return Conn{os.NewFile(uintptr(h), name)}
}

// LocalAddr implements net.Conn.
func (c Conn) LocalAddr() net.Addr { return addr(c.Name()) }

// RemoteAddr implements net.Conn.
func (c Conn) RemoteAddr() net.Addr { return addr(c.Name()) }

func (c Conn) Read(b []byte) (int, error) {
	n, err := c.File.Read(b)
	if errors.Is(err, io.EOF) || errors.Is(err, windows.ERROR_PIPE_NOT_CONNECTED) {
		return n, io.EOF
	}
	return n, c.failure("read", err)
}

func (c Conn) Write(b []byte) (int, error) {
	if len(b) == 0 { // the other end would take it for the end
		return 0, nil
	}
	n, err := c.File.Write(b)
	return n, c.failure("write", err)
}

func (c Conn) failure(op string, err error) error {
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

type addr string

func (addr) Network() string  { return "pipe" }
func (a addr) String() string { return string(a) }

// ClientRights are reading and writing. GENERIC_WRITE would include
// FILE_CREATE_PIPE_INSTANCE, with which a client could serve the next one.
const ClientRights = windows.FILE_GENERIC_READ | windows.FILE_WRITE_DATA

// Dial connects, and returns the error of check if that does not accept the pipe's
// owner, who may be nil. The server learns who this is, but cannot act as this user.
func Dial(ctx context.Context, name string, check func(owner *windows.SID) error) (Conn, error) {
	h, err := open(ctx, name)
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

// open waits while the server is between two instances.
func open(ctx context.Context, name string) (windows.Handle, error) {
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
