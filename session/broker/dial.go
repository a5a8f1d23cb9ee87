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

// This file is the technician's side of opening a session. The hello fetches a nonce from the
// device. The offer is the signed request for a session, and the answer is the device's signed
// reply. Each holds the fingerprint of its signer's certificate, which then authenticates the
// connection over WebRTC or TCP.

// Signal is the signalling channel that carries the hello and the offer to the device. It need not
// protect the messages from being altered.
type Signal interface {
	Hello(ctx context.Context, r *warrenv1.HelloRequest) (*warrenv1.HelloResponse, error)
	Open(ctx context.Context, r *warrenv1.OpenRequest) (*warrenv1.OpenResponse, error)
}

// DialConfig describes a session to open: the technician, the device and the request.
type DialConfig struct {
	// Key is the technician's signing key. Node is the machine that the technician works from.
	Key  ed25519.PrivateKey
	Node identity.NodeID
	Mesh identity.MeshID
	// Device and DeviceKey identify the device. They come from its record.
	Device    identity.NodeID
	DeviceKey ed25519.PublicKey
	// Host names a machine in the LAN of the device, which is then only the gateway to it. Empty
	// means the device itself.
	Host string
	// Verb, OSUser, Reason and Payload are the request. Verb is the kind of session, such as
	// "shell", and Payload holds that kind's parameters.
	Verb    string
	OSUser  string
	Reason  string
	Payload []byte
	// Hub is the socket of this node. It must be running.
	Hub *Hub
	// Signal reaches the device.
	Signal Signal
	// Hello may be nil. Otherwise it was sent when Signal began to connect, and Signal has connected.
	Hello *EarlyHello
	// Attach opens TCP connections to the device. If it is set, the session uses TCP, and otherwise
	// WebRTC.
	Attach Attacher
	// Patient makes a session over TCP wait four times as long before a silent peer counts as lost.
	Patient bool
	// Now is the clock; nil is time.Now.
	Now func() time.Time
}

// Conn is the technician's side of a session. Close it.
type Conn struct {
	id       session.ID
	stream   channel
	recorded bool

	// These fields serve side connections (see Connect), and are set over TCP only.
	attach    Attacher
	token     []byte // proves to the device that a connection belongs to this session
	sideConns session.Conns
}

// ID names the session.
func (c *Conn) ID() session.ID { return c.id }

// Recorded reports whether the device records the session.
func (c *Conn) Recorded() bool { return c.recorded }

// Stream returns the session's message stream.
func (c *Conn) Stream() session.Stream { return c.stream }

// Transport returns the protocol that carries the session.
func (c *Conn) Transport() session.Transport {
	if c.attach != nil {
		return session.TCP
	}
	return session.WebRTC
}

// Close ends the session gracefully. It waits at most half a second for input that is still in
// flight.
func (c *Conn) Close() error {
	endWithin(quickCloseTimeout, c.stream, "")
	c.sideConns.Reset()
	return nil
}

// Drop makes the device treat the session as lost, so that it keeps any state that can be resumed.
// The caller must still call Close.
func (c *Conn) Drop() { c.stream.Drop() }

// Connect opens a side connection, which is an extra TCP connection of the session. The kind on the
// device accepts it together with label.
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
		return nil, unreachableError("tcp", err)
	}

	boundBackOff(conn)
	return c.sideConns.Add(conn), nil
}

// Dial opens a session on a device: hello, offer, answer, connection. ctx limits the opening only.
// A refusal by the device is returned as Signal reports it. An answer that fails verification is
// session.ErrNoAnswer, and a failure to connect is session.ErrUnreachable.
func Dial(ctx context.Context, cfg DialConfig) (*Conn, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()

	// Limit the concurrent dials, because a device keeps only so many nonces.
	select {
	case cfg.Hub.dialSlots <- struct{}{}:
		defer func() { <-cfg.Hub.dialSlots }()
	case <-ctx.Done():
		return nil, unreachableError("waiting for other sessions", ctx.Err())
	}

	cert, err := cfg.Hub.currentCertificate()
	if err != nil {
		return nil, err
	}

	hello, err := cfg.fetchNonce(ctx)
	if err != nil {
		return nil, err
	}
	signedOffer, err := cfg.signOffer(hello, cert)
	if err != nil {
		return nil, err
	}

	if cfg.Attach != nil {
		return cfg.dialTCP(ctx, signedOffer, cert)
	}
	return cfg.dialWebRTC(ctx, signedOffer, cert)
}

func (cfg DialConfig) dialTCP(ctx context.Context, signedOffer offer, cert certificate) (*Conn, error) {
	fingerprint, answer, err := cfg.sendOffer(ctx, signedOffer, &warrenv1.Transport{Tcp: true})
	if err != nil {
		return nil, err
	}

	conn, err := cfg.Attach(ctx, &warrenv1.AttachRequest{Session: signedOffer.session[:], Patient: cfg.Patient})
	if err != nil {
		return nil, unreachableError("tcp", err)
	}

	c := &Conn{id: signedOffer.session, attach: cfg.Attach, recorded: answer.GetRecorded()}
	silence := silenceTimeout(cfg.Hub.cfg.Silence, cfg.Patient, &c.sideConns)
	if c.stream, c.token, err = startTLS(ctx, conn, roleTechnician, cert, fingerprint, silence); err != nil {
		return nil, err
	}
	return c, nil
}

func (cfg DialConfig) dialWebRTC(ctx context.Context, signedOffer offer, cert certificate) (*Conn, error) {
	l, local, err := cfg.Hub.prepareLink(cert)
	if err != nil {
		return nil, err
	}

	fingerprint, answer, err := cfg.sendOffer(ctx, signedOffer, local.encode())
	if err != nil {
		l.close()
		return nil, err
	}

	remote, err := decodeTransport(answer.GetTransport(), cfg.Hub.cfg.AllowCandidate)
	if err != nil {
		l.close()
		return nil, errors.Join(session.ErrNoAnswer, err)
	}

	if err := l.establish(ctx, roleTechnician, peer{remote, fingerprint}); err != nil {
		return nil, err
	}
	return &Conn{id: signedOffer.session, stream: newStream(l), recorded: answer.GetRecorded()}, nil
}

func (cfg DialConfig) validate() error {
	switch {
	case len(cfg.Key) != ed25519.PrivateKeySize || cfg.Hub == nil || cfg.Signal == nil:
		return errors.New("dial session: key, hub and signal are needed")
	case len(cfg.DeviceKey) != ed25519.PublicKeySize || identity.NodeIDOf(cfg.DeviceKey) != cfg.Device:
		return fmt.Errorf("dial session: the key is not that of device %s", cfg.Device.Short())
	}
	return nil
}

// sendOffer sends a signed offer and verifies the answer. It returns the certificate fingerprint
// that the device has signed, and the whole response.
func (cfg DialConfig) sendOffer(ctx context.Context, signedOffer offer, local *warrenv1.Transport) (fingerprint [sha256.Size]byte, _ *warrenv1.OpenResponse, err error) {
	answer, err := cfg.Signal.Open(ctx, &warrenv1.OpenRequest{Offer: signedOffer.statement, Transport: local})
	if err != nil {
		return fingerprint, nil, err
	}
	fingerprint, err = verifyAnswer(answer.GetAnswer(), signedOffer, cfg.DeviceKey)
	return fingerprint, answer, err
}

// signOffer builds and signs the offer, with the device's nonce.
func (cfg DialConfig) signOffer(hello *warrenv1.HelloResponse, cert certificate) (signedOffer offer, err error) {
	technician, _ := cfg.Key.Public().(ed25519.PublicKey)
	now := time.Now
	if cfg.Now != nil {
		now = cfg.Now
	}

	signedOffer = offer{
		mesh: cfg.Mesh, session: session.NewID(), technician: technician, node: cfg.Node, device: cfg.Device,
		fingerprint: cert.fingerprint, verb: cfg.Verb, user: cfg.OSUser, reason: cfg.Reason,
		request: cfg.Payload, host: cfg.Host, time: now(),
	}
	if !copyExact(signedOffer.nonce[:], hello.GetNonce()) {
		return signedOffer, fmt.Errorf("nonce of %d bytes: %w", len(hello.GetNonce()), session.ErrNoAnswer)
	}

	if signedOffer.statement, err = signedOffer.sign(cfg.Key); err != nil {
		return signedOffer, err
	}
	if _, err := decodeOffer(signedOffer.statement); err != nil { // report the mistake here; the device would only refuse
		return signedOffer, errors.Join(session.ErrInvalid, err)
	}
	return signedOffer, nil
}
