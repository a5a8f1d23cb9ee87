package peertls

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
)

// maxHello bounds what is read of a connection to find its server name, in bytes.
const maxHello = 32 << 10

// Passed is a connection that the Listener passes through without a TLS handshake, because it is
// for a name below Config.PassDomain or for TURN. Nothing has been written to it, and reads begin
// at its first byte.
type Passed struct {
	net.Conn
	// TURN is true if the connection begins with a STUN request instead of a ClientHello.
	TURN bool
	// ServerName is in lower case.
	ServerName string
	// Source is the address under which limits count the caller. For IPv6 it is the caller's
	// network.
	Source netip.Addr
}

// Passed delivers the connections for names below Config.PassDomain. The receiver limits and
// closes them.
func (l *Listener) Passed() <-chan Passed { return l.passed }

// tryPassThrough passes a connection on or closes it, and then returns nil. If the connection is
// for this listener instead, it returns the connection rewound to its first byte.
func (l *Listener) tryPassThrough(ctx context.Context, raw net.Conn, from netip.Addr) net.Conn {
	passed, err := classifyConn(ctx, raw)
	if err != nil {
		l.cfg.Log.Debug("handshake refused", "from", raw.RemoteAddr(), "err", err)
		_ = raw.Close()
		return nil
	}
	if !passed.TURN && !strings.HasSuffix(passed.ServerName, "."+l.cfg.PassDomain) {
		return passed.Conn
	}

	passed.Source = from
	select {
	case l.passed <- passed:
	case <-ctx.Done():
		_ = raw.Close()
	}
	return nil
}

// classifyConn tells TURN from TLS by the first byte, which is 0 in a STUN request and 22 in a
// handshake.
func classifyConn(ctx context.Context, raw net.Conn) (Passed, error) {
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	defer stop()

	first := make([]byte, 1)
	if _, err := io.ReadFull(raw, first); err != nil {
		return Passed{}, err
	}

	conn := rewound{raw, io.MultiReader(bytes.NewReader(first), raw)}
	if first[0] == 0 {
		return Passed{Conn: conn, TURN: true}, nil
	}
	name, whole, err := peekServerName(ctx, conn)
	return Passed{Conn: whole, ServerName: name}, err
}

var errPeeked = errors.New("the ClientHello has been read")

// peekServerName has crypto/tls parse the ClientHello, however it is split into records and
// segments. It writes nothing to raw.
func peekServerName(ctx context.Context, raw net.Conn) (name string, whole net.Conn, err error) {
	var read bytes.Buffer
	parser := tls.Server(readOnly{raw, io.TeeReader(io.LimitReader(raw, maxHello), &read)}, &tls.Config{
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			name = strings.ToLower(hello.ServerName)
			return nil, errPeeked
		},
	})

	if err := parser.HandshakeContext(ctx); !errors.Is(err, errPeeked) {
		return "", nil, fmt.Errorf("read the ClientHello: %w", err)
	}
	return name, rewound{raw, io.MultiReader(&read, raw)}, nil
}

// readOnly reads from a reader, and drops what is written.
type readOnly struct {
	net.Conn
	reader io.Reader
}

func (c readOnly) Read(p []byte) (int, error) { return c.reader.Read(p) }
func (readOnly) Write(p []byte) (int, error)  { return len(p), nil }

// rewound is a connection whose first bytes are read a second time.
type rewound struct {
	net.Conn
	reader io.Reader
}

func (c rewound) Read(p []byte) (int, error) { return c.reader.Read(p) }
