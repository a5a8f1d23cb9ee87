package clients

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"time"

	"gvisor.dev/gvisor/pkg/buffer"
	"gvisor.dev/gvisor/pkg/tcpip"
	"gvisor.dev/gvisor/pkg/tcpip/adapters/gonet"
	"gvisor.dev/gvisor/pkg/tcpip/header"
	"gvisor.dev/gvisor/pkg/tcpip/link/channel"
	"gvisor.dev/gvisor/pkg/tcpip/network/ipv4"
	"gvisor.dev/gvisor/pkg/tcpip/network/ipv6"
	"gvisor.dev/gvisor/pkg/tcpip/stack"
	"gvisor.dev/gvisor/pkg/tcpip/transport/tcp"
	"gvisor.dev/gvisor/pkg/waiter"
)

const (
	// streamTimeout is how long a TCP connection may take for one query and its answer.
	streamTimeout = 20 * time.Second
	// streamBufferSize is the size of a connection's buffer in each direction.
	streamBufferSize = 16 << 10
)

// tcpStack terminates the clients' DNS connections over TCP. It is a gVisor network stack that
// treats every address as its own.
type tcpStack struct {
	netstack *stack.Stack
	link     *channel.Endpoint
	// deliver sends an IP packet to a client.
	deliver func(packet []byte)
}

// newTCPStack returns a stack that calls accept, on a new goroutine, for each SYN.
func newTCPStack(deliver func([]byte), accept func(*tcp.ForwarderRequest)) (*tcpStack, error) {
	const nic = 1
	s := &tcpStack{deliver: deliver, link: channel.New(maxLookups, mtu, ""), netstack: stack.New(stack.Options{
		NetworkProtocols:   []stack.NetworkProtocolFactory{ipv4.NewProtocol, ipv6.NewProtocol},
		TransportProtocols: []stack.TransportProtocolFactory{tcp.NewProtocol},
	})}
	s.link.AddNotify(s)
	s.netstack.SetTransportProtocolHandler(tcp.ProtocolNumber, tcp.NewForwarder(s.netstack, streamBufferSize, maxLookups, accept).HandlePacket)

	for _, err := range []tcpip.Error{
		s.netstack.SetTransportProtocolOption(tcp.ProtocolNumber, &tcpip.TCPReceiveBufferSizeRangeOption{Min: tcp.MinBufferSize, Default: streamBufferSize, Max: streamBufferSize}),
		s.netstack.SetTransportProtocolOption(tcp.ProtocolNumber, &tcpip.TCPSendBufferSizeRangeOption{Min: tcp.MinBufferSize, Default: streamBufferSize, Max: streamBufferSize}),
		s.netstack.SetTransportProtocolOption(tcp.ProtocolNumber, new(tcpip.TCPLingerTimeoutOption(time.Second))),
		s.netstack.SetTransportProtocolOption(tcp.ProtocolNumber, new(tcpip.TCPTimeWaitTimeoutOption(time.Second))),
		s.netstack.CreateNIC(nic, s.link), s.netstack.SetPromiscuousMode(nic, true), s.netstack.SetSpoofing(nic, true),
	} {
		if err != nil {
			s.netstack.Destroy()
			return nil, errors.New(err.String())
		}
	}

	s.netstack.SetRouteTable([]tcpip.Route{{Destination: header.IPv4EmptySubnet, NIC: nic}, {Destination: header.IPv6EmptySubnet, NIC: nic}})
	return s, nil
}

// injectPacket passes a copy of a client's IP packet to the stack.
func (s *tcpStack) injectPacket(packet []byte) {
	protocol := header.IPv4ProtocolNumber
	if header.IPVersion(packet) == header.IPv6Version {
		protocol = header.IPv6ProtocolNumber
	}

	p := stack.NewPacketBuffer(stack.PacketBufferOptions{Payload: buffer.MakeWithData(packet)})
	defer p.DecRef()
	s.link.InjectInbound(protocol, p)
}

// WriteNotify implements channel.Notification. The stack calls it when it has a packet for a
// client.
func (s *tcpStack) WriteNotify() {
	if p := s.link.Read(); p != nil {
		defer p.DecRef()
		packet := p.ToView()
		defer packet.Release()
		s.deliver(packet.AsSlice())
	}
}

// serveStream completes the TCP handshake, and answers the connection's queries in order
// (RFC 7766).
func (f *forwarder) serveStream(ctx context.Context, from *client, r *tcp.ForwarderRequest) {
	var events waiter.Queue
	tcpEndpoint, acceptErr := r.CreateEndpoint(&events)
	r.Complete(acceptErr != nil)
	if acceptErr != nil {
		return
	}
	c := gonet.NewTCPConn(&events, tcpEndpoint)
	defer c.Close()

	for c.SetDeadline(time.Now().Add(streamTimeout)) == nil {
		message, err := readFrame(c)
		if err != nil {
			return
		}

		reply, askResolvers := f.askMesh(from.ID, message)
		if askResolvers {
			reply = f.resolveUpstream(ctx, message, reply, true)
		}
		if reply == nil || writeFrame(c, reply) != nil {
			return
		}
	}
}

// readFrame reads a DNS message that is preceded by its length (RFC 1035, section 4.2.2).
func readFrame(c net.Conn) ([]byte, error) {
	var size uint16
	if err := binary.Read(c, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	message := make([]byte, size)
	_, err := io.ReadFull(c, message)
	return message, err
}

func writeFrame(c net.Conn, message []byte) error {
	_, err := c.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(message))), message...))
	return err
}
