package sshproxy

import (
	"io"
	"net"
)

// Stdio turns a process's standard input and output into a connection. Close ends the connection at
// once, even though a read of in cannot be interrupted.
func Stdio(in io.Reader, out io.Writer) net.Conn {
	connEnd, inputEnd := net.Pipe()
	go func() { // ends with in, or with the process
		_, _ = io.Copy(inputEnd, in)
		_ = inputEnd.Close()
	}()
	return stdioConn{connEnd, out}
}

// stdioConn reads from the embedded pipe, and writes to out.
type stdioConn struct {
	net.Conn
	out io.Writer
}

func (s stdioConn) Write(p []byte) (int, error) { return s.out.Write(p) }
