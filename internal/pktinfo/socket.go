package pktinfo

import (
	"net"
	"net/netip"
)

// Path holds a datagram's sender, and the address of this machine to which it was sent. Local is
// invalid if the system does not report it.
type Path struct {
	Remote netip.AddrPort
	Local  netip.Addr
}

// Socket is a UDP socket that knows the paths of its datagrams.
type Socket struct {
	*net.UDPConn
	control [128]byte // Receive's buffer for control messages
}

// New wraps c in a Socket. The local address is known only for datagrams that arrive after the
// call.
func New(c *net.UDPConn) *Socket {
	enablePacketInfo(c)
	return &Socket{UDPConn: c}
}

// Receive reads one datagram, and returns its length and its path. It must not be called
// concurrently.
func (s *Socket) Receive(datagram []byte) (int, Path, error) {
	n, controlLen, _, remote, err := s.ReadMsgUDPAddrPort(datagram, s.control[:])
	if err != nil {
		return 0, Path{}, err
	}
	return n, Path{remote, parseDestination(s.control[:controlLen])}, nil
}

// Reply sends a datagram back along the path p, from the address p.Local. If that address cannot be
// a source, because it is a broadcast address or the machine has lost it, routing chooses the
// source.
func (s *Socket) Reply(datagram []byte, p Path) error {
	if control := sourceControlMessage(p.Local); control != nil {
		if _, _, err := s.WriteMsgUDPAddrPort(datagram, control, p.Remote); err == nil {
			return nil
		}
	}
	_, err := s.WriteToUDPAddrPort(datagram, p.Remote)
	return err
}
