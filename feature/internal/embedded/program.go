package embedded

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"runtime"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/node/peertls"
)

const (
	// The sockets in the program's folder: its own, and the node's for it.
	programSocket, peersSocket = "program.sock", "peers.sock"
	// stopTime is what the program gets to save its state: less than the service
	// manager gives the node.
	stopTime = 8 * time.Second
)

// Program is one embedded program and its folder.
type Program struct {
	Image *Image
	Dir   string
	// Peers answers what the program asks of the node. It may be nil.
	Peers http.Handler
	Log   *slog.Logger
}

// Run fetches the program if need be, starts it and calls use with the way to it. It returns
// once the program has ended: by itself, or because use has returned.
func (p Program) Run(ctx context.Context, use func(context.Context, http.RoundTripper) error) error {
	if err := p.Image.Fetch(ctx); err != nil {
		return err
	}
	if err := os.MkdirAll(p.Dir, 0o700); err != nil {
		return err
	}
	dir, err := os.Open(p.Dir)
	if err != nil {
		return err
	}
	defer dir.Close()
	// The folder's own path may be too long for a socket's address.
	short := fmt.Sprintf("/proc/self/fd/%d/", dir.Fd())
	own, err := listen(short + programSocket)
	if err != nil {
		return err
	}
	defer own.Close()
	peers, err := listen(short + peersSocket)
	if err != nil {
		return err
	}
	defer peers.Close()
	way := peertls.Transport(func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", short+programSocket)
	})
	way.DisableCompression = true
	defer way.CloseIdleConnections()

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		return peertls.Serve(ctx, peertls.Server(cmp.Or(p.Peers, http.NotFoundHandler()), nil), peers)
	})
	g.Go(func() error { return p.execute(ctx, own) })
	g.Go(func() error {
		defer stop()
		defer way.CloseIdleConnections()
		return use(ctx, way)
	})
	return g.Wait()
}

func listen(path string) (*net.UnixListener, error) {
	_ = os.Remove(path) // left by a node that was killed
	return net.ListenUnix("unix", &net.UnixAddr{Net: "unix", Name: path})
}

// execute runs the process until ctx ends. It serves on the listener.
func (p Program) execute(ctx context.Context, on *net.UnixListener) error {
	cmd, image, err := p.command()
	if err != nil {
		return err
	}
	defer image.Close()
	socket, err := on.File()
	if err != nil {
		return err
	}
	defer socket.Close()
	cmd.Args = append(cmd.Args, "--dir", p.Dir, "--peers", peersSocket)
	cmd.Dir = p.Dir
	cmd.ExtraFiles = []*os.File{socket, image}
	input, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	output, err := cmd.StderrPipe()
	if err != nil {
		return err
	}
	// The process is killed when the thread that started it ends.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start the %s program: %w", p.Image.name, err)
	}
	defer context.AfterFunc(ctx, func() {
		_ = input.Close()
		time.AfterFunc(stopTime, func() { _ = cmd.Process.Kill() })
	})()
	why := relayLog(ctx, output, p.Log)
	_ = cmd.Wait() // ProcessState says it
	if ctx.Err() != nil {
		return nil
	}
	if why == "" {
		why = cmd.ProcessState.String()
	}
	return fmt.Errorf("the %s program ended: %s", p.Image.name, why)
}
