package clients

import (
	"net/netip"
	"time"
)

// path is a conn.Endpoint: where a datagram came from, and which of the gateway's
// addresses it came to, where the system tells.
type path struct {
	remote netip.AddrPort
	local  netip.Addr
}

func (path) ClearSrc()             {}
func (p path) SrcToString() string { return p.local.String() }
func (p path) DstToString() string { return p.remote.String() }
func (p path) DstToBytes() []byte  { return p.remote.AppendTo(nil) }
func (p path) DstIP() netip.Addr   { return p.remote.Addr() }
func (p path) SrcIP() netip.Addr   { return p.local }

// roaming is a peer's endpoint. Its path is empty: the bind looks it up for each message.
type roaming struct {
	path
	key [32]byte
}

// datagram is the endpoint of one received message, by which wireguard-go tells whose
// it was.
type datagram struct {
	path
	bind  *bind
	index uint32 // at firstIndex
	round uint64 // of the inbound window
	at    time.Time
}

// InitiationMessagePublicKey implements conn.InitiationAwareEndpoint. The key is only
// claimed, so the client's address stays as it is.
func (d *datagram) InitiationMessagePublicKey(key [32]byte) {
	if c := d.bind.roster().byKey[key]; c != nil {
		d.bind.initiated(c)
		d.bind.handshakes.begin(d)
	}
}

// FromPeer implements conn.PeerAwareEndpoint: the message is authentic and no replay.
func (d *datagram) FromPeer(key [32]byte) {
	d.bind.inbound.leave(d.round)
	if c := d.bind.roster().byKey[key]; c != nil {
		c.heard(d)
	}
}
