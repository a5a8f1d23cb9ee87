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

func (Dir) fallbackSockets() []string { return nil }

// pipeNames returns the named pipes that replace the daemon's socket at a path. Only administrators
// can create the protected pipe. The common pipe is for an ordinary user's node, and is empty for
// the system-wide state folder.
func pipeNames(socket string) (protected, common string) {
	const pipes, administrators = `\\.\pipe\`, `\\.\pipe\ProtectedPrefix\Administrators\`
	d := Dir(filepath.Dir(socket))
	if d.System() {
		return administrators + filepath.Base(socket), ""
	}

	sum := sha256.Sum256([]byte(strings.ToLower(filepath.Join(d.resolvedPath(), filepath.Base(socket)))))
	name := fmt.Sprintf("warren-%x", sum[:12])
	return administrators + name, pipes + name
}

// ListenSocket listens on the named pipe for path. Every local user may connect, but nobody over
// the network; the token of each connection (PeerUID) decides what it may do. If the pipe already
// exists, the error is a fault.Conflict. The caller holds the folder's Lock.
func ListenSocket(_ context.Context, path string) (net.Listener, error) {
	if isListening(path) { // under either name
		return nil, fault.New(fault.Conflict, "a warren node is already answering on %s", path).Try("warren down").Because("running")
	}

	name, common := pipeNames(path)
	owner := "BA" // SDDL for Administrators
	if !isElevated() && common != "" {
		own, err := ownSID()
		if err != nil {
			return nil, err
		}
		name = common
		owner = own.String()
	}

	// The owner and SYSTEM get all rights, and authenticated users only the rights of a client.
	sd, err := windows.SecurityDescriptorFromString(fmt.Sprintf("O:%sD:P(A;;FA;;;%[1]s)(A;;FA;;;SY)(A;;%#x;;;AU)", owner, namedpipe.ClientRights))
	if err != nil {
		return nil, fmt.Errorf("access list of pipe %s: %w", name, err)
	}

	l, err := namedpipe.Listen(name, sd)
	switch {
	case err == nil:
		return l, nil
	case !errors.Is(err, windows.ERROR_ACCESS_DENIED) && !errors.Is(err, windows.ERROR_PIPE_BUSY):
		return nil, explainOSError(err, "listen on pipe", name)
	}
	return nil, fault.New(fault.Conflict, "another program has the pipe %s", name).Try("end it, or another --state DIR")
}

// dialPath connects to the protected pipe, or else to the common pipe. Any user could have created
// the latter, so it must belong to a trusted account or to the owner of the state folder.
func dialPath(ctx context.Context, socket string) (net.Conn, error) {
	protected, common := pipeNames(socket)
	conn, err := dialPipe(ctx, protected, isTrusted)
	if !errors.Is(err, windows.ERROR_FILE_NOT_FOUND) || common == "" {
		return conn, err
	}

	return dialPipe(ctx, common, func(server *windows.SID) bool {
		folder, err := readAccess(Dir(filepath.Dir(socket)).resolvedPath())
		return isTrusted(server) || (err == nil && folder.owner.Equals(server))
	})
}

// dialPipe connects to a pipe, and fails with errImpostor unless acceptOwner accepts the pipe's
// owner.
func dialPipe(ctx context.Context, name string, acceptOwner func(owner *windows.SID) bool) (net.Conn, error) {
	conn, err := namedpipe.Dial(ctx, name, func(owner *windows.SID) error {
		switch {
		case owner == nil:
			return fmt.Errorf("pipe %s is served by nobody, %w", name, errImpostor)
		case !acceptOwner(owner):
			return fmt.Errorf("pipe %s is served by %s, %w", name, accountName(owner), errImpostor)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return conn, nil
}
