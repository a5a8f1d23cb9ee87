package files

import (
	"errors"
	"io"
	"net"
	"os"

	"golang.org/x/sys/windows"

	"warren/session/account"
)

// pipeConn connects the node and the file helper with one pipe for each direction, so that each
// direction can be closed separately.
type pipeConn struct{ in, out *os.File }

func (p pipeConn) Read(b []byte) (int, error) {
	n, err := p.in.Read(b)
	return n, asNetError(err)
}

func (p pipeConn) Write(b []byte) (int, error) {
	n, err := p.out.Write(b)
	return n, asNetError(err)
}

func (p pipeConn) CloseWrite() error { return p.out.Close() }
func (p pipeConn) Close() error      { return errors.Join(p.out.Close(), p.in.Close()) }

// asNetError wraps a pipe's error like a socket's, so that it can be told from the errors of files.
func asNetError(err error) error {
	if err == nil || errors.Is(err, io.EOF) {
		return err
	}
	return &net.OpError{Op: "use", Net: "pipe", Err: err}
}

// connectToNode returns the helper's connection to the node: its standard input and output.
func connectToNode() (io.ReadWriteCloser, error) {
	// Without this, looking at an empty drive opens a dialog on the user's desktop.
	windows.SetErrorMode(windows.SEM_FAILCRITICALERRORS | windows.SEM_NOOPENFILEERRORBOX | windows.SEM_NOGPFAULTERRORBOX)
	return pipeConn{os.Stdin, os.Stdout}, nil
}

// launchHelper starts a helper as user, and returns the node's connection to it. The helper prints
// to output.
func launchHelper(user account.Account, c account.Command, output *os.File) (_ *os.Process, _ io.ReadWriteCloser, err error) {
	if c.Env, err = user.Environment(); err != nil {
		return nil, nil, err
	}

	var conn pipeConn
	var stdin, stdout *os.File
	var process *os.Process
	if conn.out, stdin, err = account.InputPipe(); err == nil {
		conn.in, stdout, err = account.OutputPipe()
	}
	if err == nil {
		c.Files = []*os.File{stdin, stdout, output}
		process, err = user.StartWith(c, account.Options{Flags: windows.DETACHED_PROCESS})
	}

	_ = stdin.Close() // closing a nil file does nothing
	_ = stdout.Close()
	if err != nil {
		conn.Close()
		return nil, nil, err
	}
	return process, conn, nil
}
