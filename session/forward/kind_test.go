package forward

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/broker"
	"warren/session/sessiontest"
)

// technician joins a stream and its side connections.
type technician struct {
	session.Stream
	connect func(context.Context, []byte) (session.Conn, error)
}

func (s technician) Connect(ctx context.Context, label []byte) (session.Conn, error) {
	return s.connect(ctx, label)
}

func payload(r Request) []byte {
	b, _ := r.Payload()
	return b
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func device(t *testing.T, n Network, ports session.Ports) *sessiontest.Pair {
	sessiontest.NoLeaks(t)
	p := sessiontest.NewPair(t, New(n))
	plan := p.Plan()
	p.TCP, plan.Grants[0].Ports = true, ports
	p.Broker.Apply(plan)
	return p
}

func start(t *testing.T, p *sessiontest.Pair, r Request) (*Client, error) {
	conn, err := p.Dial(t.Context(), Verb, "", payload(r))
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	return Start(t.Context(), technician{conn.Stream(), conn.Connect}, r)
}

// listening is a port of localhost that lets connections in.
func listening(t *testing.T) Address {
	l, err := Network{}.Listen(false, Address{Host: Localhost})
	must(t, err)
	t.Cleanup(l.Close)
	return Address{Localhost, l.Port()}
}

func TestContract(t *testing.T) {
	_, accept := sessiontest.Connections()
	r := session.Request{Verb: Verb, Accept: accept}
	sessiontest.Run(t, sessiontest.Factory{
		Kind: func() session.Kind { return New(Network{}) }, TCP: true, Request: r, Lasting: r,
		Exchange: func(ctx context.Context, s session.Stream) error {
			_, err := Start(ctx, technician{Stream: s}, Request{})
			return err
		},
		Senseless: [][]byte{{0xff}, payload(Request{Listen: true}), payload(Request{Address: Address{"a\n", 1}}), payload(Request{Address: Address{Host: "a"}})},
	})
}

func TestConsoleIsReservedUnderEveryName(t *testing.T) {
	console, other := listening(t), listening(t)
	c, err := start(t, device(t, Network{ConsolePort: console.Port}, sessiontest.AllPorts()), Request{})
	must(t, err)
	// LOCALHOST is known for what it is only once it has been resolved.
	for _, host := range []string{"localhost", "LOCALHOST", "127.0.0.1", "::1", "::1%lo", "::ffff:127.0.0.1", "0.0.0.0", "::"} {
		if _, err := c.Dial(t.Context(), Address{host, console.Port}); !errors.Is(err, Reserved) {
			t.Errorf("%s: %v", host, err)
		}
	}
	_, err = c.Dial(t.Context(), Address{"LOCALHOST", other.Port})
	must(t, err)
}

func TestMeshPortsAreReservedInTheOverlay(t *testing.T) {
	fakeOverlay := Network{
		InOverlay:   func(netip.Addr) bool { return true },
		DialOverlay: func(context.Context, string, netip.AddrPort) (net.Conn, error) { return nil, Unreachable },
		MeshPorts:   []uint16{418},
	}
	for _, host := range []string{"192.0.2.1", "::ffff:192.0.2.1", "2001:db8::1%lo"} {
		for port, want := range map[uint16]Failure{418: Reserved, 80: Unreachable} {
			for _, udp := range []bool{false, true} {
				if _, err := fakeOverlay.Dial(t.Context(), udp, Address{host, port}); !errors.Is(err, want) {
					t.Errorf("%s %s port %d: %v, want %v", Protocol(udp), host, port, err, want)
				}
			}
		}
	}
}

func TestFixedForwardReachesNothingElse(t *testing.T) {
	c, err := start(t, device(t, Network{}, sessiontest.AllPorts()), Request{Address: listening(t)})
	must(t, err)
	if _, err := c.Dial(t.Context(), listening(t)); !errors.Is(err, NotGranted) {
		t.Errorf("got %v", err)
	}
}

func TestListenerReplacesOnlyItsPredecessor(t *testing.T) {
	p, r := device(t, Network{}, sessiontest.AllPorts()), Request{Listen: true, Address: Address{Host: Localhost}, Token: "mine"}
	first, err := start(t, p, r)
	must(t, err)
	r.Address.Port = first.Port()
	if _, err := start(t, p, Request{Listen: true, Address: r.Address, Token: "another"}); !errors.Is(err, InUse) {
		t.Errorf("another forward: %v", err)
	}
	_, err = start(t, p, r)
	must(t, err)
}

func TestLocalhostIsBothFamiliesAndOnlyLoopback(t *testing.T) {
	six, err := Network{}.Listen(false, Address{Host: "::1"})
	if err != nil {
		t.Skip("needs IPv6")
	}
	at := Address{Localhost, six.Port()}
	if _, err := (Network{}).Listen(false, at); !errors.Is(err, InUse) {
		t.Errorf("with ::1 taken: %v", err)
	}
	six.Close()
	l, err := Network{}.Listen(false, Address{Host: Localhost})
	must(t, err)
	defer l.Close()
	var got []string
	for _, socket := range l.tcp {
		got = append(got, socket.Addr().String())
	}
	if !slices.Equal(got, []string{Address{"127.0.0.1", l.Port()}.String(), Address{"::1", l.Port()}.String()}) {
		t.Errorf("it listens on %v", got)
	}
}

func TestAuditIsBounded(t *testing.T) {
	p := device(t, Network{}, sessiontest.AllPorts())
	c, err := start(t, p, Request{})
	must(t, err)
	for range maxNotes + 3 {
		to := listening(t)
		for range 2 {
			_, err := c.Dial(t.Context(), to)
			must(t, err)
		}
	}
	c.session.Close()
	var events []broker.Event
	waittest.Until(t, "the end", func() bool {
		events = p.Events()
		return events[len(events)-1].Kind == broker.SessionEnded
	})
	if last := events[len(events)-1].What; len(events) != maxNotes+2 || last != "connections: 70, failed: 0, to destinations not listed: 6" {
		t.Errorf("%d events, ending with %q", len(events), last)
	}
}

func TestHostileDevice(t *testing.T) {
	// says is a fake device that accepts a forward, sends m and leaves.
	says := func(m proto.Message) *Client {
		near, far, _ := sessiontest.Pipe()
		go func() {
			s := &deviceForward{stream: far}
			_ = errors.Join(s.sendMessage(t.Context(), &warrenv1.ForwardReply{Port: 1}), s.sendMessage(t.Context(), m), far.Close())
		}()
		c, err := Start(t.Context(), technician{near, func(context.Context, []byte) (session.Conn, error) {
			t.Error("the device got a connection")
			return nil, io.EOF
		}}, Request{Address: Address{Localhost, 8080}})
		must(t, err)
		return c
	}
	c := says(&warrenv1.ForwardIncoming{From: "127.0.0.1:1"})
	if err := c.Wait(t.Context()); !errors.Is(err, ErrProtocol) || c.Port() != 8080 {
		t.Errorf("a connection for a local forward: %v, port %d", err, c.Port())
	}
	if err := says(&warrenv1.ForwardIncoming{From: "\x1b[2J"}).Serve(t.Context(), nil); !errors.Is(err, ErrProtocol) {
		t.Errorf("text for an address: %v", err)
	}
}

func TestBurstIsPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far, _ := sessiontest.Pipe()
		go func() { _ = far.Send(t.Context(), []byte{version}) }()
		var begun atomic.Int32
		answer := make(chan struct{})
		c, err := Start(t.Context(), technician{near, func(context.Context, []byte) (session.Conn, error) {
			begun.Add(1)
			<-answer
			return nil, session.ErrLost
		}}, Request{})
		must(t, err)
		for range 100 {
			go func() { _, _ = c.Dial(t.Context(), Address{Localhost, 80}) }()
		}
		synctest.Wait()
		atOnce := begun.Load()
		close(answer)
		synctest.Wait()
		if atOnce != maxHandshakes || begun.Load() != 100 {
			t.Errorf("%d handshakes at once, %d in all", atOnce, begun.Load())
		}
	})
}

func FuzzRequest(f *testing.F) {
	f.Add(payload(Request{UDP: true, Address: Address{"fe80::1%eth0", 53}}))
	f.Add(payload(Request{Listen: true, Address: Address{Host: "*"}, Token: "t"}))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := parseRequest(b)
		if err != nil || r.Listen || r.isDynamic() {
			return
		}
		if again, ok := ParseTarget(r.Address.String()); !ok || again != r.Address {
			t.Errorf("%v reads back as %v", r.Address, again)
		}
	})
}
