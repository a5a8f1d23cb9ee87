//go:build linux || darwin

package files

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"

	"warren/session/files/filecopy"
	"warren/session/files/sftpserver"
)

// socketBuffer lets several blocks wait between the node and a helper.
const socketBuffer = 1 << 20

// RunHelper is main for the process that a Kind starts; otherwise ours is false.
func RunHelper(args []string) (code int, ours bool) {
	if len(args) != 3 || args[1] != helperWord {
		return 0, false
	}
	summary, err := serve(args[2])
	if _, hungUp := errors.AsType[*net.OpError](err); err != nil && !hungUp {
		fmt.Fprint(os.Stderr, err)
		return 1, true
	}
	fmt.Fprint(os.Stdout, summary)
	return 0, true
}

func serve(protocol string) (summary string, _ error) {
	conn, err := net.FileConn(os.Stdin)
	if err != nil {
		return "", errors.New("standard input is not a socket")
	}
	if protocol == protocolCopy {
		return filecopy.Serve(context.Background(), conn)
	}
	home, err := os.Getwd()
	if err != nil {
		return "", err
	}
	totals, err := sftpserver.Serve(conn, home)
	return fmt.Sprintf("SFTP ended; files opened: %d, bytes: %d", totals.Files, totals.Bytes), err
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
	ours, theirs := os.NewFile(uintptr(fds[0]), "helper"), os.NewFile(uintptr(fds[1]), "node")
	defer ours.Close()
	conn, err := net.FileConn(ours)
	if err != nil {
		theirs.Close()
		return nil, nil, err
	}
	return conn, theirs, nil
}
