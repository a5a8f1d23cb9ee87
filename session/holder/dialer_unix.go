//go:build unix

package holder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"slices"
	"syscall"

	"warren/session/account"
	"warren/session/detach"
)

// Dial connects to the running holder, or gives ErrNotRunning.
func (d *Dialer) Dial(ctx context.Context) (*Conn, error) {
	c, err := d.greeted(ctx)
	// The last two are of a holder that is just leaving.
	for _, absent := range []error{fs.ErrNotExist, syscall.ECONNREFUSED, syscall.ECONNRESET, io.EOF} {
		if errors.Is(err, absent) {
			return nil, ErrNotRunning
		}
	}
	return c, err
}

func (d *Dialer) greeted(ctx context.Context) (*Conn, error) {
	var dialer net.Dialer
	socket, err := dialer.DialContext(ctx, "unix", d.Socket)
	if err != nil {
		return nil, err
	}
	c, err := newConn(socket.(*net.UnixConn))
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, c.Interrupt)()
	said, err := c.Receive()
	if err == nil && string(said) != greeting {
		err = fmt.Errorf("the holder speaks %.40q, this version %q", said, greeting)
	}
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// DialOrStart is Dial that starts a holder if there is none.
func (d *Dialer) DialOrStart(ctx context.Context) (*Conn, error) {
	if c, err := d.Dial(ctx); !errors.Is(err, ErrNotRunning) {
		return c, err
	}
	d.starting.Lock()
	defer d.starting.Unlock()
	if c, err := d.Dial(ctx); !errors.Is(err, ErrNotRunning) {
		return c, err
	}
	if err := d.start(); err != nil {
		_ = os.Remove(d.Socket)
		return nil, fmt.Errorf("start the holder: %w", err)
	}
	return d.Dial(ctx)
}

// start hands the holder a socket that listens already, so that nobody has to
// poll for it.
func (d *Dialer) start() error {
	if len(d.Helper) == 0 {
		return errors.ErrUnsupported
	}
	_ = os.Remove(d.Socket) // of a holder that was killed
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: d.Socket})
	if err != nil {
		return err
	}
	listener.SetUnlinkOnClose(false)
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
			Path: d.Helper[0], Argv: append(slices.Clone(d.Helper[1:]), helperWord), Files: []*os.File{null, null, null, socket},
			Env: []string{"GOMAXPROCS=1"}, // a keystroke then wakes one thread
		})
		if err == nil {
			go func() { _, _ = child.Wait() }() // reaps it, if it ends before this process
		}
		return err
	}
	if d.HostFiles {
		return detach.Files(run)
	}
	return run()
}
