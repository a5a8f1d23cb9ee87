package platform

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"

	"warren/internal/disk"
	"warren/node/fault"
)

// errImpostor is wrapped by dialPath when another user's program serves the node's socket.
var errImpostor = errors.New("which is not the user of this node")

// Listen opens the daemon's control socket in the state folder d. If that is not writable, it uses
// one of the fallback paths, which clients also try.
func Listen(ctx context.Context, d Dir) (net.Listener, error) {
	l, err := ListenSocket(ctx, d.Socket())
	if !disk.Unwritable(err) {
		return l, err
	}

	for _, path := range d.fallbackSockets() {
		if serr := os.MkdirAll(filepath.Dir(path), 0o755); serr != nil {
			continue
		}
		if l, serr := ListenSocket(ctx, path); serr == nil {
			return l, nil
		}
	}
	return nil, err
}

// DialSocket connects to the daemon of d. If no daemon responds, the error is a fault.Unavailable
// that says how to start one.
func DialSocket(ctx context.Context, d Dir) (net.Conn, error) {
	conn, err := dialPath(ctx, d.Socket())
	if err == nil {
		return conn, nil
	}
	for _, path := range d.fallbackSockets() {
		if conn, serr := dialPath(ctx, path); serr == nil {
			return conn, nil
		}
	}

	if errors.Is(err, errImpostor) {
		return nil, fault.New(fault.Denied, "%w", err).Try("end that user's program, then warren up")
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil, fault.New(fault.Denied, "no access to %s: %w", d.Socket(), err).Try("again as its owner or as " + Admin)
	}
	if Missed(d) { // the user has probably forgotten sudo
		return nil, fault.New(fault.Unavailable, "this machine's node is not running, and you have none of your own").
			Because("not-running").Try("%s", StartSystemNode)
	}

	out := fault.New(fault.Unavailable, "no warren node is running on state folder %s", d).Because("not-running")
	if _, err := os.Stat(d.Path("member")); errors.Is(err, fs.ErrNotExist) { // the machine has joined no mesh yet
		return nil, out.Try("warren up, after " + EnterMesh)
	}
	return nil, out.Try("%s", d.StartCommand())
}
