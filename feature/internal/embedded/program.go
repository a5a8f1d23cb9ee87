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
	// The names of the sockets in the program's folder. The program serves on programSocket, and
	// the node serves Program.Peers on peersSocket.
	programSocket, peersSocket = "program.sock", "peers.sock"
	// stopTimeout is how long the program has to save its state before it is killed. It is less
	// than the time that the service manager gives the node.
	stopTimeout = 8 * time.Second
)

// Program describes how to run an embedded program as a child process.
type Program struct {
	Image *Image
	// Dir is the program's working folder.
	Dir string
	// Peers serves the program's requests to the node. It may be nil.
	Peers http.Handler
	Log   *slog.Logger
}

// Run fetches the program if need be, starts it, and calls use with a transport that connects to
// it. When use returns, the program is stopped. Run returns once the program has ended, for that
// reason or by itself.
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

	// The folder's own path may be too long for a socket's address, so refer to it by its
	// descriptor.
	shortDir := fmt.Sprintf("/proc/self/fd/%d/", dir.Fd())
	programListener, err := listenUnix(shortDir + programSocket)
	if err != nil {
		return err
	}
	defer programListener.Close()
	peersListener, err := listenUnix(shortDir + peersSocket)
	if err != nil {
		return err
	}
	defer peersListener.Close()

	transport := peertls.Transport(func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", shortDir+programSocket)
	})
	transport.DisableCompression = true
	defer transport.CloseIdleConnections()

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		return peertls.Serve(ctx, peertls.Server(cmp.Or(p.Peers, http.NotFoundHandler()), nil), peersListener)
	})
	g.Go(func() error { return p.runProcess(ctx, programListener) })
	g.Go(func() error {
		defer stop()
		defer transport.CloseIdleConnections()
		return use(ctx, transport)
	})
	return g.Wait()
}

func listenUnix(path string) (*net.UnixListener, error) {
	_ = os.Remove(path) // left by a node that was killed
	return net.ListenUnix("unix", &net.UnixAddr{Net: "unix", Name: path})
}

// runProcess runs the program's process until the process or ctx ends. The process inherits
// listener, and serves on it.
func (p Program) runProcess(ctx context.Context, listener *net.UnixListener) error {
	cmd, executable, err := p.unpackCommand()
	if err != nil {
		return err
	}
	defer executable.Close()
	socket, err := listener.File()
	if err != nil {
		return err
	}
	defer socket.Close()

	cmd.Args = append(cmd.Args, "--dir", p.Dir, "--peers", peersSocket)
	cmd.Dir = p.Dir
	// The process gets these files as descriptors 3 and 4.
	cmd.ExtraFiles = []*os.File{socket, executable}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	stderr, err := cmd.StderrPipe()
	if err != nil {
		return err
	}

	// Linux kills the process when the thread that started it ends (Pdeathsig), so keep that
	// thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start the %s program: %w", p.Image.name, err)
	}

	// Closing its standard input asks the program to stop.
	defer context.AfterFunc(ctx, func() {
		_ = stdin.Close()
		time.AfterFunc(stopTimeout, func() { _ = cmd.Process.Kill() })
	})()

	reason := relayLog(ctx, stderr, p.Log)
	_ = cmd.Wait() // ProcessState has the outcome
	if ctx.Err() != nil {
		return nil
	}
	if reason == "" {
		reason = cmd.ProcessState.String()
	}
	return fmt.Errorf("the %s program ended: %s", p.Image.name, reason)
}
