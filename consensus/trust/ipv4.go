package trust

import (
	"crypto/sha256"
	"encoding/binary"
	"net/netip"

	"warren/mesh/identity"
)

// IPv4Range returns the range from which members get their overlay IPv4 addresses.
func (l *Log) IPv4Range() netip.Prefix { return l.ipv4 }

// FreeIPv4 proposes an address for a machine. It hashes the NodeID into the range, and returns the
// first free address from there on. So a machine gets the same address as long as no other takes
// it. If no address is free, the error is ErrFull.
func (l *Log) FreeIPv4(id identity.NodeID) (netip.Addr, error) {
	h := sha256.New()
	h.Write([]byte("warren/ipv4/v1"))
	h.Write(id[:])
	start := binary.BigEndian.Uint64(h.Sum(nil))

	// The first address is the network address, and the last is the broadcast address.
	usable := uint64(1)<<(32-l.ipv4.Bits()) - 2
	base := l.ipv4.Addr().As4()
	first := binary.BigEndian.Uint32(base[:]) + 1

	for i := range usable {
		var a [4]byte
		binary.BigEndian.PutUint32(a[:], first+uint32((start%usable+i)%usable))
		if !l.addressTaken(a) {
			return netip.AddrFrom4(a), nil
		}
	}
	return netip.Addr{}, ErrFull
}

// isHostAddress reports whether a is in the range, and is not its network or broadcast address.
func (l *Log) isHostAddress(a netip.Addr) bool {
	if !l.ipv4.Contains(a) || a == l.ipv4.Addr() {
		return false
	}

	b := a.As4()
	ones := uint32(1)<<(32-l.ipv4.Bits()) - 1
	return binary.BigEndian.Uint32(b[:])&ones != ones
}

func (l *Log) addressTaken(a [4]byte) bool {
	holder, ok := l.addresses.get(a[:])
	return ok && !l.folded.has(kindNode, holder[:])
}

// IPv4Usage counts the taken and the usable addresses of the mesh's range. A revoked machine keeps
// its address until an entry has folded the revocation into the chain.
func (l *Log) IPv4Usage() (taken, usable int64) {
	for d := range l.DevicesByID() {
		if d.IPv4.IsValid() && !l.folded.has(kindNode, d.ID[:]) {
			taken++
		}
	}
	return taken, 1<<(32-l.ipv4.Bits()) - 2
}
