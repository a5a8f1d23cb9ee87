//go:build unix

package sshproxy

import (
	"context"
	"crypto/ed25519"
	"io"
	"net"
	"os/user"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/crypto/ssh"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/node/client"
	"warren/node/fault"
	"warren/session"
	"warren/session/forward"
	"warren/session/sessiontest"
	"warren/session/shell"
)

// fakeDevice runs the real kinds in this process, without nodes or a policy.
type fakeDevice struct {
	refusesAgent bool
	open         atomic.Int32
	cuts         sync.Map // by verb, what loses its last session
}

type fakeSession struct {
	session.Stream
	connect func(context.Context, []byte) (session.Conn, error)
	sides   session.Conns
}

func (*fakeSession) ID() session.ID       { return session.ID{} }
func (*fakeSession) Path() *warrenv1.Path { return nil }

func (s *fakeSession) Connect(ctx context.Context, label []byte) (session.Conn, error) {
	conn, err := s.connect(ctx, label)
	if err != nil {
		return nil, err
	}
	return s.sides.Add(conn), nil
}

func (d *fakeDevice) OpenSession(ctx context.Context, r client.SessionRequest) (client.Session, error) {
	var asked warrenv1.ShellRequest
	if d.refusesAgent && proto.Unmarshal(r.Payload, &asked) == nil && asked.GetAgentListener() {
		return nil, fault.New(fault.Denied, "the device refuses an agent")
	}
	kind := map[string]session.Kind{shell.Verb: shell.New(), forward.Verb: forward.New(forward.Network{})}[r.Verb]
	technician, device, cut := sessiontest.Pipe()
	connect, accept := sessiontest.Connections()
	s := &fakeSession{Stream: technician, connect: connect}
	d.cuts.Store(r.Verb, cut)
	d.open.Add(1)
	go func() {
		defer d.open.Add(-1)
		defer s.sides.Reset()
		defer device.Close()
		_ = kind.Serve(ctx, device, session.Request{
			Verb: r.Verb, OSUser: r.User, Payload: r.Payload, Accept: accept, Rights: session.Rights{Ports: sessiontest.AllPorts()},
		})
	}()
	return s, nil
}

func (d *fakeDevice) lose(verb string) {
	cut, _ := d.cuts.Load(verb)
	cut.(func())()
}

func (d *fakeDevice) waitIdle(t *testing.T) {
	t.Helper()
	waittest.Until(t, "the end of all sessions", func() bool { return d.open.Load() == 0 })
}

// login returns a client of a proxy to d, and what Serve returns.
func (d *fakeDevice) login(t *testing.T) (*ssh.Client, <-chan error) {
	t.Helper()
	key, err := ssh.NewSignerFromKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	check(t, err)
	me, err := user.Current()
	check(t, err)
	ctx := waittest.Context(t)
	near, far, err := session.ConnPair(ctx)
	check(t, err)
	served := make(chan error, 1)
	go func() {
		defer close(served)
		served <- Serve(ctx, far, Config{Opener: d, Device: "web-1", HostKey: key, Stderr: io.Discard})
	}()
	t.Cleanup(func() {
		_ = near.Close()
		<-served
		d.waitIdle(t)
	})
	conn, channels, requests, err := ssh.NewClientConn(near, "", &ssh.ClientConfig{User: me.Username, HostKeyCallback: ssh.FixedHostKey(key.PublicKey())})
	check(t, err)
	return ssh.NewClient(conn, channels, requests), served
}

// serveOnce returns a loopback address whose first connection goes to handle.
func serveOnce(t *testing.T, handle func(*net.TCPConn)) string {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	check(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		if conn, err := l.AcceptTCP(); err == nil {
			defer conn.Close()
			handle(conn)
		}
	}()
	return l.Addr().String()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
