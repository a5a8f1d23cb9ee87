package telemetrytest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"warren/fleet"
	"warren/internal/testing/porttest"
)

// Server is a process that serves the Prometheus HTTP API. It is also an rpc.HTTPClient that sends
// requests to that process.
type Server struct {
	URL string
	Cmd *exec.Cmd
	// Caller is the NodeID in whose name requests are sent. If it is empty, they may read
	// everything.
	Caller string

	client *http.Client
	stdin  io.Closer
	output *bytes.Buffer
	ended  chan struct{}
}

// Program starts cmd, which is the telemetry program, in the way that a node does.
func Program(ctx context.Context, cmd *exec.Cmd, dir string) (*Server, error) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, err
	}
	defer l.Close()
	socket, err := l.File()
	if err != nil {
		return nil, err
	}
	defer socket.Close()

	cmd.Args = append(cmd.Args, "--dir", dir, "--peers", filepath.Join(dir, "peers.sock"))
	cmd.ExtraFiles = []*os.File{socket}
	return startServer(ctx, cmd, l.Addr().String())
}

// Prometheus starts Prometheus with the given configuration. The server accepts remote writes.
func Prometheus(ctx context.Context, dir, config string) (*Server, error) {
	file := filepath.Join(dir, "prometheus.yml")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		return nil, err
	}

	return startOnFreePort(ctx, "prometheus", "--web.listen-address=", "--config.file="+file,
		"--storage.tsdb.path="+dir, "--storage.tsdb.retention.time=31d", "--web.enable-remote-write-receiver")
}

// VictoriaMetrics starts VictoriaMetrics without its cache of answers.
func VictoriaMetrics(ctx context.Context, dir string) (*Server, error) {
	return startOnFreePort(ctx, "victoria-metrics", "-httpListenAddr=", "-storageDataPath="+dir,
		"-retentionPeriod=2", "-search.disableCache", "-search.latencyOffset=1s")
}

func startOnFreePort(ctx context.Context, name, listenFlag string, args ...string) (*Server, error) {
	ports, err := porttest.Take()
	if err != nil {
		return nil, err
	}
	defer ports.Release() // by then the server holds the port itself
	return startServer(ctx, exec.Command(name, append(args, listenFlag+ports.Address())...), ports.Address())
}

// startServer starts cmd, and waits until the process answers a query at address.
func startServer(ctx context.Context, cmd *exec.Cmd, address string) (_ *Server, err error) {
	s := &Server{
		URL: "http://" + address, Cmd: cmd, output: &bytes.Buffer{}, ended: make(chan struct{}),
		client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 16, DisableCompression: true}},
	}
	cmd.Stdout = s.output
	cmd.Stderr = s.output
	if s.stdin, err = cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(ctx)
	go func() { // Kill and Stop wait for this goroutine.
		defer close(s.ended)
		defer cancel()
		_ = cmd.Wait()
	}()

	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		if _, err := s.Get(ctx, "/api/v1/query?query=1"); err == nil {
			return s, nil
		}
	}

	s.Kill()
	return nil, fmt.Errorf("%s did not start: %s", cmd.Path, s.output)
}

// Kill ends the process at once.
func (s *Server) Kill() {
	s.Cmd.Process.Kill()
	<-s.ended
	s.client.CloseIdleConnections()
}

// Stop asks the telemetry program to exit, and returns an error unless it exits cleanly.
func (s *Server) Stop() error {
	s.stdin.Close()
	<-s.ended
	if !s.Cmd.ProcessState.Success() {
		return fmt.Errorf("%s: %s", s.Cmd.ProcessState, s.output)
	}
	return nil
}

// RoundTrip sends a request with the headers that a node would add.
func (s *Server) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set(fleet.CallerHeader, s.Caller)
	if s.Caller == "" {
		r.Header.Set(fleet.UnfilteredHeader, "1")
	}
	return s.client.Transport.RoundTrip(r)
}

// Do implements rpc.HTTPClient by calling RoundTrip.
func (s *Server) Do(r *http.Request) (*http.Response, error) { return s.RoundTrip(r) }

// Get returns the body of the response to a GET request for path. If the status is not a success,
// the error includes the status and the body.
func (s *Server) Get(ctx context.Context, path string) (string, error) {
	return s.sendRequest(ctx, http.MethodGet, path, nil)
}

// Write sends a remote write request. body is a result of EncodeWrite.
func (s *Server) Write(ctx context.Context, body []byte) error {
	_, err := s.sendRequest(ctx, http.MethodPost, "/api/v1/write", body)
	return err
}

func (s *Server) sendRequest(ctx context.Context, method, path string, body []byte) (string, error) {
	req, err := http.NewRequestWithContext(ctx, method, s.URL+path, bytes.NewReader(body))
	if err != nil {
		return "", err
	}

	res, err := s.Do(req)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	answer, err := io.ReadAll(res.Body)
	if res.StatusCode/100 != 2 {
		return "", fmt.Errorf("%d %s", res.StatusCode, answer)
	}
	return string(answer), err
}
