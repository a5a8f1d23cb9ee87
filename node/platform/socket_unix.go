//go:build unix

package platform

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"warren/node/fault"
)

// maxSocketPath leaves room for the final zero byte of sun_path.
const maxSocketPath = len(unix.RawSockaddrUnix{}.Path) - 1

func isSocket(info fs.FileInfo) bool { return info.Mode()&fs.ModeSocket != 0 }

// fallbackSockets returns the paths of the daemon's socket for a state folder that is not writable.
// They are on in-memory file systems, in which only this user and root can create files.
func (d Dir) fallbackSockets() []string {
	sum := sha256.Sum256([]byte(d))
	name := filepath.Join("warren", fmt.Sprintf("%x.sock", sum[:8]))

	all := []string{filepath.Join("/run", name)}
	if own := os.Getenv("XDG_RUNTIME_DIR"); filepath.IsAbs(own) && !isElevated() {
		all = append([]string{filepath.Join(own, name)}, all...)
	}
	return all
}

// SocketMode lets every local user connect; who may do what is decided by the
// credentials of each connection (PeerUID).
const SocketMode = 0o666

// ListenSocket listens on the Unix socket at path, with mode 0666. It replaces a stale socket. If a
// daemon responds there, or the path is another kind of file, the error is a fault.Conflict.
// Closing the listener removes the socket. The caller holds the folder's Lock.
func ListenSocket(ctx context.Context, path string) (net.Listener, error) {
	if len(path) > maxSocketPath {
		return nil, fault.New(fault.Invalid, "socket path %s has %d bytes, but the system allows %d", path, len(path), maxSocketPath).
			Try("a shorter --state DIR")
	}
	if err := removeStaleSocket(path); err != nil {
		return nil, err
	}

	var lc net.ListenConfig
	l, err := lc.Listen(ctx, "unix", path)
	if err != nil {
		return nil, explainOSError(err, "listen on socket", path)
	}
	if err := os.Chmod(path, SocketMode); err != nil {
		_ = l.Close()
		return nil, explainOSError(err, "open socket", path)
	}
	return l, nil
}

func removeStaleSocket(path string) error {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return explainOSError(err, "look at socket", path)
	}

	if !isSocket(info) {
		return fault.New(fault.Conflict, "%s is in the way: it is not a socket", path).Try("move it away")
	}
	if isListening(path) {
		return fault.New(fault.Conflict, "a warren node is already answering on %s", path).
			Try("warren down").Because("running")
	}

	if err := os.Remove(path); err != nil {
		return explainOSError(err, "replace socket", path)
	}
	return nil
}

func dialPath(ctx context.Context, socket string) (net.Conn, error) {
	var dialer net.Dialer
	return dialer.DialContext(ctx, "unix", socket)
}
