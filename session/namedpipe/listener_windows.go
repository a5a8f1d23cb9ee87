package namedpipe

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Listener serves a named pipe. It always holds an instance, so that the name is
// never free for another program to take.
type Listener struct {
	name    string
	access  *windows.SecurityAttributes
	closing windows.Handle // an event that Close sets
	close   func()

	mu      sync.Mutex     // held while Accept waits; guards the following
	next    windows.Handle // the instance that the next client gets; 0 once closed
	pending windows.Overlapped
}

// Listen creates the pipe. It fails with ERROR_ACCESS_DENIED if the pipe already exists.
func Listen(name string, sd *windows.SECURITY_DESCRIPTOR) (_ *Listener, err error) {
	l := &Listener{name: name, access: &windows.SecurityAttributes{SecurityDescriptor: sd}}
	l.access.Length = uint32(unsafe.Sizeof(*l.access))

	l.close = sync.OnceFunc(func() {
		_ = windows.SetEvent(l.closing)
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, h := range []windows.Handle{l.next, l.pending.HEvent, l.closing} {
			if h != 0 {
				_ = windows.CloseHandle(h)
			}
		}
		l.next = 0
	})

	if l.closing, err = windows.CreateEvent(nil, 1, 0, nil); err == nil {
		l.pending.HEvent, err = windows.CreateEvent(nil, 1, 0, nil)
	}
	if err == nil {
		l.next, err = l.createInstance(windows.FILE_FLAG_FIRST_PIPE_INSTANCE)
	}
	if err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

func (l *Listener) createInstance(flags uint32) (windows.Handle, error) {
	name, err := windows.UTF16PtrFromString(l.name)
	if err != nil {
		return 0, err
	}

	const buffer = 256 << 10 // a quota, not an allocation
	h, err := windows.CreateNamedPipe(name, flags|windows.PIPE_ACCESS_DUPLEX|windows.FILE_FLAG_OVERLAPPED,
		windows.PIPE_TYPE_BYTE|windows.PIPE_REJECT_REMOTE_CLIENTS, windows.PIPE_UNLIMITED_INSTANCES, buffer, buffer, 0, l.access)
	if err != nil {
		return 0, err
	}
	return h, nil
}

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) { return l.acceptClient(windows.INFINITE) }

// AcceptWithin is like Accept, but returns os.ErrDeadlineExceeded if no client connects within d.
func (l *Listener) AcceptWithin(d time.Duration) (net.Conn, error) {
	return l.acceptClient(uint32(d.Milliseconds()))
}

func (l *Listener) acceptClient(milliseconds uint32) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for l.next != 0 {
		err := l.waitForClient(milliseconds)
		if errors.Is(err, net.ErrClosed) {
			break
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil, err
		}

		var next windows.Handle
		if err == nil {
			next, err = l.createInstance(0)
		}
		if err == nil {
			conn := newConn(l.next, l.name)
			l.next = next
			return conn, nil
		}

		// The client has already gone, or no further instance could be created. Reuse this instance
		// for the next client.
		if derr := windows.DisconnectNamedPipe(l.next); derr != nil {
			return nil, fmt.Errorf("accept on pipe %s: %w", l.name, errors.Join(err, derr))
		}
	}
	return nil, &net.OpError{Op: "accept", Net: "pipe", Addr: l.Addr(), Err: net.ErrClosed}
}

// waitForClient waits for a client of the next instance.
func (l *Listener) waitForClient(milliseconds uint32) error {
	l.pending = windows.Overlapped{HEvent: l.pending.HEvent}
	err := windows.ConnectNamedPipe(l.next, &l.pending)
	if errors.Is(err, windows.ERROR_PIPE_CONNECTED) {
		return nil
	}
	if !errors.Is(err, windows.ERROR_IO_PENDING) {
		return err
	}

	which, err := windows.WaitForMultipleObjects([]windows.Handle{l.closing, l.pending.HEvent}, false, milliseconds)
	closed := err != nil || which == windows.WAIT_OBJECT_0
	timedOut := which == uint32(windows.WAIT_TIMEOUT)
	if closed || timedOut {
		_ = windows.CancelIoEx(l.next, &l.pending)
	}

	err = windows.GetOverlappedResult(l.next, &l.pending, new(uint32), true)
	switch {
	case closed:
		return net.ErrClosed
	case timedOut && errors.Is(err, windows.ERROR_OPERATION_ABORTED): // otherwise a client connected just in time
		return os.ErrDeadlineExceeded
	}
	return err
}

// Close implements net.Listener.
func (l *Listener) Close() error {
	l.close()
	return nil
}

// Addr implements net.Listener.
func (l *Listener) Addr() net.Addr { return pipeAddr(l.name) }
