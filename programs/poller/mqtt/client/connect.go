package client

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"
)

// The numbers by which MQTT identifies its versions.
const (
	Version311 = 4
	Version5   = 5
)

// keepAlive is how long the client or the broker may be silent before the other side gives up the
// connection.
const keepAlive = 30 * time.Second

// RandomPlaceholder may be part of a client ID. Each connection replaces it by 16 random letters
// and digits.
const RandomPlaceholder = "{random}"

// maxInFlight bounds the requests that wait for the broker's answer.
const maxInFlight = 64

var (
	// ErrLogin is wrapped by the errors that mean that the broker refuses the user.
	ErrLogin = errors.New("login refused")
	// ErrVersion means that the broker does not speak the version that was tried.
	ErrVersion = errors.New("the broker does not speak this version of MQTT; set --mqtt-version to another, or leave it out")
	// ErrProtocol means that the server has sent something that MQTT does not allow.
	ErrProtocol = errors.New("the server does not speak MQTT; check the port, and whether it needs mqtts://")
)

// Config holds the protocol version and the credentials for logging in.
type Config struct {
	// Version is Version5 or Version311.
	Version            byte
	Username, Password string
	// ClientID may contain RandomPlaceholder. The default is "warren{random}".
	ClientID string
}

// Connect logs in to the broker on conn, and gives up when ctx ends. The caller closes conn.
func Connect(ctx context.Context, conn net.Conn, cfg Config) (*Client, error) {
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()

	c := &Client{conn: conn, version: cfg.Version, keepAlive: keepAlive, qos: 1, pending: map[uint16]chan []byte{}, readDone: make(chan struct{})}
	c.pong = make(chan struct{}, 1)
	c.in = bufio.NewReaderSize(idleTimeoutReader{conn}, 32<<10)

	login := c.newPacket(packets.Connect)
	login.Connect = packets.ConnectParams{
		ProtocolName: []byte("MQTT"), Clean: true, Keepalive: uint16(keepAlive / time.Second),
		// The default ID stays within the 23 letters and digits that every broker must accept.
		ClientIdentifier: strings.ReplaceAll(cmp.Or(cfg.ClientID, "warren"+RandomPlaceholder), RandomPlaceholder, rand.Text()[:16]),
		UsernameFlag:     cfg.Username != "", Username: []byte(cfg.Username),
		PasswordFlag: cfg.Password != "", Password: []byte(cfg.Password),
	}

	err := c.writePacket(login.ConnectEncode)
	if err == nil {
		err = c.readConnack()
	}
	if err = cmp.Or(ctx.Err(), err); err != nil {
		return nil, err
	}
	return c, nil
}

// readConnack reads the broker's answer to the login, and stores the broker's limits in c.
func (c *Client) readConnack() error {
	if first, err := c.in.Peek(1); err == nil && first[0] != packets.Connack<<4 {
		return ErrProtocol
	}

	ack, err := c.readHeader()
	if err != nil {
		return err
	}
	body, err := c.readBody(ack)
	switch {
	case err != nil:
		return err
	case len(body) < 2:
		return ErrProtocol
	// The second byte is the reason code.
	case body[1] != 0:
		return errorForCode(body[1])
	case ack.ConnackDecode(body) != nil:
		return ErrProtocol
	}

	limits := ack.Properties
	c.inFlight = make(chan struct{}, min(cmp.Or(limits.ReceiveMaximum, maxInFlight), maxInFlight))
	c.maxPacketBytes = int(limits.MaximumPacketSize)
	c.retainAvailable = !limits.RetainAvailableFlag || limits.RetainAvailable != 0
	if limits.MaximumQosFlag {
		c.qos = min(limits.MaximumQos, 1)
	}
	if limits.ServerKeepAlive > 0 {
		c.keepAlive = min(keepAlive, time.Duration(limits.ServerKeepAlive)*time.Second)
	}
	return nil
}

// errorForCode returns the error for a reason code in a CONNACK or DISCONNECT packet. The codes of
// version 3.1.1 are below 0x80, and those of version 5 start there.
func errorForCode(code byte) error {
	switch code {
	case 0x01, 0x84:
		return ErrVersion
	case 0x04, 0x86:
		return fmt.Errorf("%w: the user name or the password is wrong", ErrLogin)
	case 0x05, 0x87, 0x8a, 0x8c:
		return fmt.Errorf("%w: the broker does not admit this client; check --username and the password, and whether it wants a certain --client-id", ErrLogin)
	case 0x02, 0x85:
		return errors.New("the broker refuses the client ID; give one that it admits with --client-id")
	case 0x8e:
		return fmt.Errorf("another connection with the same client ID has replaced this one; put %s into --client-id", RandomPlaceholder)
	case 0x03, 0x88, 0x89, 0x8b:
		return errors.New("the broker is busy or shutting down")
	}
	return fmt.Errorf("the broker has ended the connection with the reason code 0x%02x; its log may say why", code)
}

// idleTimeoutReader renews the read deadline before each read, so that the connection lasts as long
// as bytes keep arriving. A deadline for the answer to a ping would not do, because a large message
// can delay that answer.
type idleTimeoutReader struct{ conn net.Conn }

func (r idleTimeoutReader) Read(b []byte) (int, error) {
	if err := r.conn.SetReadDeadline(time.Now().Add(keepAlive)); err != nil {
		return 0, err
	}
	return r.conn.Read(b)
}
