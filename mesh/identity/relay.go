package identity

import (
	"fmt"
	"slices"

	warrenv1 "warren/api/warren/v1"
)

// Equal reports whether two relay services have the same certificate and ports. Nil equals only
// nil.
func (r *RelayService) Equal(o *RelayService) bool {
	if r == nil || o == nil {
		return r == o
	}

	samePorts := r.PacketRelay == o.PacketRelay && slices.Equal(r.TLS, o.TLS) && slices.Equal(r.STUN, o.STUN)
	return r.Certificate == o.Certificate && samePorts
}

// toProto returns r as part of an endpoint statement, whose schema calls a relay "Rendezvous".
func (r *RelayService) toProto() *warrenv1.Rendezvous {
	if r == nil {
		return nil
	}
	return &warrenv1.Rendezvous{
		Certificate: r.Certificate[:], Relay: uint32(r.PacketRelay),
		Tls: encodePorts(r.TLS, MaxTLS), Stun: encodePorts(r.STUN, MaxSTUN),
	}
}

// encodePorts converts up to limit non-zero ports to their protobuf type.
func encodePorts(ports []uint16, limit int) []uint32 {
	var out []uint32
	for _, p := range ports {
		if p != 0 && len(out) < limit {
			out = append(out, uint32(p))
		}
	}
	return out
}

func decodeRelayService(m *warrenv1.Rendezvous) (*RelayService, error) {
	if m == nil {
		return nil, nil // the node is not a relay
	}

	r := new(RelayService)
	if len(m.GetCertificate()) != len(r.Certificate) {
		return nil, fmt.Errorf("certificate hash of %d bytes: %w", len(m.GetCertificate()), ErrStatement)
	}
	copy(r.Certificate[:], m.GetCertificate())

	var err error
	if r.TLS, err = decodePorts(m.GetTls(), MaxTLS); err != nil {
		return nil, err
	}
	if r.STUN, err = decodePorts(m.GetStun(), MaxSTUN); err != nil {
		return nil, err
	}

	if m.GetRelay() > 65535 {
		return nil, fmt.Errorf("port %d of a relay: %w", m.GetRelay(), ErrStatement)
	}
	r.PacketRelay = uint16(m.GetRelay())
	return r, nil
}

func decodePorts(ports []uint32, limit int) ([]uint16, error) {
	if len(ports) > limit {
		return nil, fmt.Errorf("%d ports of a relay, want at most %d: %w", len(ports), limit, ErrStatement)
	}

	var out []uint16
	for _, p := range ports {
		if p == 0 || p > 65535 {
			return nil, fmt.Errorf("port %d of a relay: %w", p, ErrStatement)
		}
		out = append(out, uint16(p))
	}
	return out, nil
}
