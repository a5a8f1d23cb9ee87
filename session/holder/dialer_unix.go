//go:build unix

package holder

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"slices"
	"syscall"

	"warren/session/account"
	"warren/session/detach"
)

// dialExisting connects to the socket of a running holder, the process that keeps terminals alive.
func (d *Dialer) dialExisting(ctx context.Context) (*Conn, error) {
	var dialer net.Dialer
	socket, err := dialer.DialContext(ctx, "unix", d.Socket)
	if err != nil {
		return nil, err
	}
	return newConn(socket.(*net.UnixConn))
}

// isNotRunning reports whether a dial error means that there is no holder. ECONNRESET comes from a
// holder that is exiting.
func isNotRunning(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET)
}

// dialNew starts a holder and connects to it.
func (d *Dialer) dialNew(ctx context.Context) (*Conn, error) {
	_ = os.Remove(d.Socket) // left behind by a holder that was killed
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: d.Socket})
	if err != nil {
		return nil, err
	}
	defer listener.Close()

	c, err := d.dialExisting(ctx)
	if err != nil {
		return nil, err
	}
	if err := d.startHolder(listener); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// startHolder starts the holder with a listening socket on which the first connection is already
// waiting, so that neither side has to poll for the other.
func (d *Dialer) startHolder(listener *net.UnixListener) error {
	defer listener.Close()
	if err := os.Chmod(d.Socket, 0o600); err != nil {
		return err
	}

	socket, err := listener.File()
	if err != nil {
		return err
	}
	defer socket.Close()

	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer null.Close()

	run := func() error {
		child, err := account.Account{Home: "/"}.Start(account.Command{
			Path: d.Helper[0], Argv: append(slices.Clone(d.Helper[1:]), holderArg), Files: []*os.File{null, null, null, socket},
			Env: []string{"GOMAXPROCS=1"}, // a keystroke then wakes one thread
		})
		if err == nil {
			listener.SetUnlinkOnClose(false)
			go func() { _, _ = child.Wait() }() // reaps it, if it ends before this process
		}
		return err
	}

	if d.HostFiles {
		return detach.Files(run)
	}
	return run()
}
