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
	// streamIdle is how long a connection may take over a query and its answer.
	streamIdle = 20 * time.Second
	// streamBuffer is the size of a connection's buffer in each direction.
	streamBuffer = 16 << 10
)

// streams ends the clients' DNS connections in a gVisor stack, which takes every address
// for its own.
type streams struct {
	ip      *stack.Stack
	link    *channel.Endpoint
	deliver func(packet []byte)
}

// newStreams calls accept, on a goroutine of its own, for each SYN.
func newStreams(deliver func([]byte), accept func(*tcp.ForwarderRequest)) (*streams, error) {
	const nic = 1
	s := &streams{deliver: deliver, link: channel.New(maxLookups, mtu, ""), ip: stack.New(stack.Options{
		NetworkProtocols:   []stack.NetworkProtocolFactory{ipv4.NewProtocol, ipv6.NewProtocol},
		TransportProtocols: []stack.TransportProtocolFactory{tcp.NewProtocol},
	})}
	s.link.AddNotify(s)
	s.ip.SetTransportProtocolHandler(tcp.ProtocolNumber, tcp.NewForwarder(s.ip, streamBuffer, maxLookups, accept).HandlePacket)
	for _, err := range []tcpip.Error{
		s.ip.SetTransportProtocolOption(tcp.ProtocolNumber, &tcpip.TCPReceiveBufferSizeRangeOption{Min: tcp.MinBufferSize, Default: streamBuffer, Max: streamBuffer}),
		s.ip.SetTransportProtocolOption(tcp.ProtocolNumber, &tcpip.TCPSendBufferSizeRangeOption{Min: tcp.MinBufferSize, Default: streamBuffer, Max: streamBuffer}),
		s.ip.SetTransportProtocolOption(tcp.ProtocolNumber, new(tcpip.TCPLingerTimeoutOption(time.Second))),
		s.ip.SetTransportProtocolOption(tcp.ProtocolNumber, new(tcpip.TCPTimeWaitTimeoutOption(time.Second))),
		s.ip.CreateNIC(nic, s.link), s.ip.SetPromiscuousMode(nic, true), s.ip.SetSpoofing(nic, true),
	} {
		if err != nil {
			s.ip.Destroy()
			return nil, errors.New(err.String())
		}
	}
	s.ip.SetRouteTable([]tcpip.Route{{Destination: header.IPv4EmptySubnet, NIC: nic}, {Destination: header.IPv6EmptySubnet, NIC: nic}})
	return s, nil
}

// receive takes a copy of a client's packet.
func (s *streams) receive(packet []byte) {
	protocol := header.IPv4ProtocolNumber
	if header.IPVersion(packet) == header.IPv6Version {
		protocol = header.IPv6ProtocolNumber
	}
	p := stack.NewPacketBuffer(stack.PacketBufferOptions{Payload: buffer.MakeWithData(packet)})
	defer p.DecRef()
	s.link.InjectInbound(protocol, p)
}

// WriteNotify implements channel.Notification: the stack has a packet for a client.
func (s *streams) WriteNotify() {
	if p := s.link.Read(); p != nil {
		defer p.DecRef()
		packet := p.ToView()
		defer packet.Release()
		s.deliver(packet.AsSlice())
	}
}

// serveStream completes the handshake, and answers queries in order (RFC 7766).
func (f *forwarder) serveStream(ctx context.Context, from *client, r *tcp.ForwarderRequest) {
	var events waiter.Queue
	end, refused := r.CreateEndpoint(&events)
	r.Complete(refused != nil)
	if refused != nil {
		return
	}
	c := gonet.NewTCPConn(&events, end)
	defer c.Close()
	for c.SetDeadline(time.Now().Add(streamIdle)) == nil {
		message, err := readFrame(c)
		if err != nil {
			return
		}
		reply, passOn := f.own(from.ID, message)
		if passOn {
			reply = f.resolve(ctx, message, reply, true)
		}
		if reply == nil || writeFrame(c, reply) != nil {
			return
		}
	}
}

// readFrame reads a message that follows its length (RFC 1035, section 4.2.2).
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
