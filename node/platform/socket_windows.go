package platform

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"

	"golang.org/x/sys/windows"

	"warren/node/fault"
	"warren/session/namedpipe"
)

func (Dir) spareSockets() []string { return nil }

// pipeNames are the pipes that stand for a socket's path. Windows lets only
// administrators make the first; the second is for the node of another user, and empty
// for the system's folder.
func pipeNames(socket string) (protected, common string) {
	const pipes, administrators = `\\.\pipe\`, `\\.\pipe\ProtectedPrefix\Administrators\`
	d := Dir(filepath.Dir(socket))
	if d.System() {
		return administrators + filepath.Base(socket), ""
	}
	sum := sha256.Sum256([]byte(strings.ToLower(filepath.Join(d.resolved(), filepath.Base(socket)))))
	name := fmt.Sprintf("warren-%x", sum[:12])
	return administrators + name, pipes + name
}

// ListenSocket listens on the named pipe that stands for path. Every local user may
// connect, and nobody over the network; who may do what is decided by the token of each
// connection (PeerUID). Where the pipe exists, the error is a conflict. The caller
// holds the folder's Lock.
func ListenSocket(_ context.Context, path string) (net.Listener, error) {
	if answers(path) { // under either name
		return nil, fault.New(fault.Conflict, "a warren node is already answering on %s", path).Try("warren down").Because("running")
	}
	name, common := pipeNames(path)
	owner := "BA"
	if !elevated() && common != "" {
		own, err := ownSID()
		if err != nil {
			return nil, err
		}
		name, owner = common, own.String()
	}
	sd, err := windows.SecurityDescriptorFromString(fmt.Sprintf("O:%sD:P(A;;FA;;;%[1]s)(A;;FA;;;SY)(A;;%#x;;;AU)", owner, namedpipe.ClientRights))
	if err != nil {
		return nil, fmt.Errorf("access list of pipe %s: %w", name, err)
	}
	l, err := namedpipe.Listen(name, sd)
	switch {
	case err == nil:
		return l, nil
	case !errors.Is(err, windows.ERROR_ACCESS_DENIED) && !errors.Is(err, windows.ERROR_PIPE_BUSY):
		return nil, explain(err, "listen on pipe", name)
	}
	return nil, fault.New(fault.Conflict, "another program has the pipe %s", name).Try("end it, or another --state DIR")
}

func dial(ctx context.Context, socket string) (net.Conn, error) {
	protected, common := pipeNames(socket)
	conn, err := dialPipe(ctx, protected, trusted)
	if !errors.Is(err, windows.ERROR_FILE_NOT_FOUND) || common == "" {
		return conn, err
	}
	return dialPipe(ctx, common, func(server *windows.SID) bool {
		folder, err := inspect(Dir(filepath.Dir(socket)).resolved())
		return trusted(server) || err == nil && folder.owner.Equals(server)
	})
}

// dialPipe leaves a pipe whose owner is not rightful.
func dialPipe(ctx context.Context, name string, rightful func(owner *windows.SID) bool) (net.Conn, error) {
	conn, err := namedpipe.Dial(ctx, name, func(owner *windows.SID) error {
		switch {
		case owner == nil:
			return fmt.Errorf("pipe %s is served by nobody, %w", name, errImpostor)
		case !rightful(owner):
			return fmt.Errorf("pipe %s is served by %s, %w", name, accountName(owner), errImpostor)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return conn, nil
}
