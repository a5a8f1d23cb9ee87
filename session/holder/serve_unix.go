//go:build unix

package holder

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/signal"
	"syscall"
	"time"

	"warren/session/detach"
)

// RunHelper is the main function of the holder, the process that keeps terminals alive. For any
// other command line it does nothing, and isHolder is false.
func RunHelper(args []string, handle Handler) (code int, isHolder bool) {
	if len(args) != 2 || args[1] != holderArg {
		return 0, false
	}

	inherited := os.NewFile(3, "socket")
	l, _ := net.FileListener(inherited)
	listener, ok := l.(*net.UnixListener)
	if !ok {
		fmt.Fprintf(os.Stderr, "warren: %s is only for the node to run\n", holderArg)
		return 2, true
	}
	_ = inherited.Close()

	_ = detach.Self("Terminals held by warren") // if this fails, the unit's KillMode keeps the holder alive
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	defer stop()
	Serve(ctx, listener, handle)
	return 0, true
}

// Serve serves connections until ctx ends, the socket is removed, or no handler is running any
// more. It closes the listener.
func Serve(ctx context.Context, listener *net.UnixListener, handle Handler) {
	path := listener.Addr().String()
	socketFile, err := os.Stat(path)
	if err != nil {
		_ = listener.Close()
		return
	}
	acceptLoop(ctx, &unixListener{UnixListener: listener, socketFile: socketFile}, path, handle)
}

type unixListener struct {
	*net.UnixListener
	socketFile  fs.FileInfo
	hasAccepted bool
}

func (l *unixListener) acceptConn() (*Conn, error) {
	_ = l.SetDeadline(time.Now().Add(checkEvery))
	socket, err := l.AcceptUnix()
	if err != nil {
		return nil, err
	}
	l.hasAccepted = true
	return newConn(socket)
}

func (l *unixListener) awaitsNode() bool { return !l.hasAccepted }

func (l *unixListener) isReplaced(path string) bool {
	current, err := os.Stat(path)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	return !os.SameFile(current, l.socketFile)
}
