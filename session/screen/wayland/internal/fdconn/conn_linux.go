package fdconn

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// maxFiles limits both the files of one read, as Linux itself does, and the files in the queue.
	maxFiles     = 253
	writeTimeout = 5 * time.Second
)

// Conn is a Unix socket connection that carries open files along with its bytes. One goroutine
// reads, and any may write.
type Conn struct {
	raw   *net.UnixConn
	in    *bufio.Reader
	queue *fileQueue
}

// Dial connects to the socket at path.
func Dial(ctx context.Context, path string) (*Conn, error) {
	raw, err := (&net.Dialer{}).DialContext(ctx, "unix", path)
	if err != nil {
		return nil, err
	}

	queue := &fileQueue{raw: raw.(*net.UnixConn), control: make([]byte, unix.CmsgSpace(4*maxFiles))}
	return &Conn{raw: queue.raw, in: bufio.NewReader(queue), queue: queue}, nil
}

// Next reads exactly n bytes.
func (c *Conn) Next(n int) ([]byte, error) {
	b := make([]byte, n)
	_, err := io.ReadFull(c.in, b)
	return b, err
}

// File removes and returns the oldest file that has arrived. Its reads and writes obey deadlines.
func (c *Conn) File() (*os.File, error) {
	if len(c.queue.files) == 0 {
		return nil, errors.New("a message came without its file")
	}

	f := c.queue.files[0]
	c.queue.files = c.queue.files[1:]
	return f, nil
}

// Write sends a message and its files, which the caller still has to close.
func (c *Conn) Write(message []byte, files ...*os.File) error {
	var control []byte
	if len(files) > 0 {
		fds := make([]int, len(files))
		for i, f := range files {
			fds[i] = int(f.Fd())
		}
		control = unix.UnixRights(fds...)
	}

	if err := c.raw.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return err
	}
	n, _, err := c.raw.WriteMsgUnix(message, control, nil)
	if err == nil && n < len(message) {
		_, err = c.raw.Write(message[n:])
	}
	return err
}

// Peer returns the credentials of the process that listens at the socket.
func (c *Conn) Peer() (peer *unix.Ucred, err error) {
	raw, err := c.raw.SyscallConn()
	if err != nil {
		return nil, err
	}
	controlErr := raw.Control(func(fd uintptr) { peer, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	return peer, errors.Join(controlErr, err)
}

// Close ends the connection. The garbage collector closes files that were never taken.
func (c *Conn) Close() error { return c.raw.Close() }

// fileQueue reads a socket's bytes, and keeps the files that come with them.
type fileQueue struct {
	raw     *net.UnixConn
	control []byte
	files   []*os.File
}

func (q *fileQueue) Read(b []byte) (int, error) {
	n, controlBytes, _, _, err := q.raw.ReadMsgUnix(b, q.control)
	if err != nil {
		return 0, err
	}

	messages, err := unix.ParseSocketControlMessage(q.control[:controlBytes])
	if err != nil {
		return 0, err
	}
	for _, m := range messages {
		fds, err := unix.ParseUnixRights(&m)
		if err != nil {
			return 0, err
		}
		for _, fd := range fds {
			q.files = append(q.files, Adopt(fd))
		}
	}

	if len(q.files) > maxFiles {
		return 0, errors.New("too many files came without a message")
	}
	return n, nil
}

// Adopt takes over a descriptor from another process, so that its reads and writes obey deadlines.
func Adopt(fd int) *os.File {
	_ = unix.SetNonblock(fd, true) // a bad descriptor fails when it is used
	return os.NewFile(uintptr(fd), "received file")
}
