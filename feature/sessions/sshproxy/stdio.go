package sshproxy

import (
	"io"
	"net"
)

// Stdio makes a connection of a process's standard input and output. Close ends
// the connection at once, although a read of in cannot be interrupted.
func Stdio(in io.Reader, out io.Writer) net.Conn {
	near, far := net.Pipe()
	go func() { // ends with in, or with the process
		_, _ = io.Copy(far, in)
		_ = far.Close()
	}()
	return stdio{near, out}
}

type stdio struct {
	net.Conn
	out io.Writer
}

func (s stdio) Write(p []byte) (int, error) { return s.out.Write(p) }
