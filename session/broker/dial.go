package broker

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
	"warren/session"
)

// ErrNoTCP says that a device's version carries sessions over WebRTC only.
var ErrNoTCP = errors.New("the device does not carry sessions over TCP")

// Signal carries hello and offer to the device. Nothing that passes through it
// needs to be kept from being altered.
type Signal interface {
	Hello(ctx context.Context, r *warrenv1.HelloRequest) (*warrenv1.HelloResponse, error)
	Open(ctx context.Context, r *warrenv1.OpenRequest) (*warrenv1.OpenResponse, error)
}

// DialConfig says who asks whom for what.
type DialConfig struct {
	// Key is the technician's; Node is the machine the technician works from.
	Key  ed25519.PrivateKey
	Node identity.NodeID
	Mesh identity.MeshID
	// Device and DeviceKey are the device's, from its record.
	Device    identity.NodeID
	DeviceKey ed25519.PublicKey
	// Host names an adopted host behind the device; empty is the device itself.
	Host string
	// Verb, OSUser, Reason and Payload are what is asked for.
	Verb    string
	OSUser  string
	Reason  string
	Payload []byte
	// Hub is the socket of this node. It must be running.
	Hub *Hub
	// Signal reaches the device.
	Signal Signal
	// Attach makes the session take TCP where the device can; nil is WebRTC.
	Attach Attacher
	// OnlyTCP refuses a device that cannot, instead of taking WebRTC.
	OnlyTCP bool
	// Patient makes a session over TCP outlast as long a silence as one with side
	// connections does.
	Patient bool
	// Now is the clock; nil is time.Now.
	Now func() time.Time
}

// Conn is the technician's side of a session. Close it.
type Conn struct {
	id       session.ID
	stream   channel
	recorded bool

	// Over TCP only.
	attach Attacher
	token  []byte
	sides  session.Conns
}

// ID names the session.
func (c *Conn) ID() session.ID { return c.id }

// Recorded tells that the device records the session.
func (c *Conn) Recorded() bool { return c.recorded }

// Stream is the session's channel.
func (c *Conn) Stream() session.Stream { return c.stream }

// Transport tells what carries the session.
func (c *Conn) Transport() session.Transport {
	if c.attach != nil {
		return session.TCP
	}
	return session.WebRTC
}

// Close ends the session in order. It waits half a second at most for input
// that is still on its way.
func (c *Conn) Close() error {
	endWithin(haste, c.stream, "")
	c.sides.Reset()
	return nil
}

// Drop makes the device take the session for lost, so that it keeps what can be
// resumed. Close it all the same.
func (c *Conn) Drop() { c.stream.Drop() }

// Connect opens a side connection, which the device's kind accepts with label.
func (c *Conn) Connect(ctx context.Context, label []byte) (session.Conn, error) {
	switch {
	case c.attach == nil:
		return nil, fmt.Errorf("a session over WebRTC has no side connections: %w", session.ErrInvalid)
	case len(label) > session.MaxLabel:
		return nil, fmt.Errorf("label of %d bytes: %w", len(label), session.ErrInvalid)
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := c.attach(ctx, &warrenv1.AttachRequest{Session: c.id[:], Token: c.token, Label: label})
	if err != nil {
		return nil, unreachable("tcp", err)
	}
	boundBackOff(conn)
	return c.sides.Add(conn), nil
}

// Dial opens a session on a device: hello, offer, answer, connection. ctx
// bounds the opening only. What the device refuses comes back as Signal gives
// it; an answer that does not stand up is session.ErrNoAnswer, a connection
// that does not come about session.ErrUnreachable.
func Dial(ctx context.Context, cfg DialConfig) (*Conn, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	select {
	case cfg.Hub.dialling <- struct{}{}:
		defer func() { <-cfg.Hub.dialling }()
	case <-ctx.Done():
		return nil, unreachable("waiting for other sessions", ctx.Err())
	}
	cert, err := cfg.Hub.certificate()
	if err != nil {
		return nil, err
	}
	technician, _ := cfg.Key.Public().(ed25519.PublicKey)
	hello, err := cfg.Signal.Hello(ctx, &warrenv1.HelloRequest{Technician: technician})
	if err != nil {
		return nil, err
	}
	o, err := cfg.offer(hello, cert)
	if err != nil {
		return nil, err
	}
	if cfg.Attach != nil && hello.GetTcp() {
		return cfg.overTCP(ctx, o, cert)
	}
	if cfg.OnlyTCP {
		return nil, ErrNoTCP
	}
	return cfg.overWebRTC(ctx, o, cert)
}

func (cfg DialConfig) overTCP(ctx context.Context, o offer, cert certificate) (*Conn, error) {
	signed, answer, err := cfg.exchange(ctx, o, &warrenv1.Transport{Tcp: true})
	if err != nil {
		return nil, err
	}
	conn, err := cfg.Attach(ctx, &warrenv1.AttachRequest{Session: o.session[:], Patient: cfg.Patient})
	if err != nil {
		return nil, unreachable("tcp", err)
	}
	c := &Conn{id: o.session, attach: cfg.Attach, recorded: answer.GetRecorded()}
	if c.stream, c.token, err = secure(ctx, conn, roleTechnician, cert, signed, bearable(cfg.Hub.cfg.Silence, cfg.Patient, &c.sides)); err != nil {
		return nil, err
	}
	return c, nil
}

func (cfg DialConfig) overWebRTC(ctx context.Context, o offer, cert certificate) (*Conn, error) {
	l, own, err := cfg.Hub.link(cert)
	if err != nil {
		return nil, err
	}
	signed, answer, err := cfg.exchange(ctx, o, own.encode())
	if err != nil {
		l.close()
		return nil, err
	}
	remote, err := decodeTransport(answer.GetTransport(), cfg.Hub.cfg.AllowCandidate)
	if err != nil {
		l.close()
		return nil, errors.Join(session.ErrNoAnswer, err)
	}
	if err := l.establish(ctx, roleTechnician, peer{remote, signed}); err != nil {
		return nil, err
	}
	return &Conn{id: o.session, stream: newStream(l), recorded: answer.GetRecorded()}, nil
}

func (cfg DialConfig) check() error {
	switch {
	case len(cfg.Key) != ed25519.PrivateKeySize || cfg.Hub == nil || cfg.Signal == nil:
		return errors.New("dial session: key, hub and signal are needed")
	case len(cfg.DeviceKey) != ed25519.PublicKeySize || identity.NodeIDOf(cfg.DeviceKey) != cfg.Device:
		return fmt.Errorf("dial session: the key is not that of device %s", cfg.Device.Short())
	}
	return nil
}

// exchange trades a signed offer for the fingerprint that the device has signed,
// and the rest of its answer.
func (cfg DialConfig) exchange(ctx context.Context, o offer, own *warrenv1.Transport) (signed [sha256.Size]byte, _ *warrenv1.OpenResponse, err error) {
	answer, err := cfg.Signal.Open(ctx, &warrenv1.OpenRequest{Offer: o.statement, Transport: own})
	if err != nil {
		return signed, nil, err
	}
	signed, err = openAnswer(answer.GetAnswer(), o, cfg.DeviceKey)
	return signed, answer, err
}

// offer signs what is asked for, with the device's nonce.
func (cfg DialConfig) offer(hello *warrenv1.HelloResponse, cert certificate) (o offer, err error) {
	technician, _ := cfg.Key.Public().(ed25519.PublicKey)
	now := time.Now
	if cfg.Now != nil {
		now = cfg.Now
	}
	o = offer{
		mesh: cfg.Mesh, session: session.NewID(), technician: technician, node: cfg.Node, device: cfg.Device,
		fingerprint: cert.fingerprint, verb: cfg.Verb, user: cfg.OSUser, reason: cfg.Reason,
		request: cfg.Payload, host: cfg.Host, time: now(),
	}
	if !fill(o.nonce[:], hello.GetNonce()) {
		return o, fmt.Errorf("nonce of %d bytes: %w", len(hello.GetNonce()), session.ErrNoAnswer)
	}
	if o.statement, err = o.sign(cfg.Key); err != nil {
		return o, err
	}
	if _, err := decodeOffer(o.statement); err != nil { // say it here rather than have it refused there
		return o, errors.Join(session.ErrInvalid, err)
	}
	return o, nil
}
