package broker

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
	"warren/session"
	"warren/session/framed"
)

// A session over TCP begins after the technician's node and the device have exchanged the signed
// fingerprints of their certificates. The technician's node then opens one connection for the
// session's message stream, which runs TLS. It may add side connections, such as one for each
// forwarded connection, which show a token derived from that TLS session.

// Attacher opens a TCP connection to the device, which passes it to Broker.Attach.
type Attacher func(ctx context.Context, r *warrenv1.AttachRequest) (session.Conn, error)

// startTLS runs a TLS handshake on conn between the holders of the two signed certificates. It
// returns the session's stream, and the token that authenticates its side connections. The device
// has conn first, so it is the TLS client.
func startTLS(ctx context.Context, conn net.Conn, r role, cert certificate, peerFingerprint [sha256.Size]byte, silence func() time.Duration) (*framed.Stream, []byte, error) {
	boundBackOff(conn)
	cfg := &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{cert.tls},
		ClientAuth: tls.RequireAnyClientCert, SessionTicketsDisabled: true,
		InsecureSkipVerify: true, //nolint:forbidigo // VerifyConnection pins the certificate
		VerifyConnection: func(s tls.ConnectionState) error {
			if len(s.PeerCertificates) != 1 || sha256.Sum256(s.PeerCertificates[0].Raw) != peerFingerprint {
				return errCertificate
			}
			return nil
		},
	}

	newTLSConn := tls.Server
	if r == roleDevice {
		newTLSConn = tls.Client
	}
	s, state, err := framed.NewTLS(ctx, conn, func(c net.Conn) *tls.Conn { return newTLSConn(c, cfg) }, framed.Config{Silence: silence, Ended: parseEndMessage})
	if err != nil {
		return nil, nil, unreachableError("tls", err)
	}

	token, err := state.ExportKeyingMaterial("EXPORTER-warren-side-connection", nil, sha256.Size)
	if err != nil {
		s.Drop()
		return nil, nil, unreachableError("tls", err)
	}
	return s, token, nil
}

// silenceTimeout returns a function for the silence after which a session is lost. That is four
// times the usual timeout if the client asked for it with patient, or while the session has side
// connections, which cannot be resumed.
func silenceTimeout(usual time.Duration, patient bool, sides *session.Conns) func() time.Duration {
	return func() time.Duration {
		if patient || sides.Len() > 0 {
			return 4 * usual
		}
		return usual
	}
}

// tcpCarrier is the device's half of a session over TCP.
type tcpCarrier struct {
	cert            certificate
	peerFingerprint [sha256.Size]byte
	silence         time.Duration

	claimed     atomic.Bool // set once the stream's connection has arrived
	streamQueue chan attachedConn
	sideQueue   chan attachedConn
	sideConns   session.Conns

	token  []byte        // written before ready closes
	ready  chan struct{} // closed when the stream is established
	closed chan struct{}
}

// attachedConn is a connection that Attach has accepted, with the options of its request.
type attachedConn struct {
	conn    session.Conn
	label   []byte
	patient bool // the client asks for the longer silence timeout
}

func newTCPCarrier(cert certificate, peerFingerprint [sha256.Size]byte, silence time.Duration) *tcpCarrier {
	return &tcpCarrier{
		cert: cert, peerFingerprint: peerFingerprint, silence: silence,
		streamQueue: make(chan attachedConn), sideQueue: make(chan attachedConn), ready: make(chan struct{}), closed: make(chan struct{}),
	}
}

func (c *tcpCarrier) connect(ctx context.Context) (channel, error) {
	select {
	case a := <-c.streamQueue:
		// The handshake briefly outlives ctx, so that a session ended just now still gets its
		// reason.
		handshake, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		defer context.AfterFunc(ctx, func() { time.AfterFunc(quickCloseTimeout, cancel) })()

		s, token, err := startTLS(handshake, a.conn, roleDevice, c.cert, c.peerFingerprint, silenceTimeout(c.silence, a.patient, &c.sideConns))
		if err != nil {
			return nil, err
		}
		c.token = token
		close(c.ready)
		return s, nil
	case <-ctx.Done():
		return nil, unreachableError("tcp", ctx.Err())
	}
}

func (c *tcpCarrier) close() {
	close(c.closed)
	c.sideConns.Reset()
}

// acceptSideConn implements session.Request.Accept.
func (c *tcpCarrier) acceptSideConn(ctx context.Context) (session.Conn, []byte, error) {
	select {
	case a := <-c.sideQueue:
		boundBackOff(a.conn)
		return c.sideConns.Add(a.conn), a.label, nil
	case <-c.closed:
		return nil, nil, session.ErrLost
	case <-ctx.Done():
		return nil, nil, context.Cause(ctx)
	}
}

// queueFor returns the queue for the connection that r requests, or nil if the connection does not
// belong to this session.
func (c *tcpCarrier) queueFor(ctx context.Context, r *warrenv1.AttachRequest) chan<- attachedConn {
	// A request without a token is for the stream. Only one is accepted, and TLS authenticates it.
	if len(r.GetToken()) == 0 {
		if c.claimed.Swap(true) {
			return nil
		}
		return c.streamQueue
	}

	// A side connection needs the token, which exists once the stream is established.
	select {
	case <-c.ready:
		if subtle.ConstantTimeCompare(r.GetToken(), c.token) == 1 && len(r.GetLabel()) <= session.MaxLabel {
			return c.sideQueue
		}
	case <-c.closed:
	case <-ctx.Done():
	}
	return nil
}

// Attach adds a TCP connection to a live session of the calling node. The first connection carries
// the stream, and further ones are side connections. Attach calls takeConn for the connection only
// if r is valid. Otherwise the calling node learns no more than session.ErrLost.
func (b *Broker) Attach(ctx context.Context, from identity.NodeID, r *warrenv1.AttachRequest, takeConn func() (session.Conn, error)) error {
	var id session.ID
	copyExact(id[:], r.GetSession())
	b.mu.Lock()
	live := b.sessions[id]
	b.mu.Unlock()
	if live == nil || live.from != from {
		return session.ErrLost
	}

	c, ok := live.carrier.(*tcpCarrier)
	if !ok {
		return session.ErrLost
	}
	queue := c.queueFor(ctx, r)
	if queue == nil {
		return session.ErrLost
	}

	conn, err := takeConn()
	if err != nil {
		return err
	}
	select {
	case queue <- attachedConn{conn, r.GetLabel(), r.GetPatient()}:
	case <-c.closed:
		session.Reset(conn)
	case <-time.After(connectTimeout): // the session accepts no side connections
		session.Reset(conn)
	}
	return nil
}

// Loopback returns an Attacher for a node that runs in this process.
func (b *Broker) Loopback(from identity.NodeID) Attacher {
	return func(ctx context.Context, r *warrenv1.AttachRequest) (session.Conn, error) {
		near, far, err := session.ConnPair(ctx)
		if err != nil {
			return nil, err
		}
		if err := b.Attach(ctx, from, r, func() (session.Conn, error) { return far, nil }); err != nil {
			return nil, errors.Join(err, near.Close(), far.Close())
		}
		return near, nil
	}
}
