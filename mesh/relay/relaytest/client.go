package relaytest

import (
	"bufio"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"go4.org/mem"
	"tailscale.com/derp"
	"tailscale.com/types/key"
	"tailscale.com/types/logger"
)

// Client is a DERP connection to a relay, like the connection that a member keeps to its home
// relay.
type Client struct {
	conn net.Conn
	derp *derp.Client
}

// Greet performs the TLS and DERP handshakes on raw, with a private WireGuard key. It accepts only
// the certificate with the given SHA-256. The caller closes raw.
func Greet(raw net.Conn, certificate [32]byte, wireguard []byte, timeout time.Duration) (*Client, error) {
	_ = raw.SetDeadline(time.Now().Add(timeout))
	conn := tls.Client(raw, &tls.Config{
		InsecureSkipVerify: true, // VerifyConnection pins the certificate
		VerifyConnection: func(s tls.ConnectionState) error {
			if sha256.Sum256(s.PeerCertificates[0].Raw) != certificate {
				return errors.New("the relay shows another certificate than it has stated")
			}
			return nil
		},
	})

	if _, err := fmt.Fprint(conn, "GET /derp HTTP/1.1\r\nHost: relay\r\nUpgrade: DERP\r\nConnection: Upgrade\r\n\r\n"); err != nil {
		return nil, err
	}
	buffered := bufio.NewReadWriter(bufio.NewReader(conn), bufio.NewWriter(conn))
	res, err := http.ReadResponse(buffered.Reader, nil)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusSwitchingProtocols {
		return nil, fmt.Errorf("the relay answered %s", res.Status)
	}

	private := key.NodePrivateFromRaw32(mem.B(wireguard)) //nolint:staticcheck // the only constructor from raw bytes
	client, err := derp.NewClient(private, conn, buffered, logger.Discard)
	if err != nil {
		return nil, err
	}
	return &Client{conn, client}, raw.SetDeadline(time.Time{})
}

// Echo sends this client a packet through the relay and waits for it. After an error the
// connection is closed or useless.
func (c *Client) Echo(packet []byte, timeout time.Duration) error {
	closeTimer := time.AfterFunc(timeout, func() { _ = c.conn.Close() })
	defer closeTimer.Stop()

	if err := c.derp.Send(c.derp.PublicKey(), packet); err != nil {
		return err
	}

	for {
		m, err := c.derp.Recv()
		if err != nil {
			return err
		}
		if p, ok := m.(derp.ReceivedPacket); ok && p.Source == c.derp.PublicKey() {
			return nil
		}
	}
}
