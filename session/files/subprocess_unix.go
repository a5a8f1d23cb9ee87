//go:build linux || darwin

package files

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"

	"warren/session/account"
)

// socketBuffer lets several blocks wait between the node and a helper.
const socketBuffer = 1 << 20

// connectToNode returns the helper's connection to the node, which is its standard input.
func connectToNode() (io.ReadWriteCloser, error) {
	conn, err := net.FileConn(os.Stdin)
	if err != nil {
		return nil, errors.New("standard input is not a socket")
	}
	return conn, nil
}

// launchHelper starts a helper as user, and returns the node's connection to it. The helper prints
// to output.
func launchHelper(user account.Account, c account.Command, output *os.File) (*os.Process, io.ReadWriteCloser, error) {
	conn, socket, err := socketPair()
	if err != nil {
		return nil, nil, err
	}
	defer socket.Close()

	c.Files = []*os.File{socket, output, output}
	c.Env = []string{"PATH=/usr/bin:/bin"} // for getent, which resolves ~name for directory users
	c.Env = append(c.Env, homeVariable+"="+user.Home)
	process, err := user.StartOutsideHome(c)
	if err != nil {
		conn.Close()
		return nil, nil, err
	}
	return process, conn, nil
}

// socketPair returns the node's end and the helper's.
func socketPair() (net.Conn, *os.File, error) {
	syscall.ForkLock.RLock()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		syscall.ForkLock.RUnlock()
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	for _, fd := range fds {
		syscall.CloseOnExec(fd)
		_ = syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_SNDBUF, socketBuffer) // only speed depends on it
	}
	syscall.ForkLock.RUnlock()

	ours := os.NewFile(uintptr(fds[0]), "helper")
	theirs := os.NewFile(uintptr(fds[1]), "node")
	defer ours.Close()
	conn, err := net.FileConn(ours)
	if err != nil {
		theirs.Close()
		return nil, nil, err
	}
	return conn, theirs, nil
}
