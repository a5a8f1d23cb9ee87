package clients

import (
	"crypto/ecdh"
	"encoding/base64"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"rsc.io/qr"
)

const (
	// DefaultPort is the UDP port at which a gateway expects its clients.
	DefaultPort = 51820
	// mtu equals the overlay's MTU.
	mtu = 1280
	// keepalive is the interval of a client's keepalives. They hold a NAT's mapping open, and tell
	// the gateway that the client is connected.
	keepalive = 25 * time.Second
)

// Profile is the configuration that a client needs to connect.
type Profile struct {
	PrivateKey *ecdh.PrivateKey
	Addresses  []netip.Addr
	// DNS, if valid, is the server that gets all of the client's lookups.
	DNS netip.Addr
	// Gateway is the gateway's key, as PublicKey returns it. Endpoint is the gateway's address, and
	// must be a valid "HOST:PORT".
	Gateway    [32]byte
	Endpoint   string
	AllowedIPs []netip.Prefix
}

// Text returns the profile in the format of wg-quick(8), including the private key.
func (p Profile) Text() string {
	var addresses []netip.Prefix
	for _, a := range p.Addresses {
		addresses = append(addresses, netip.PrefixFrom(a, a.BitLen()))
	}

	var b strings.Builder
	set := func(key string, value any) { fmt.Fprintf(&b, "%s = %v\n", key, value) }
	b.WriteString("[Interface]\n")
	set("PrivateKey", base64.StdEncoding.EncodeToString(p.PrivateKey.Bytes()))
	set("Address", joinPrefixes(addresses))
	if p.DNS.IsValid() {
		set("DNS", p.DNS)
	}
	set("MTU", mtu)

	b.WriteString("\n[Peer]\n")
	set("PublicKey", base64.StdEncoding.EncodeToString(p.Gateway[:]))
	set("Endpoint", p.Endpoint)
	set("AllowedIPs", joinPrefixes(p.AllowedIPs))
	set("PersistentKeepalive", keepalive.Seconds())

	return b.String()
}

// QR returns a PNG image of Text as a QR code.
func (p Profile) QR() ([]byte, error) {
	code, err := qr.Encode(p.Text(), qr.L)
	if err != nil {
		return nil, fmt.Errorf("make QR code: %w", err)
	}
	return code.PNG(), nil
}

func joinPrefixes(prefixes []netip.Prefix) string {
	texts := make([]string, len(prefixes))
	for i, p := range prefixes {
		texts[i] = p.String()
	}
	return strings.Join(texts, ", ")
}
