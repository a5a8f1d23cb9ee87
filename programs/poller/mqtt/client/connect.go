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

// The protocol's numbers for its versions.
const (
	Version311 = 4
	Version5   = 5
)

// keepAlive is how long either side may hear nothing of the other.
const keepAlive = 30 * time.Second

// Random is a placeholder in a client ID for 16 letters and digits that differ with each
// connection.
const Random = "{random}"

// maxInFlight bounds the requests that wait for the broker's answer.
const maxInFlight = 64

var (
	// ErrLogin is wrapped where the broker refuses the user.
	ErrLogin = errors.New("login refused")
	// ErrVersion means that the broker does not speak the version that was tried.
	ErrVersion = errors.New("the broker does not speak this version of MQTT; set --mqtt-version to another, or leave it out")
	// ErrProtocol means that the server has sent something that MQTT does not allow.
	ErrProtocol = errors.New("the server does not speak MQTT; check the port, and whether it needs mqtts://")
)

// Config is how to log in.
type Config struct {
	Version            byte
	Username, Password string
	// ClientID may contain Random. If it is empty, "warren" followed by Random is used.
	ClientID string
}

// Connect logs in, and gives up when ctx ends. The caller closes conn.
func Connect(ctx context.Context, conn net.Conn, cfg Config) (*Client, error) {
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	c := &Client{conn: conn, version: cfg.Version, keepAlive: keepAlive, qos: 1, waiting: map[uint16]chan []byte{}, ended: make(chan struct{})}
	c.pong = make(chan struct{}, 1)
	c.in = bufio.NewReaderSize(idleTimeoutReader{conn}, 32<<10)
	hello := c.packet(packets.Connect)
	hello.Connect = packets.ConnectParams{
		ProtocolName: []byte("MQTT"), Clean: true, Keepalive: uint16(keepAlive / time.Second),
		ClientIdentifier: strings.ReplaceAll(cmp.Or(cfg.ClientID, "warren"+Random), Random, rand.Text()[:16]), // every broker has to take 23 letters and digits
		UsernameFlag:     cfg.Username != "", Username: []byte(cfg.Username),
		PasswordFlag: cfg.Password != "", Password: []byte(cfg.Password),
	}
	err := c.write(hello.ConnectEncode)
	if err == nil {
		err = c.readConnack()
	}
	if err = cmp.Or(ctx.Err(), err); err != nil {
		return nil, err
	}
	return c, nil
}

// readConnack reads the broker's answer to the login, and takes over its limits.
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
	case body[1] != 0:
		return refusal(body[1])
	case ack.ConnackDecode(body) != nil:
		return ErrProtocol
	}
	limits := ack.Properties
	c.slots = make(chan struct{}, min(cmp.Or(limits.ReceiveMaximum, maxInFlight), maxInFlight))
	c.maxPacket = int(limits.MaximumPacketSize)
	c.retains = !limits.RetainAvailableFlag || limits.RetainAvailable != 0
	if limits.MaximumQosFlag {
		c.qos = min(limits.MaximumQos, 1)
	}
	if limits.ServerKeepAlive > 0 {
		c.keepAlive = min(keepAlive, time.Duration(limits.ServerKeepAlive)*time.Second)
	}
	return nil
}

// refusal returns the error for a reason code of CONNACK or DISCONNECT. The codes of 3.1.1 lie
// below 0x80.
func refusal(code byte) error {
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
		return fmt.Errorf("another connection with the same client ID has replaced this one; put %s into --client-id", Random)
	case 0x03, 0x88, 0x89, 0x8b:
		return errors.New("the broker is busy or shutting down")
	}
	return fmt.Errorf("the broker has ended the connection with the reason code 0x%02x; its log may say why", code)
}

// idleTimeoutReader renews the deadline with each read, so that it waits as long as bytes keep
// coming. A large message can hold up the answer to a ping.
type idleTimeoutReader struct{ conn net.Conn }

func (r idleTimeoutReader) Read(b []byte) (int, error) {
	if err := r.conn.SetReadDeadline(time.Now().Add(keepAlive)); err != nil {
		return 0, err
	}
	return r.conn.Read(b)
}
